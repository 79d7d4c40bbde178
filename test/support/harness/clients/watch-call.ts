// One watch stream from one node, over gRPC or HTTP. Both yield the same messages.
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { clientTlsFiles } from '../../client-credentials.ts';
import { registryClient } from '../../grpc-client.ts';
import { serverEvents } from '../../server-events.ts';

export interface WatchCall {
  /** Ends or throws when the stream does. */
  readonly messages: AsyncIterable<WatchResponse__Output>;
  /** Acknowledges that the message was applied. */
  acknowledge(message: WatchResponse__Output): void;
  close(): void;
}

interface WatchRequest {
  readonly endpoint: string;
  /** undefined for all services. */
  readonly service: string | undefined;
  /** The last message's resume token; '' starts with the full state. */
  readonly token: string;
  /** gRPC only: drains wait for this watcher. */
  readonly acknowledges: boolean;
}

export type OpenWatch = (request: WatchRequest) => WatchCall;

export const openOverGrpc: OpenWatch = ({ endpoint, service, token, acknowledges }) => {
  const client = registryClient(endpoint);
  const stream = client.watch();
  // The stream may fail after its consumer has stopped reading.
  stream.on('error', () => undefined);
  stream.write({
    selector: { services: service === undefined ? [] : [service] },
    resume_token: token,
    read: { consistency: 'STALE' },
    acknowledges,
  });
  return {
    messages: stream as AsyncIterable<WatchResponse__Output>,
    acknowledge({ revision, changes, reset, more }) {
      if (!acknowledges || more || (changes.length === 0 && !reset)) return;
      stream.write({ acknowledge: revision });
    },
    close() {
      stream.cancel();
      client.close();
    },
  };
};

/** As a browser does: server-sent events, resumed with the id of the last one. */
export const openOverHttp: OpenWatch = ({ endpoint, service = '*', token }) => {
  const controller = new AbortController();
  const path = `/v1/services/${service}/watch?consistency=stale`;
  const headers: Record<string, string> = token === '' ? {} : { 'last-event-id': token };
  return {
    messages: messagesOf(() => bodyOf(endpoint, path, headers, controller.signal)),
    acknowledge: () => undefined,
    close: () => controller.abort(),
  };
};

type Body = AsyncIterable<Uint8Array>;

/**
 * Presents the client certificate, if any, which fetch cannot do. Returns undefined if rejected.
 */
async function bodyOf(
  endpoint: string,
  path: string,
  headers: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<Body | undefined> {
  const files = clientTlsFiles(endpoint);
  if (files === undefined) {
    const { ok, body } = await fetch(`http://${endpoint}${path}`, { headers, signal });
    return ok && body !== null ? body : undefined;
  }
  const request = get(`https://${endpoint}${path}`, { ...files, headers, signal, agent: false });
  // Errors can also occur after the response has started.
  request.on('error', () => undefined);
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return response.statusCode === 200 ? response : undefined;
}

async function* messagesOf(
  open: () => Promise<Body | undefined>,
): AsyncGenerator<WatchResponse__Output, void, undefined> {
  const body = await open();
  if (body === undefined) return;
  for await (const { event, id, data } of serverEvents(body)) {
    if (event === 'end') return;
    yield { ...messageOf(data), resume_token: id };
  }
}

const upper = <T extends string>(word: T): T => word.toUpperCase() as T;

/** Converts to the gRPC form, in which enum values are upper case. */
function messageOf(text: string): WatchResponse__Output {
  const { changes, ...rest } = JSON.parse(text) as WatchResponse__Output;
  const converted = changes.map(({ kind, instance, ...fields }) => {
    if (instance === null) throw new Error('a change without an instance');
    const { status, lifecycle } = instance;
    const enums = { status: upper(status), lifecycle: upper(lifecycle) };
    return { ...fields, kind: upper(kind), instance: { ...instance, ...enums } };
  });
  return { ...rest, changes: converted };
}
