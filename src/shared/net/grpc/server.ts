// The built-in gRPC server (docs/design/overload.md).
import type { Socket } from 'node:net';
import type { FairQueue } from '../../scheduling/fair-queue.ts';
import type { HeaderField } from '../http2/header-field.ts';
import { ReadSlice } from '../http2/read-slice.ts';
import { ServerConnection } from '../http2/server-connection.ts';
import type { Stream } from '../http2/stream.ts';
import {
  failureFields,
  isGrpcContentType,
  METHOD_NOT_ALLOWED,
  UNSUPPORTED_TYPE,
} from './response-headers.ts';
import { BuiltinCall } from './builtin-call.ts';
import { type Clock, type Connection, peerAddressOf } from './call.ts';
import { ConnectionMonitor } from './connection-monitor.ts';
import { excerpt } from './message-reader.ts';
import type { GrpcServerOptions, SocketServer } from './stack.ts';
import { status } from './status.ts';
import { RequestBuffers } from './unread-requests.ts';

/** After the server's FIN, a client that is silent for this long has stopped reading. */
const LINGER_MS = 5000;

export class GrpcServer implements SocketServer {
  readonly #options: GrpcServerOptions;
  readonly #monitor: ConnectionMonitor;
  readonly #buffers: RequestBuffers;
  readonly #work: FairQueue;
  readonly #slice: ReadSlice | undefined;

  constructor(options: GrpcServerOptions) {
    this.#options = options;
    const { clock, limits } = options;
    this.#monitor = new ConnectionMonitor(options);
    this.#buffers = new RequestBuffers(limits.bufferedBytes, () => clock.now());
    this.#work = options.slicer.createQueue('message');
    if (limits.sliceMs === undefined) return;
    this.#slice = new ReadSlice(
      limits.sliceMs,
      () => clock.now(),
      (waitedMs) => options.slicer.postpone(waitedMs),
    );
  }

  accept(socket: Socket): void {
    const { clock, limits, http1Response } = this.#options;
    socket.setNoDelay(true);
    const http2 = new ServerConnection(socket, {
      limits,
      now: () => clock.now(),
      slice: this.#slice,
      // Never called synchronously, so `connection` is initialized by then.
      onStream: (stream, fields) => this.#begin(connection, stream, fields),
      http1Response,
    });
    const connection = new BuiltinConnection(socket, http2);
    socket.once('finish', () => destroyWhenIdle(socket, clock));
    this.#monitor.add(socket, http2);
  }

  shutdown(): void {
    this.#monitor.shutdownAll();
  }

  destroyAll(): void {
    this.#monitor.destroyAll();
  }

  #begin(connection: Connection, stream: Stream, fields: readonly HeaderField[] | undefined): void {
    const { methods, clock, limits } = this.#options;
    if (fields === undefined) {
      const details = `headers of more than ${limits.headerBytes} bytes`;
      stream.writeHeaders(failureFields({ code: status.RESOURCE_EXHAUSTED, details }, false), true);
      return;
    }
    const path = headerValue(fields, ':path') ?? '';
    const isGrpc = isGrpcContentType(headerValue(fields, 'content-type') ?? '');
    if (!isGrpc || headerValue(fields, ':method') !== 'POST') {
      // The stream stays open until the request ends, so that its frames are still validated.
      stream.writeHeaders(isGrpc ? METHOD_NOT_ALLOWED : UNSUPPORTED_TYPE, stream.remoteEnded);
      stream.events = { ...stream.events, onEnd: () => stream.end([]) };
      return;
    }
    const method = methods.get(path);
    if (method === undefined) {
      const details = `The server does not implement the method ${excerpt(path)}`;
      stream.writeHeaders(failureFields({ code: status.UNIMPLEMENTED, details }, false), true);
      return;
    }
    const [buffers, work] = [this.#buffers, this.#work];
    const parts = {
      path,
      method,
      stream,
      fields,
      connection,
      clock,
      limits,
      buffers,
      work,
    };
    const call = new BuiltinCall(parts);
    stream.events = call;
    call.begin();
  }
}

class BuiltinConnection implements Connection {
  readonly socket: Socket;
  readonly peer: string;
  readonly #http2: ServerConnection;

  constructor(socket: Socket, http2: ServerConnection) {
    this.socket = socket;
    this.peer = peerAddressOf(socket);
    this.#http2 = http2;
  }

  get isOpen(): boolean {
    return !this.socket.destroyed && !this.#http2.isClosed;
  }

  shutdown(): void {
    this.#http2.shutdown();
  }
}

/**
 * Destroys the socket once the client has sent nothing for LINGER_MS. Destroying it while the
 * client is still reading could discard data in flight.
 */
function destroyWhenIdle(socket: Socket, clock: Clock): void {
  const { bytesRead } = socket;
  const cancel = clock.after(LINGER_MS, () => {
    socket.off('close', cancel);
    if (socket.bytesRead === bytesRead) socket.destroy();
    else destroyWhenIdle(socket, clock);
  });
  socket.once('close', cancel);
}

function headerValue(fields: readonly HeaderField[], name: string): string | undefined {
  for (const field of fields) if (field.name === name) return field.value;
  return undefined;
}
