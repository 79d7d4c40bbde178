// gRPC calls on node:http2, for tests that control bytes, headers and flow control themselves.
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import type { OutgoingHttpHeaders, Settings } from 'node:http2';

export function framed(message: Uint8Array, flag = 0): Buffer {
  const prefix = Buffer.from([flag, 0, 0, 0, 0]);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

export interface RawCall {
  readonly stream: ClientHttp2Stream;
  /** The grpc-status, or undefined if the stream closed without one. */
  readonly status: Promise<number | undefined>;
  /** The complete response messages so far. */
  readonly messages: () => readonly Buffer[];
}

export class RawSession implements Disposable {
  readonly session: ClientHttp2Session;

  constructor(address: string, settings: Settings = {}) {
    this.session = connect(`http://${address}`, { settings, maxSessionMemory: 1000 });
    this.session.on('error', () => undefined);
  }

  call(path: string, headers: OutgoingHttpHeaders = {}): RawCall {
    const base = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
    const stream = this.session.request({ ...base, ...headers });
    const chunks: Buffer[] = [];
    stream.on('error', () => undefined).on('data', (chunk: Buffer) => chunks.push(chunk));
    const status = new Promise<number | undefined>((resolve) => {
      const read = (fields: Readonly<Record<string, unknown>>): void => {
        if ('grpc-status' in fields) resolve(Number(fields['grpc-status']));
      };
      stream.on('response', read).on('trailers', read);
      stream.once('close', () => resolve(undefined));
    });
    return { stream, status, messages: () => messagesIn(Buffer.concat(chunks)) };
  }

  /** Sends the whole request body, and resolves with the status. */
  send(path: string, body: Buffer, headers: OutgoingHttpHeaders = {}): RawCall['status'] {
    const { stream, status } = this.call(path, headers);
    stream.end(body);
    return status;
  }

  async roundTrip(): Promise<void> {
    const { session } = this;
    if (session.connecting) await new Promise((resolve) => session.once('connect', resolve));
    await new Promise<void>((resolve, reject) => {
      session.ping((error) => (error === null ? resolve() : reject(error)));
    });
  }

  [Symbol.dispose](): void {
    this.session.destroy();
  }
}

function messagesIn(bytes: Buffer): readonly Buffer[] {
  const messages: Buffer[] = [];
  for (let at = 0; at + 5 <= bytes.length;) {
    const from = at + 5;
    at = from + bytes.readUInt32BE(at + 1);
    if (at <= bytes.length) messages.push(bytes.subarray(from, at));
  }
  return messages;
}
