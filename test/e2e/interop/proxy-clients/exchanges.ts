// The exchanges that every client makes with every server. `/echo` returns the request's body, and
// each of its headers as `seen-NAME`.
import { randomBytes } from 'node:crypto';
import { mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { isQuick } from '../../../support/scenario.ts';
import type { Request } from './clients.ts';

export interface Exchange extends Omit<Partial<Request>, 'url' | 'method'> {
  /** The method and the target. */
  readonly line: string;
  /** What the direct exchange gives, so that two equal failures do not pass. Default: 200. */
  readonly outcomes?: readonly (number | 'error')[];
}

const MODIFIED = new Date('2020-01-01T00:00:00Z');
const IDENTITY: [string, string] = ['Accept-Encoding', 'identity'];
const EVENTS = 'data: first\n\ndata: second\n\n';

export const GET: Exchange = { line: 'GET /echo?a=1&b=%C3%A9%2F' };
export const POST: Exchange = {
  line: 'POST /echo',
  upload: 'small.json',
  headers: [['Content-Type', 'application/json']],
};

export const EXCHANGES: Readonly<Record<string, Exchange>> = {
  GET,
  POST,
  'GET after POST': GET,
  PUT: { ...POST, line: 'PUT /echo' },
  DELETE: { line: 'DELETE /echo' },
  'empty POST': { line: 'POST /echo' },
  HEAD: { line: 'HEAD /files/text.txt' },
  'no content': { line: 'GET /status/204', outcomes: [204] },
  'not modified': {
    line: 'GET /files/text.txt',
    headers: [['If-Modified-Since', MODIFIED.toUTCString()]],
    outcomes: [304],
  },
  range: {
    line: 'GET /files/large.bin',
    headers: [['Range', 'bytes=10-99'], IDENTITY],
    outcomes: [206],
  },
  redirect: { line: 'GET /redirect', outcomes: [302] },
  'cookies and repeated response headers': { line: 'GET /cookies' },
  'cookies and repeated request headers': {
    line: 'GET /echo',
    headers: [
      ['Cookie', 'a=1; b=2'],
      ['Authorization', 'Bearer example'],
      ['Repeated', 'a'],
      ['Repeated', 'b'],
      ['Long', 'x'.repeat(2000)],
    ],
  },
  gzip: { line: 'GET /files/text.txt', headers: [['Accept-Encoding', 'gzip']] },
  'large download': { line: 'GET /files/large.bin', headers: [IDENTITY] },
  'chunked download': { line: 'GET /chunks' },
  'large upload': { line: 'POST /echo', upload: 'large.bin' },
  'chunked upload': { line: 'POST /echo', upload: 'large.bin', chunked: true },
  '100 Continue': { line: 'POST /echo', upload: 'text.txt', expect: true },
  'early 413': { line: 'POST /status/413', upload: 'text.txt', outcomes: [413] },
  '413 instead of 100 Continue': {
    line: 'POST /status/413',
    upload: 'text.txt',
    expect: true,
    outcomes: [413],
  },
  // The stream never ends, so a proxy that buffers it delivers nothing.
  'event stream': { line: 'GET /events', take: EVENTS.length - 1 },
  WebSocket: { line: 'GET /socket', upload: 'text.txt', websocket: true, outcomes: [101] },
  'not found': { line: 'GET /missing', outcomes: [404] },
  'server error': { line: 'POST /status/500', upload: 'small.json', outcomes: [500] },
  'truncated response': { line: 'GET /truncated', outcomes: ['error'] },
  'POST after the errors': POST,
};

export const exchangesNamed = (...names: readonly string[]): typeof EXCHANGES =>
  Object.fromEntries(names.map((name) => [name, defined(EXCHANGES[name], name)]));

/** Writes the files that the servers serve and the clients upload. */
export function writeFiles(directory: string): void {
  mkdirSync(directory);
  const files = {
    'small.json': '{"amount":5}',
    'text.txt': Array.from({ length: 10_000 }, (_, line) => `line ${line}\n`).join(''),
    'large.bin': randomBytes(isQuick() ? 300_000 : 8_000_000),
  };
  for (const [name, content] of Object.entries(files)) {
    writeFileSync(join(directory, name), content);
    utimesSync(join(directory, name), MODIFIED, MODIFIED);
  }
}
