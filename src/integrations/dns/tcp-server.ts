// DNS over TCP (RFC 7766). Queries are length-prefixed, may be pipelined and are answered in order.
import { createServer, type Server, type Socket } from 'node:net';
import type { Pending } from './resolver.ts';
import type { QueryClient } from './responder.ts';
import { type ListenerContext, rotationOffsetOf } from './udp-socket.ts';

/**
 * Idle timeout: the next complete query must arrive within this time. It also disconnects a client
 * that stops reading, because backpressure pauses its queries.
 */
const IDLE_MS = 10_000;
const IDLE_CHECK_MS = 1000;
/** Larger than any legitimate query. */
const MAX_QUERY_BYTES = 4096;
/** Queries processed on one connection before yielding to others. */
const QUERIES_PER_ITERATION = 32;
const LENGTH_BYTES = 2;

export class TcpListener {
  readonly #context: ListenerContext;
  readonly #connections = new Set<Connection>();
  #cancelSweep: () => void = () => undefined;

  constructor(context: ListenerContext) {
    this.#context = context;
    this.#closeIdle();
  }

  /** Creates the server for one listening address. */
  createServer(): Server {
    const server = createServer({ noDelay: true, allowHalfOpen: true }, (socket) => {
      const connection = new Connection(this.#context, socket);
      this.#connections.add(connection);
      socket.once('close', () => this.#connections.delete(connection));
    });
    server.maxConnections = this.#context.maxConnections;
    server.on('drop', (dropped) => {
      this.#context.warn('dns_connections_full', dropped?.remoteAddress ?? '');
    });
    return server;
  }

  /** Closes all connections. Clients retry unanswered queries on another server. */
  closeAll(): void {
    this.#cancelSweep();
    for (const connection of this.#connections) connection.end();
  }

  #closeIdle(): void {
    const { clock } = this.#context;
    const nowMs = clock.now();
    for (const connection of this.#connections) connection.closeIfIdle(nowMs);
    this.#cancelSweep = clock.after(IDLE_CHECK_MS, () => this.#closeIdle());
  }
}

class Connection {
  readonly #context: ListenerContext;
  readonly #socket: Socket;
  readonly #client: QueryClient;
  #received: Buffer = Buffer.alloc(0);
  #lastQueryMs: number;
  /** Set while waiting for a lookup, for the client to read, or for the next loop iteration. */
  #paused = false;
  /** What the first query is waiting for. */
  #pending: Pending | undefined;
  /** The client has half-closed the connection. */
  #isHalfClosed = false;

  constructor(context: ListenerContext, socket: Socket) {
    this.#context = context;
    this.#socket = socket;
    const { remoteAddress: address = '', localAddress = '' } = socket;
    this.#client = {
      transport: 'tcp',
      rotationOffset: rotationOffsetOf(address),
      isRateLimited: false,
      address,
      localAddress,
    };
    this.#lastQueryMs = context.clock.now();
    socket.on('data', (bytes: Buffer) => {
      this.#received = this.#received.length === 0 ? bytes : Buffer.concat([this.#received, bytes]);
      this.#respondAll();
    });
    socket.once('end', () => {
      this.#isHalfClosed = true;
      this.#respondAll();
    });
    socket.on('drain', () => this.#resumeReading());
    socket.on('error', () => socket.destroy());
  }

  closeIfIdle(nowMs: number): void {
    if (nowMs - this.#lastQueryMs >= IDLE_MS) this.end();
  }

  end(): void {
    this.#socket.destroy();
  }

  #resumeReading(): void {
    this.#paused = false;
    this.#respondAll();
  }

  #pause(): void {
    this.#paused = true;
    this.#socket.pause();
  }

  #respondAll(): void {
    if (this.#paused || this.#socket.destroyed) return;
    this.#socket.cork();
    for (let count = 0; !this.#paused; count++) {
      const query = this.#peekQuery();
      if (query === undefined) break;
      if (count === QUERIES_PER_ITERATION) {
        this.#pause();
        this.#context.clock.defer(() => this.#resumeReading());
        break;
      }
      this.#respond(query);
    }
    this.#socket.uncork();
    if (this.#paused) return;
    if (this.#isHalfClosed) this.#socket.end();
    else this.#socket.resume();
  }

  /** Returns the next complete query without consuming it. */
  #peekQuery(): Buffer | undefined {
    const received = this.#received;
    if (received.length < LENGTH_BYTES) return undefined;
    const length = received.readUInt16BE(0);
    if (length === 0 || length > MAX_QUERY_BYTES) {
      // Responses already written are still flushed.
      this.#received = Buffer.alloc(0);
      this.#socket.destroySoon();
      return undefined;
    }
    const end = LENGTH_BYTES + length;
    return received.length < end ? undefined : received.subarray(LENGTH_BYTES, end);
  }

  #respond(query: Buffer): void {
    const { responder, services, clock } = this.#context;
    const reply = responder.respond(query, this.#client, this.#pending);
    this.#pending = undefined;
    if (reply !== undefined && 'lookup' in reply) {
      this.#pending = reply;
      this.#pause();
      services.whenReady(reply.lookup, () => this.#resumeReading());
      return;
    }
    this.#lastQueryMs = clock.now();
    this.#received = this.#received.subarray(LENGTH_BYTES + query.length);
    if (reply === undefined) return;
    const length = Buffer.allocUnsafe(LENGTH_BYTES);
    length.writeUInt16BE(reply.length, 0);
    this.#socket.write(length);
    if (!this.#socket.write(reply)) this.#pause();
  }
}
