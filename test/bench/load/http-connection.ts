// A minimal HTTP client with one connection and one request at a time. fetch would cost more than
// the server under test.
import { connect, type Socket } from 'node:net';
import { splitAddress } from '../../../src/shared/net/address/address.ts';
import { defined } from '../../../src/shared/lib/assert.ts';
import { clientToken } from '../../support/client-credentials.ts';

export interface HttpConnection {
  /** Resolves with the start of the raw response. Rejects unless the status is 200. */
  call(method: string, path: string, body?: string): Promise<string>;
  close(): void;
}

const HEAD_END = '\r\n\r\n';
/** Response timeout, so that an unresponsive server ends the run. */
const TIMEOUT_MS = 30_000;

export function openHttp(
  address: string,
  token = clientToken(address),
  host = 'a',
): HttpConnection {
  const authorization = token === '' ? '' : `authorization: Bearer ${token}\r\n`;
  const socket = dial(address);
  const readResponse = responseReader();
  let waiting: { resolve: (response: string) => void; reject: (error: Error) => void } | undefined;
  const fail = (error: Error): void => waiting?.reject(error);
  socket.setTimeout(TIMEOUT_MS, () => socket.destroy(new Error('no response in 30 s')));
  socket.on('error', fail);
  socket.on('close', () => fail(new Error('the connection is closed')));
  socket.on('data', (chunk: Buffer) => {
    const response = readResponse(chunk);
    if (response === undefined) return;
    const { resolve, reject } = defined(waiting, 'a pending request');
    if (response.startsWith('HTTP/1.1 200 ')) resolve(response);
    else reject(new Error(response.slice(0, 300)));
  });
  return {
    call: (method, path, body = '') =>
      new Promise((resolve, reject) => {
        waiting = { resolve, reject };
        socket.write(
          `${method} ${path} HTTP/1.1\r\nhost: ${host}\r\n${authorization}content-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
        );
      }),
    close: () => socket.destroy(),
  };
}

/** JSON contains no CRLF, so the last chunk can be recognized without a parser. */
const LAST_CHUNK = '\r\n0\r\n\r\n';
const PREFIX_BYTES = 1024;

/**
 * Returns a function that takes the received data and, once a response is complete, returns its
 * first kilobyte. The rest is only counted, so that large lists do not saturate the generator.
 */
function responseReader(): (chunk: Buffer) => string | undefined {
  let prefix = '';
  let tail = '';
  let bytes = 0;
  return (chunk) => {
    prefix += chunk.toString('latin1', 0, PREFIX_BYTES - prefix.length);
    bytes += chunk.length;
    tail = tail.slice(-LAST_CHUNK.length) + chunk.subarray(-LAST_CHUNK.length).toString('latin1');
    const headEnd = prefix.indexOf(HEAD_END);
    if (headEnd === -1) return undefined;
    const [, length] = /content-length: (\d+)/i.exec(prefix) ?? [];
    const isComplete =
      length === undefined
        ? tail.endsWith(LAST_CHUNK)
        : bytes >= headEnd + HEAD_END.length + Number(length);
    if (!isComplete) return undefined;
    const response = prefix;
    [prefix, tail, bytes] = ['', '', 0];
    return response;
  };
}

function dial(address: string): Socket {
  return connect({ ...splitAddress(address), noDelay: true });
}
