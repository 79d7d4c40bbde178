// The gRPC server on @grpc/grpc-js and node:http2 (docs/design/overload.md). Loaded only with
// `--grpc-server grpc-js`.
import type { Socket } from 'node:net';
import { Server, ServerInterceptingCall, type ServerInterceptor } from '@grpc/grpc-js';
import type { FairQueue } from '../../scheduling/fair-queue.ts';
import { type Call, type Method, peerAddressOf } from './call.ts';
import { ConnectionMonitor } from './connection-monitor.ts';
import { GrpcJsCall } from './grpc-js-call.ts';
import { GrpcJsConnection } from './grpc-js-connection.ts';
import { type Inject, createInjector } from './grpc-js-session.ts';
import type { GrpcServerOptions, GrpcStack, SocketServer } from './stack.ts';
import { SMALL_REQUEST_BYTES, bufferLimitFailure } from './unread-requests.ts';

/** Node reads the sockets natively, without events, so their byte counters are polled. */
const POLL_MS = 100;

export const grpcJsStack: GrpcStack = {
  serve: (options) => new GrpcJsServer(options),
  reject({ failure, http1Response, timeoutMs }, options) {
    const begin = (call: Call): void => {
      call.fail(failure);
      // Deferred, so that calls that arrived together with this one get a response too.
      setImmediate(() => call.connection.shutdown());
    };
    const method: Method = { requests: 'many', begin };
    const methods = new Map([...options.methods.keys()].map((path) => [path, method]));
    const server = new GrpcJsServer({ ...options, methods, http1Response });
    return (socket) => {
      const cancel = options.clock.after(timeoutMs, () => socket.destroy());
      socket.once('close', cancel);
      server.accept(socket);
    };
  },
};

const identity = (message: Buffer): Buffer => message;
const noop = (): void => undefined;

/**
 * Identifies a connection. It includes the local address, because one remote address and port can
 * be connected to two local addresses.
 */
const keyOf = (info: Parameters<typeof peerAddressOf>[0] & { localAddress?: string | undefined }) =>
  `${peerAddressOf(info)} ${info.localAddress}`;

class GrpcJsServer implements SocketServer {
  readonly #options: GrpcServerOptions;
  readonly #inject: Inject;
  readonly #monitor: ConnectionMonitor;
  readonly #work: FairQueue;
  readonly #connections = new Map<string, GrpcJsConnection>();
  #poll: NodeJS.Timeout | undefined;

  constructor(options: GrpcServerOptions) {
    this.#options = options;
    const { methods, limits } = options;
    this.#monitor = new ConnectionMonitor(options);
    this.#work = options.slicer.createQueue('message');
    const server = new Server({
      interceptors: [this.#intercept],
      'grpc.enable_channelz': 0,
      'grpc.max_concurrent_streams': limits.streams,
      'grpc.max_receive_message_length': limits.messageIn,
      'grpc.max_send_message_length': limits.messageOut,
    });
    for (const path of methods.keys()) {
      server.register(path, noop, identity, identity, 'bidi');
    }
    this.#inject = createInjector(server);
  }

  accept(socket: Socket): void {
    if (socket.destroyed) return;
    const { clock, http1Response } = this.#options;
    const connection = new GrpcJsConnection(socket, clock);
    const key = keyOf(socket);
    if (this.#connections.size === 0) this.#poll = setInterval(() => this.#limitBuffers(), POLL_MS);
    this.#connections.set(key, connection);
    socket.once('close', () => {
      if (this.#connections.get(key) === connection) this.#connections.delete(key);
      if (this.#connections.size === 0) clearInterval(this.#poll);
    });
    connection.serve(this.#inject, http1Response);
    this.#monitor.add(socket, connection);
  }

  shutdown(): void {
    this.#monitor.shutdownAll();
  }

  destroyAll(): void {
    this.#monitor.destroyAll();
  }

  /**
   * Handles each call itself, which avoids the stream objects that grpc-js creates for a registered
   * handler.
   */
  readonly #intercept: ServerInterceptor = ({ path }, inner) => {
    const { methods, clock, limits } = this.#options;
    const method = methods.get(path);
    const connection = this.#connections.get(keyOf(inner.getConnectionInfo()));
    // Without a connection the socket has closed, and there is no client to respond to.
    if (method !== undefined && connection !== undefined) {
      const [work, maxMessageBytes] = [this.#work, limits.messageIn];
      new GrpcJsCall({ path, method, inner, connection, clock, work, maxMessageBytes }).start();
    }
    return new ServerInterceptingCall(inner, { start: noop });
  };

  /** Closes the connections that buffer the most until the total is within `bufferedBytes`. */
  #limitBuffers(): void {
    const maxBytes = this.#options.limits.bufferedBytes;
    const large: { readonly connection: GrpcJsConnection; readonly bytes: number }[] = [];
    let total = 0;
    for (const connection of this.#connections.values()) {
      const bytes = connection.unreadBytes();
      total += bytes;
      if (bytes > SMALL_REQUEST_BYTES) large.push({ connection, bytes });
    }
    if (total <= maxBytes) return;
    for (const { connection, bytes } of large.toSorted((a, b) => b.bytes - a.bytes)) {
      connection.abort(bufferLimitFailure(maxBytes));
      total -= bytes;
      if (total <= maxBytes) return;
    }
  }
}
