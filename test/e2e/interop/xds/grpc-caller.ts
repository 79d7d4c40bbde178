// Calls a backend with grpc-js, without retries unless the variable RETRIES is set.
import { Client, credentials, Metadata } from '@grpc/grpc-js';

export const CALL_TIMEOUT_MS = 10_000;

const OPTIONS = {
  'grpc.enable_retries': Number('RETRIES' in process.env),
  'grpc.enable_http_proxy': 0,
};
const serialize = (request: Buffer): Buffer => request;
/** Decodes a short StringValue. */
const deserialize = (response: Buffer): string => response.toString('utf8', 2);

export class GrpcCaller {
  readonly #channels = new Map<string, Client>();

  /** Resolves with the backend's name, or with `error CODE DETAILS`. */
  call(target: string, headers: Readonly<Record<string, string>> = {}): Promise<string> {
    const channel =
      this.#channels.get(target) ?? new Client(target, credentials.createInsecure(), OPTIONS);
    this.#channels.set(target, channel);
    return new Promise((resolve) => {
      channel.makeUnaryRequest(
        '/interop.Provider/Name',
        serialize,
        deserialize,
        Buffer.alloc(0),
        Metadata.fromHttp2Headers(headers),
        { deadline: Date.now() + CALL_TIMEOUT_MS },
        (error, name = '') =>
          resolve(error ? `error ${error.code} ${JSON.stringify(error.details)}` : name),
      );
    });
  }

  close(): void {
    for (const channel of this.#channels.values()) channel.close();
  }
}
