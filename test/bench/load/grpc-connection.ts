// A lightweight gRPC client for the load generator, built on the nodes' own HTTP/2 framing. A
// client that costs more than the server would be the bottleneck.
import { connect, type Socket } from 'node:net';
import { connect as connectSecurely } from 'node:tls';
import { requestHeaders, OutgoingCall } from '../../../src/shared/net/grpc/outgoing-call.ts';
import { ClientConnection } from '../../../src/shared/net/http2/client-connection.ts';
import { indexableField } from '../../../src/shared/net/http2/hpack-encoder.ts';
import type { HeaderField } from '../../../src/shared/net/http2/header-field.ts';
import { splitAddress } from '../../../src/shared/net/address/address.ts';
import { clientTlsFiles, clientToken } from '../../support/client-credentials.ts';

/** A call that ended with a status other than OK, or on a broken connection (code undefined). */
class CallError extends Error {
  override readonly name = 'CallError';
  readonly code: number | undefined;
  constructor(code: number | undefined, message: string) {
    super(message);
    this.code = code;
  }
}

export interface MessageStream {
  write(message: Uint8Array): void;
  close(): void;
}

/** One HTTP/2 connection. */
export interface GrpcConnection {
  unary(path: string, message: Uint8Array, timeoutMs?: number): Promise<Buffer>;
  /** Opens a bidirectional stream. `onEnd` is called once. */
  stream(
    path: string,
    onMessage: (message: Buffer) => void,
    onEnd: (error: Error | undefined) => void,
  ): MessageStream;
  close(): void;
}

const LIMITS = {
  headerBytes: 65_536,
  windowBytes: 8 << 20,
  floodLimits: { burst: 1_000_000, perSecond: 1_000_000 },
};
const MAX_BYTES = 64 << 20;
/** Status codes for calls without a response: a broken connection or a cancellation. */
const UNAVAILABLE = 14;

/** Early calls wait for the connection. Once it breaks, all pending and later calls fail. */
export function openConnection(address: string, token = clientToken(address)): GrpcConnection {
  const socket = socketTo(address);
  const connection = new ClientConnection(socket, {
    limits: LIMITS,
    now: () => performance.now(),
  });
  const authFields = token === '' ? [] : [indexableField('authorization', token)];
  const known = new Map<string, readonly HeaderField[]>();
  const fieldsOf = (path: string): readonly HeaderField[] => {
    const fields = known.get(path) ?? requestHeaders(path, address, authFields);
    known.set(path, fields);
    return fields;
  };
  const isClosed = (): boolean => connection.isClosed || connection.receivedGoAway;
  return {
    unary: (path, message, timeoutMs) =>
      isClosed()
        ? Promise.reject(new CallError(undefined, 'the connection is closed'))
        : unaryCall(connection, fieldsOf(path), message, timeoutMs),
    stream: (path, onMessage, onEnd) => {
      const call = new OutgoingCall(connection, fieldsOf(path), MAX_BYTES, {
        onMessage,
        onEnd: (code, details) => onEnd(errorOf(code, details)),
      });
      return { write: (message) => call.write(message), close: () => call.cancel() };
    },
    close: () => void socket.destroy(),
  };
}

/** Opens `count` connections, to the nodes in turn. */
export const connectToAll = (
  addresses: readonly string[],
  count: number,
): readonly GrpcConnection[] =>
  Array.from({ length: count }, (_, n) => openConnection(addresses[n % addresses.length] ?? ''));

function socketTo(address: string): Socket {
  const { host, port } = splitAddress(address);
  const files = clientTlsFiles(address);
  const socket =
    files === undefined
      ? connect({ host, port })
      : connectSecurely({ host, port, ALPNProtocols: ['h2'], ...files });
  return socket.setNoDelay(true);
}

const errorOf = (code: number, details: string): CallError | undefined =>
  code === 0
    ? undefined
    : new CallError(code === UNAVAILABLE ? undefined : code, `grpc-status ${code}: ${details}`);

function unaryCall(
  connection: ClientConnection,
  fields: readonly HeaderField[],
  message: Uint8Array,
  timeoutMs: number | undefined,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    let body: Buffer | undefined;
    const call = new OutgoingCall(connection, fields, MAX_BYTES, {
      onMessage: (response) => {
        body = response;
      },
      onEnd: (code, details) => {
        clearTimeout(timer);
        const error = errorOf(code, details);
        if (error === undefined && body !== undefined) resolve(body);
        else reject(error ?? new CallError(undefined, 'no message'));
      },
    });
    const timer =
      timeoutMs === undefined
        ? undefined
        : setTimeout(() => {
            call.cancel();
            reject(new CallError(undefined, 'response timed out'));
          }, timeoutMs);
    call.writeLast(message);
  });
}
