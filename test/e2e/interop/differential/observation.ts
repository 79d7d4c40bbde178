// Sends raw bytes and records what a client would see. The response parser here is deliberately
// independent of the proxy's, so that a fault in one cannot hide a fault in the other.
import { setTimeout as delay } from 'node:timers/promises';
import { UpstreamSocket } from '../../../../src/programs/proxy/upstream-socket.ts';
import type { Case } from './cases.ts';

interface Response {
  readonly status: number;
  readonly reason: string;
  /** End-to-end header lines, byte for byte and in order. */
  readonly fields: readonly string[];
  /** Transfer codings other than chunked. */
  readonly codings: string;
  /** After a switch of protocols: the bytes of the tunnel. */
  readonly body: string;
  readonly trailers: readonly string[];
}

export interface Observation {
  readonly responses: readonly Response[];
  /** `truncated`: the connection ended within a response. `excess`: bytes follow the last one. */
  readonly end: 'complete' | 'closed' | 'truncated' | 'excess' | 'timeout';
}

/** Date differs between two requests; the others belong to one hop (RFC 9110, section 7.6.1). */
const IGNORED = /^(connection|keep-alive|transfer-encoding|date):/i;

export async function observe(port: number, one: Case, timeoutMs: number): Promise<Observation> {
  // A plain socket would lose an early response to EPIPE.
  const options = { allowHalfOpen: true, noDelay: true };
  const socket = new UpstreamSocket(options).connect(port, '127.0.0.1');
  let received = '';
  const result = new Promise<Observation>((resolve) => {
    const check = (isClosed: boolean): void => {
      const observation = parse(received, one, isClosed);
      if (observation !== undefined) resolve(observation);
    };
    socket.on('data', (bytes: Buffer) => {
      received += bytes.toString('latin1');
      check(false);
    });
    socket.on('end', () => check(true)).on('error', () => check(true));
    socket.setTimeout(timeoutMs, () => resolve({ responses: [], end: 'timeout' }));
  });
  for (const [at, part] of one.parts.entries()) {
    // A gap makes separate reads likely. No result depends on its length.
    if (at > 0) await delay(2);
    if (socket.writable) socket.write(part, 'latin1');
  }
  if (one.halfClose === true) socket.end();
  return result.finally(() => socket.destroy());
}

/** Undefined while more input is needed. */
function parse(text: string, one: Case, isClosed: boolean): Observation | undefined {
  const responses: Response[] = [];
  let rest = text;
  for (const method of one.methods) {
    for (let isFinal = false; !isFinal;) {
      const next = parseResponse(rest, method, isClosed, one.tunnelBytes ?? 0);
      if (next === undefined) {
        if (!isClosed) return undefined;
        // How much arrives before a reset varies, so a truncated response equals a missing one.
        return { responses, end: rest === '' ? 'closed' : 'truncated' };
      }
      responses.push(next.response);
      rest = next.rest;
      if (next.isLast) return { responses, end: 'complete' };
      isFinal = next.response.status >= 200;
    }
  }
  return { responses, end: rest === '' ? 'complete' : 'excess' };
}

interface Body {
  readonly body: string;
  readonly trailers: readonly string[];
  readonly rest: string;
}

function parseResponse(
  text: string,
  method: string,
  isClosed: boolean,
  tunnelBytes: number,
): { response: Response; rest: string; isLast: boolean } | undefined {
  const blank = /\r?\n\r?\n/.exec(text);
  if (blank === null) return undefined;
  const [first = '', ...lines] = text.slice(0, blank.index).split(/\r?\n/);
  const [, code, reason = ''] = /^HTTP\/1\.[01] (\d{3}) ?([^]*)$/.exec(first) ?? [];
  const status = Number(code ?? 0);
  const value = (name: string): string =>
    lines
      .filter((line) => line.toLowerCase().startsWith(`${name}:`))
      .map((line) => line.slice(name.length + 1).trim())
      .join(', ');
  const after = text.slice(blank.index + blank[0].length);
  const [coding, length] = [value('transfer-encoding'), value('content-length')];
  const isTunnel = status === 101 || (method === 'CONNECT' && status >= 200 && status < 300);
  const sized = (size: number): Body | undefined =>
    after.length < size
      ? undefined
      : { body: after.slice(0, size), trailers: [], rest: after.slice(size) };
  let content: Body | undefined;
  if (isTunnel) content = sized(tunnelBytes);
  else if (method === 'HEAD' || status < 200 || status === 204 || status === 304) {
    content = sized(0);
  } else if (/chunked$/i.test(coding)) content = parseChunks(after);
  else if (coding === '' && length !== '') content = sized(Number.parseInt(length, 10));
  else if (isClosed) content = sized(after.length);
  if (content === undefined) return undefined;
  const { body, trailers, rest } = content;
  // A 204 must not have a length (RFC 9110, section 8.6), so a proxy may remove it.
  const isIgnored = (line: string): boolean =>
    IGNORED.test(line) || (status === 204 && /^content-length:/i.test(line));
  const fields = lines.filter((line) => !isIgnored(line)).map(trimValue);
  const codings = coding.replace(/(, *)?chunked$/i, '');
  const response = { status, reason, fields, codings, body, trailers };
  return { response, rest, isLast: isTunnel };
}

/** Whitespace around a value is not part of it (RFC 9112, section 5.1). */
const trimValue = (line: string): string =>
  line.replace(/[ \t]*:[ \t]*/, ': ').replace(/[ \t]+$/, '');

function parseChunks(text: string): Body | undefined {
  let body = '';
  for (let at = 0; ;) {
    const lineEnd = text.indexOf('\r\n', at);
    if (lineEnd < 0) return undefined;
    const size = Number.parseInt(text.slice(at, lineEnd), 16);
    if (Number.isNaN(size)) return undefined;
    if (size === 0) {
      const end = text.indexOf('\r\n\r\n', lineEnd);
      if (end < 0) return undefined;
      const trailers = end === lineEnd ? [] : text.slice(lineEnd + 2, end).split('\r\n');
      return { body, trailers: trailers.map(trimValue), rest: text.slice(end + 4) };
    }
    body += text.slice(lineEnd + 2, lineEnd + 2 + size);
    at = lineEnd + size + 4;
  }
}
