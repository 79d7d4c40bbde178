// Tracks the connections and in-flight requests of a Node server, and drains its keep-alive
// connections without resetting a request.
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { ServerResponse } from 'node:http';
import type { ServerHttp2Session, ServerHttp2Stream } from 'node:http2';
import type { Server, Socket } from 'node:net';
import { processRuntime } from '../core/process.ts';

export type InFlightRequest = ServerResponse | ServerHttp2Stream;

interface RequestStart {
  readonly server: Server;
  readonly socket: Socket;
  readonly response: ServerResponse;
}

/**
 * A diagnostics channel that sees every request. A 'request' listener would not, because frameworks
 * wrap, replace and bypass those listeners.
 */
const REQUEST_START = 'http.server.request.start';
const SWEEP_INTERVAL_MS = 50;
/** A client that has been idle this long is unlikely to send just as its connection closes. */
const QUIET_MS = 500;
/**
 * The longest that the closing of idle connections is postponed for clients that keep sending, or
 * for watchers that have not acknowledged the deregistration.
 */
const MAX_POSTPONE_MS = 3000;

export class Connections {
  readonly #server: Server & { closeIdleConnections?(): void; closeAllConnections?(): void };
  /** Open sockets, each with its unfinished HTTP/1 responses (several with pipelining). */
  readonly #sockets = new Map<Socket, Set<ServerResponse>>();
  readonly #openedAtMs = new WeakMap<Socket, number>();
  readonly #sessions = new Set<ServerHttp2Session>();
  readonly #streams = new Set<ServerHttp2Stream>();
  /** Sockets that were open when the drain began. Sockets opened later serve one request each. */
  #preDrainSockets = new Set<Socket>();
  #activeDrains = 0;
  #awaitsWatchers = (): boolean => false;
  #sweeper: NodeJS.Timeout | undefined;
  #drainStartMs = 0;
  /** When clients will have been idle for QUIET_MS, unless another request arrives. */
  #quietAtMs = 0;

  constructor(server: Server) {
    this.#server = server;
    subscribe(REQUEST_START, this.#onRequest);
    server.on('connection', this.#track).on('secureConnection', this.#track);
    server.on('session', this.#onSession);
  }

  dispose(): void {
    clearInterval(this.#sweeper);
    unsubscribe(REQUEST_START, this.#onRequest);
    this.#server.off('connection', this.#track).off('secureConnection', this.#track);
    this.#server.off('session', this.#onSession);
  }

  /** False for a plain TCP or TLS server, whose requests are invisible. */
  get isHttp(): boolean {
    return 'setTimeout' in this.#server;
  }

  /** The requests in flight, without event streams, which do not end by themselves. */
  get requests(): readonly InFlightRequest[] {
    return [
      ...this.#responses.filter((response) => !isEventStream(headerBlock(response))),
      ...[...this.#streams].filter((stream) => !isEventStream(http2HeaderBlock(stream))),
    ];
  }

  /**
   * True while a response has ended but is not yet written out, or a new connection's first request
   * is still to be read. Node counts both connections as idle, so `closeIdleConnections()` and
   * `close()` would fail their requests.
   */
  get onlySeemsIdle(): boolean {
    const sinceMs = processRuntime.now() - QUIET_MS;
    const isNew = (socket: Socket): boolean =>
      socket.bytesRead === 0 && (this.#openedAtMs.get(socket) ?? sinceMs) > sinceMs;
    return (
      this.#responses.some((response) => response.writableEnded) ||
      (this.isHttp && this.#sockets.keys().some(isNew))
    );
  }

  /** True when, in a drain, no client is expected to reuse a keep-alive connection. */
  get isQuiet(): boolean {
    return (
      !this.isHttp || this.#preDrainSockets.size === 0 || processRuntime.now() >= this.#quietAtMs
    );
  }

  /**
   * Asks clients to close their connections, with `Connection: close` or GOAWAY, and closes idle
   * ones. The server keeps serving. Returns a function that ends the drain. Closing idle
   * connections is postponed while `awaitsWatchers` returns true, because a lagging watcher may
   * still send on one or be reading from it.
   */
  drain(awaitsWatchers: () => boolean): () => void {
    this.#awaitsWatchers = awaitsWatchers;
    if (this.#activeDrains++ === 0) {
      this.#drainStartMs = processRuntime.now();
      this.#quietAtMs = this.#drainStartMs + QUIET_MS;
      this.#preDrainSockets = new Set(this.#sockets.keys());
      for (const responses of this.#sockets.values()) {
        const last = [...responses].at(-1);
        if (last?.headersSent === false) last.shouldKeepAlive = false;
      }
      for (const session of this.#sessions) session.close();
      // Sweep after the event loop's poll phase, so that a request that arrived while the process
      // was busy is read before its connection is judged idle.
      const sweep = (): void => void setImmediate(() => this.#closeIdle());
      this.#sweeper = setInterval(sweep, SWEEP_INTERVAL_MS).unref();
    }
    return () => {
      if (--this.#activeDrains === 0) clearInterval(this.#sweeper);
    };
  }

  /** Stops waiting for clients to reuse their idle connections. */
  endQuietPeriod(): void {
    this.#preDrainSockets.clear();
  }

  /**
   * Destroys all connections. Returns the number of aborted requests or of closed connections,
   * whichever is greater.
   */
  async abort(): Promise<number> {
    const connections = await new Promise<number>((resolve) => {
      this.#server.getConnections((error, count) => resolve(error === null ? count : 0));
    });
    const requests = this.#responses.length + this.#streams.size;
    for (const session of this.#sessions) session.destroy();
    for (const socket of this.#sockets.keys()) socket.destroy();
    this.#server.closeAllConnections?.();
    return Math.max(requests, connections);
  }

  get #responses(): readonly ServerResponse[] {
    return [...this.#sockets.values()].flatMap((responses) => [...responses]);
  }

  #closeIdle(): void {
    if (!this.isHttp || !this.isQuiet || this.onlySeemsIdle) return;
    const quietForMs = processRuntime.now() - this.#quietAtMs + QUIET_MS;
    if (quietForMs < MAX_POSTPONE_MS && this.#awaitsWatchers()) return;
    this.#server.closeIdleConnections?.();
    // That leaves out the connections that have not begun their TLS handshake.
    for (const socket of this.#preDrainSockets) if (socket.bytesRead === 0) socket.destroy();
  }

  readonly #track = (socket: Socket): Set<ServerResponse> => {
    const known = this.#sockets.get(socket);
    if (known !== undefined) return known;
    const responses = new Set<ServerResponse>();
    this.#sockets.set(socket, responses);
    this.#openedAtMs.set(socket, processRuntime.now());
    socket.once('close', () => {
      this.#sockets.delete(socket);
      this.#preDrainSockets.delete(socket);
    });
    return responses;
  };

  readonly #onRequest = (message: unknown): void => {
    const { server, socket, response } = message as RequestStart;
    if (server !== this.#server) return;
    // An untracked socket was opened before the server was registered, and so before the drain.
    const predatesDrain = this.#preDrainSockets.has(socket) || !this.#sockets.has(socket);
    const responses = this.#track(socket).add(response);
    if (this.#activeDrains > 0) {
      response.shouldKeepAlive = false;
      const nowMs = processRuntime.now();
      if (predatesDrain && nowMs < this.#drainStartMs + MAX_POSTPONE_MS) {
        this.#quietAtMs = nowMs + QUIET_MS;
      }
    }
    response.on('close', () => {
      responses.delete(response);
      // If the headers were sent before the drain, the client may still reuse the connection.
      if (this.#activeDrains > 0 && response.shouldKeepAlive) {
        this.#quietAtMs = processRuntime.now() + QUIET_MS;
      }
    });
  };

  readonly #onSession = (session: ServerHttp2Session): void => {
    this.#sessions.add(session);
    session.once('close', () => this.#sessions.delete(session));
    session.on('stream', (stream) => {
      this.#streams.add(stream);
      stream.once('close', () => this.#streams.delete(stream));
      if (this.#activeDrains > 0) session.close();
    });
  };
}

const isEventStream = (headers: string): boolean =>
  /^content-type: *text\/event-stream/im.test(headers);

/** The raw response headers. `getHeader` would miss those that were passed to `writeHead`. */
const headerBlock = (response: ServerResponse): string => {
  const block: unknown = Reflect.get(response, '_header');
  return typeof block === 'string' ? block : '';
};

const http2HeaderBlock = (stream: ServerHttp2Stream): string =>
  Object.entries(stream.headersSent ? stream.sentHeaders : {})
    .map(([name, value]) => `${name}: ${String(value)}`)
    .join('\n');
