// An outbound stream with a dedicated connection, so that it fails independently of other streams
// to the same address.
import { connect, Socket } from 'node:net';
import { toError } from '../../shared/lib/errors.ts';
import { requestHeaders, OutgoingCall } from '../../shared/net/grpc/outgoing-call.ts';
import { status } from '../../shared/net/grpc/status.ts';
import { ClientConnection } from '../../shared/net/http2/client-connection.ts';
import { splitAddress } from '../../shared/net/address/address.ts';
import type { Clock } from '../ports/ports.ts';
import { connectSecurely, type SecurePeer } from '../../shared/net/tls/dial.ts';
import { CLOSED_BEFORE_DATA } from '../../shared/net/tls/failure.ts';
import type { PeerTransportLimits } from './limits.ts';
import { type MessageBatch, OutboundQueue } from './outbound-queue.ts';
import { EXCHANGE_PATH } from './wire.ts';

export interface OutboundStreamEvents {
  onMessage(message: Buffer): void;
  /** Called once, and never after close(). `code` is the gRPC status. */
  onEnd(code: number, details: string): void;
}

export interface OutboundStreamOptions {
  /** host:port */
  readonly address: string;
  /** Undefined for plaintext. */
  readonly secure: SecurePeer | undefined;
  readonly limits: PeerTransportLimits;
  readonly clock: Clock;
}

/** Token bucket for flood protection. The server sends only its hello and window updates. */
const FLOOD_LIMITS = { burst: 1000, perSecond: 100 } as const;
const MAX_HEADER_BYTES = 16_384;

export class OutboundStream {
  readonly #options: OutboundStreamOptions;
  readonly #socket: Socket;
  readonly #connection: ClientConnection;
  readonly #call: OutgoingCall;
  readonly #queue: OutboundQueue;
  readonly #events: OutboundStreamEvents;
  /** The message that was written but is still blocked by backpressure. */
  #inFlight: MessageBatch | undefined;
  #isClosed = false;
  /** Resolves the promise of finish(). Undefined until finish() is called. */
  #onFinished: (() => void) | undefined;
  #cancelPing: () => void;
  /** When the last ping was sent. */
  #pingSentMs: number;

  /** Starts connecting and sends `hello` once connected. */
  constructor(options: OutboundStreamOptions, hello: Buffer, events: OutboundStreamEvents) {
    const { address, secure, limits, clock } = options;
    this.#options = options;
    this.#events = events;
    this.#queue = new OutboundQueue(limits);
    const socket = connectTo(address, secure);
    this.#socket = socket.setNoDelay(true);
    socket.on('error', (error) => this.#end(status.UNAVAILABLE, describeError(error)));
    socket.on('close', () => this.#end(status.UNAVAILABLE, this.#closeReason()));
    this.#connection = new ClientConnection(socket, {
      limits: {
        headerBytes: MAX_HEADER_BYTES,
        windowBytes: limits.maxHelloBytes,
        floodLimits: FLOOD_LIMITS,
      },
      now: () => clock.now(),
    });
    this.#connection.hasReceived = false;
    const fields = requestHeaders(EXCHANGE_PATH, address);
    this.#call = new OutgoingCall(this.#connection, fields, limits.maxHelloBytes, {
      onMessage: (message) => {
        if (!this.#isClosed && this.#onFinished === undefined) this.#events.onMessage(message);
      },
      onEnd: (code, details) => {
        // If the connection broke, the socket event that follows reports the cause.
        if (!this.#connection.isClosed) this.#end(code, details);
      },
    });
    this.#call.write(hello);
    this.#pingSentMs = clock.now();
    this.#cancelPing = this.#pingLater();
  }

  /** True until the TCP connection is established. */
  get isConnecting(): boolean {
    return this.#socket.connecting;
  }

  /** Pings now, unless a ping is outstanding. */
  pingNow(): void {
    if (this.#isClosed || !this.#connection.hasReceived) return;
    this.#cancelPing();
    this.#ping();
  }

  /** True if a ping has been outstanding for longer than `ms`. */
  isPingOverdue(ms: number): boolean {
    return !this.#connection.hasReceived && this.#options.clock.now() - this.#pingSentMs > ms;
  }

  /** Returns false and queues nothing if the queue is full. */
  send(messages: readonly Buffer[]): boolean {
    if (this.#isClosed || this.#onFinished !== undefined) return false;
    if (!this.#queue.offer(messages)) return false;
    this.#flush();
    // The caller has already batched these messages, and may continue with slow work.
    this.#connection.flush();
    return true;
  }

  /**
   * Sends the queued messages, then half-closes the stream. Resolves when the server has read
   * everything and closed its side, or when the stream fails. Emits no further events.
   */
  finish(): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onFinished = resolve;
      this.#flush();
    });
  }

  /** Destroys the stream and its connection, discarding queued messages. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelPing();
    this.#socket.destroy();
    this.#onFinished?.();
  }

  /** Writes one message at a time. Messages queued under backpressure are coalesced. */
  #flush(): void {
    while (this.#inFlight === undefined && !this.#isClosed) {
      const message = this.#queue.dequeue();
      if (message === undefined) break;
      this.#call.write(message.bytes);
      if (this.#call.pendingBytes === 0) {
        this.#queue.markFlushed(message);
        continue;
      }
      this.#inFlight = message;
      this.#call.whenFlushed(() => {
        this.#inFlight = undefined;
        this.#queue.markFlushed(message);
        this.#flush();
      });
    }
    if (this.#queue.idle && this.#onFinished !== undefined) this.#call.end();
  }

  /** Schedules a keepalive ping, because the server sends nothing on its own. */
  #pingLater(): () => void {
    const { clock, limits } = this.#options;
    return clock.after(limits.pingIntervalMs, () => this.#ping());
  }

  #ping(): void {
    const { clock, limits } = this.#options;
    const pingSentMs = clock.now();
    this.#pingSentMs = pingSentMs;
    this.#connection.hasReceived = false;
    this.#connection.ping();
    this.#cancelPing = clock.after(limits.pingTimeoutMs, () => {
      // If this process was delayed, the response may be unread, so process pending I/O first.
      clock.defer(() => {
        if (this.#isClosed || this.#pingSentMs !== pingSentMs) return;
        if (this.#connection.hasReceived) this.#cancelPing = this.#pingLater();
        else this.#end(status.UNAVAILABLE, 'ping timed out');
      });
    });
  }

  #closeReason(): string {
    return this.#connection.hasReceived ? 'the connection was closed' : CLOSED_BEFORE_DATA;
  }

  #end(code: number, details: string): void {
    if (this.#isClosed) return;
    this.close();
    if (this.#onFinished === undefined) this.#events.onEnd(code, details);
  }
}

/** Reports an invalid address as a socket error, like any other connection failure. */
function connectTo(address: string, secure: SecurePeer | undefined): Socket {
  const { host, port } = splitAddress(address);
  try {
    return secure ? connectSecurely(secure, host, port) : connect({ host, port });
  } catch (error) {
    return new Socket().destroy(toError(error));
  }
}

/** Describes an error, including its code. For several addresses, lists the error of each. */
function describeError(error: NodeJS.ErrnoException): string {
  if (error instanceof AggregateError) {
    return error.errors.map((one: Error) => one.message).join(', ');
  }
  const { code = '', message } = error;
  return message.includes(code) ? message : `${code}: ${message}`;
}
