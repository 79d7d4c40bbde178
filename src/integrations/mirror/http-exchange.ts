// One HTTP request to another system, with a deadline that covers the whole response.
import { type IncomingMessage, request, type RequestOptions } from 'node:http';

export interface Exchange {
  readonly url: URL;
  /** For HTTPS, they include an agent of node:https. */
  readonly options: RequestOptions;
  /** Sent as JSON. */
  readonly body?: object | undefined;
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
}

const MAX_RESPONSE_BYTES = 256 << 20;
/** Well above the 1.5 MiB that etcd stores for one object. */
const MAX_LINE_LENGTH = 16 << 20;
/** A watch has a deadline of minutes, and the kernel would dial ever more rarely meanwhile. */
const CONNECT_TIMEOUT_MS = 10_000;

/** Resolves with the result of `read`. Any failure closes the connection. */
export function exchange<T>(
  { url, options, body, signal, timeoutMs }: Exchange,
  read: (response: IncomingMessage) => Promise<T>,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const outgoing = request(url, options);
    const fail = (error: Error): void => {
      release();
      reject(error);
      outgoing.destroy();
    };
    const cancel = (): void => fail(new Error('cancelled'));
    const timer = setTimeout(() => fail(new Error(`no response in ${timeoutMs} ms`)), timeoutMs);
    const connectTimer = setTimeout(() => {
      if (outgoing.socket?.connecting === true)
        fail(new Error(`no connection in ${CONNECT_TIMEOUT_MS} ms`));
    }, CONNECT_TIMEOUT_MS);
    const release = (): void => {
      clearTimeout(connectTimer);
      clearTimeout(timer);
      signal.removeEventListener('abort', cancel);
    };
    signal.addEventListener('abort', cancel);
    outgoing.on('error', fail).once('response', (response) => {
      read(response).finally(release).then(resolve, fail);
    });
    if (signal.aborted) cancel();
    else outgoing.end(body && JSON.stringify(body));
  });
}

/** Reads a stream of newline-delimited events. */
export async function readLines(
  response: IncomingMessage,
  onLine: (line: string) => void,
  tooLong = (): Error => new Error(`a line exceeds ${MAX_LINE_LENGTH} characters`),
): Promise<void> {
  let partial = '';
  for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
    const lines = chunk.split('\n');
    lines[0] = partial + lines[0];
    partial = lines.pop() ?? '';
    if (partial.length > MAX_LINE_LENGTH) throw tooLong();
    for (const line of lines) if (line !== '') onLine(line);
  }
}

export async function readText(response: AsyncIterable<Buffer>): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response) {
    bytes += chunk.length;
    if (bytes > MAX_RESPONSE_BYTES)
      throw new Error(`a response exceeds ${MAX_RESPONSE_BYTES} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}
