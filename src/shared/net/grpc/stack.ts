// What a listener needs from a gRPC implementation: the built-in one, or grpc-js
// (docs/design/overload.md).
import type { Socket } from 'node:net';
import type { ServerLimits } from '../http2/server-connection.ts';
import type { CallFailure } from './response-headers.ts';
import type { CallLimits, Method } from './call.ts';
import type { MonitorOptions } from './connection-monitor.ts';
import type { Slicer } from '../../scheduling/time-slicing.ts';

interface GrpcServerLimits extends CallLimits, ServerLimits {
  /** Limit on the bytes of incomplete or unread requests, summed over all calls. */
  readonly bufferedBytes: number;
}

export interface GrpcServerOptions extends MonitorOptions {
  /** The method handlers, by request path. */
  readonly methods: ReadonlyMap<string, Method>;
  readonly limits: GrpcServerLimits;
  /** Runs the work that calls defer. */
  readonly slicer: Slicer;
  /** The whole response to an HTTP/1 client. If undefined, it gets a protocol error. */
  readonly http1Response?: string | undefined;
}

/** Serves gRPC on the sockets that a listener, with or without TLS, hands over. */
export interface SocketServer {
  accept(socket: Socket): void;
  /** Graceful shutdown: accepts no new calls, and closes each connection after its last one. */
  shutdown(): void;
  destroyAll(): void;
}

/** How to respond on a connection that is not served, such as a plaintext one to a TLS port. */
export interface Rejection {
  readonly failure: CallFailure;
  /** The whole response to an HTTP/1 client. */
  readonly http1Response?: string;
  /** Timeout for the call to arrive, and for the client to read the response. */
  readonly timeoutMs: number;
}

export interface GrpcStack {
  serve(options: GrpcServerOptions): SocketServer;
  /** Returns an acceptor that fails the first calls of each connection and then closes it. */
  reject(rejection: Rejection, options: GrpcServerOptions): (socket: Socket) => void;
}
