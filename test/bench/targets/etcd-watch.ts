// etcd watches as its client library opens them: all watches of a connection share one stream.
import type { GrpcConnection, MessageStream } from '../load/grpc-connection.ts';
import { textsAt, varintAt } from '../load/message-fields.ts';
import { etcdCodec } from './etcd-messages.ts';

const watchRequest = etcdCodec('WatchRequest');
/** Fields of WatchResponse. */
const WATCH_ID = 2;
const CREATED = 3;
const CHANGED_KEYS = [11, 2, 1];

interface Watch {
  readonly onKey: (key: string) => void;
  readonly resolve: (stream: MessageStream) => void;
  readonly reject: (error: Error) => void;
}

interface SharedStream {
  readonly stream: MessageStream;
  /** Watches that wait for their id. etcd creates them in order. */
  readonly creating: Watch[];
}

const streams = new WeakMap<GrpcConnection, SharedStream>();

export function prefixEnd(prefix: string): Buffer {
  const end = Buffer.from(prefix);
  end[end.length - 1] = (end.at(-1) ?? 0) + 1;
  return end;
}

function openStream(connection: GrpcConnection): SharedStream {
  const creating: Watch[] = [];
  const byId = new Map<number, Watch>();
  const stream = connection.stream(
    '/etcdserverpb.Watch/Watch',
    (message) => {
      const id = varintAt(message, WATCH_ID);
      const created = varintAt(message, CREATED) === 0 ? undefined : creating.shift();
      if (created !== undefined) byId.set(id, created);
      created?.resolve(stream);
      for (const key of textsAt(message, CHANGED_KEYS)) byId.get(id)?.onKey(key);
    },
    (error) => {
      for (const { reject } of creating) reject(error ?? new Error('the watch ended'));
    },
  );
  return { stream, creating };
}

/** Closing the returned stream ends all watches of the connection. */
export function watchPrefix(
  connection: GrpcConnection,
  service: string,
  onChange: (id: string) => void,
): Promise<MessageStream> {
  const shared = streams.get(connection) ?? openStream(connection);
  streams.set(connection, shared);
  const prefix = `/${service}/`;
  return new Promise((resolve, reject) => {
    shared.creating.push({ onKey: (key) => onChange(key.slice(prefix.length)), resolve, reject });
    const create = { key: Buffer.from(prefix), range_end: prefixEnd(prefix) };
    shared.stream.write(watchRequest.encode({ create_request: create }));
  });
}
