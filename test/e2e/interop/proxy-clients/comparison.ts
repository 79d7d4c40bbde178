// Makes exchanges, and reduces each result to what must be equal with and without the proxy.
import { hash } from 'node:crypto';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { type Client, offers, type Request, type Result } from './clients.ts';
import type { Exchange } from './exchanges.ts';

/** A way to reach a server. */
export interface Path {
  /** The host and port in the URL. */
  readonly authority: string;
  readonly hostHeader?: string;
  /** The proxy parses HTTP. */
  readonly isHttp?: true;
}

/** The headers that may differ. */
const PERMITTED = {
  /** Only in the host and port, which must be those that the client has used. */
  authorityIn: ['location', 'seen-host'],
  always: ['date'],
  http: [
    // Hop-by-hop (RFC 9110, section 7.6.1).
    'connection',
    'keep-alive',
    'seen-connection',
    'seen-http2-settings',
    'seen-upgrade',
    // Added by the proxy (docs/guides/proxy.md#headers).
    'seen-cdn-loop',
    'seen-x-forwarded-for',
    'seen-x-forwarded-host',
    'seen-x-forwarded-port',
    'seen-x-forwarded-proto',
  ],
};

function comparable(result: Result, path: Path, ignored: readonly string[]): object {
  if ('error' in result) return { outcome: 'error' };
  const host = path.hostHeader ?? path.authority;
  const headers = (result.headers ?? [])
    .map(([name, value]) => [name.toLowerCase(), value] as const)
    .filter(([name]) => !ignored.includes(name))
    // The sort is stable, so repeated headers keep their order.
    .toSorted(([one], [other]) => one.localeCompare(other))
    .map(
      ([name, value]) =>
        `${name}: ${PERMITTED.authorityIn.includes(name) ? value.replace(host, 'HOST') : value}`,
    );
  const bytes = Buffer.from(result.body ?? '', 'base64');
  // A gzip header holds the time of compression.
  const body = bytes.toString('hex', 0, 3) === '1f8b08' ? gunzipSync(bytes) : bytes;
  const text = body.length < 300 ? String(body) : `${body.length} bytes, ${hash('sha1', body)}`;
  return { outcome: result.status, headers, body: text };
}

export const outcomeOf = (result: Result): number | 'error' =>
  'error' in result ? 'error' : result.status;

const errorOf = (result: Result): string => ('error' in result ? `: ${result.error}` : '');

export function requestFor(exchange: Exchange, path: Path, files: string): Request {
  const { line, outcomes: _, upload, headers = [], ...options } = exchange;
  const [method = '', target] = line.split(' ');
  return {
    ...options,
    ...(upload !== undefined && { upload: join(files, upload) }),
    url: `http://${path.authority}${target}`,
    method,
    headers: path.hostHeader === undefined ? headers : [...headers, ['Host', path.hostHeader]],
  };
}

export interface Recording {
  readonly path: Path;
  readonly results: ReadonlyMap<string, Result>;
}

/** Makes those of the exchanges that the client can make. */
export async function record(
  client: Client,
  path: Path,
  exchanges: Readonly<Record<string, Exchange>>,
  files: string,
): Promise<Recording> {
  const possible = Object.entries(exchanges).filter(([, exchange]) =>
    exchange.websocket
      ? offers(client.name, 'websocket') && path.hostHeader === undefined
      : !exchange.expect || offers(client.name, 'expect'),
  );
  const results = await client.send(possible.map(([, one]) => requestFor(one, path, files)));
  const named = possible.map(([name], at) => [name, defined(results[at], name)] as const);
  return { path, results: new Map(named) };
}

export function expectOutcomes(
  { results }: Recording,
  exchanges: Readonly<Record<string, Exchange>>,
): void {
  for (const [name, result] of results) {
    const { outcomes = [200] } = defined(exchanges[name], name);
    expect.soft(outcomes, `${name}, directly${errorOf(result)}`).toContain(outcomeOf(result));
  }
}

/** Reports every difference. Returns the number of exchanges. */
export function expectSame(proxied: Recording, direct: Recording, what: string): number {
  const ignored = [...PERMITTED.always, ...(proxied.path.isHttp ? PERMITTED.http : [])];
  for (const [name, result] of proxied.results) {
    const expected = comparable(defined(direct.results.get(name), name), direct.path, ignored);
    const label = `${what}: ${name}${errorOf(result)}`;
    expect.soft(comparable(result, proxied.path, ignored), label).toEqual(expected);
  }
  return proxied.results.size;
}
