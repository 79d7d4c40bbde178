// One client connection served by grpc-js. grpc-js exposes no streams, so the limits of a
// connection are enforced from its socket's byte counters and its calls.
import type { ServerHttp2Session } from 'node:http2';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { CONNECTION_PREFACE, startsLikeHttp1 } from '../http2/codes.ts';
import { TokenBucket } from '../http2/token-bucket.ts';
import type { CallFailure } from './response-headers.ts';
import { type Clock, type Connection, peerAddressOf } from './call.ts';
import type { MonitoredConnection } from './connection-monitor.ts';
import { UNREAD_RESPONSE_TIMEOUT_MS } from './deadline.ts';
import { type Inject, sendKeepalive } from './grpc-js-session.ts';

export interface OpenCall {
  /**
   * The time at which an unread response counts as abandoned; Infinity until the call has a status.
   */
  readonly abandonAtMs: number;
  abort(failure: CallFailure): void;
}

/**
 * Node fails a whole connection after a burst of 1000 stream resets, or more than 33 a second,
 * unless the server has sent GOAWAY. The server sends a graceful GOAWAY well below those limits, so
 * that watches continue and new calls reconnect.
 */
const CANCEL_LIMITS = { burst: 200, perSecond: 10 } as const;
/**
 * Estimates of the received bytes that are not messages (headers, window updates and pings), so
 * that `unreadBytes` does not count them as buffered requests.
 */
const OVERHEAD = { perCall: 512, perMessage: 64, perSecond: 16, shareOfPayload: 1 / 256 } as const;
/**
 * The client counts as reading only if at least this many bytes were sent between two sweeps. Pings
 * alone can account for fewer.
 */
const PROGRESS_BYTES = 256;

export class GrpcJsConnection implements Connection, MonitoredConnection {
  readonly socket: Socket;
  readonly peer: string;
  wasUsed = false;
  readonly #clock: Clock;
  readonly #calls = new Set<OpenCall>();
  readonly #cancelBucket: TokenBucket;
  #session: ServerHttp2Session | undefined;
  #isClosing = false;
  /** Received bytes that grpc-js is known, or assumed, not to buffer. */
  #releasedBytes = 0;
  #sweptAtMs: number;
  #bytesWritten = 0;
  #progressAtMs: number;

  constructor(socket: Socket, clock: Clock) {
    this.socket = socket;
    this.peer = peerAddressOf(socket);
    this.#clock = clock;
    this.#cancelBucket = new TokenBucket(CANCEL_LIMITS, () => clock.now());
    this.#sweptAtMs = clock.now();
    this.#progressAtMs = this.#sweptAtMs;
  }

  /** Hands the socket to grpc-js once its first bytes show that the client is not using HTTP/1. */
  serve(inject: Inject, http1Response: string | undefined): void {
    const { socket } = this;
    socket.setNoDelay(true);
    socket.on('error', () => undefined);
    let first = Buffer.alloc(0);
    const sniff = (chunk: Buffer): void => {
      first = Buffer.concat([first, chunk]);
      const length = Math.min(first.length, CONNECTION_PREFACE.length);
      const isHttp2 = CONNECTION_PREFACE.compare(first, 0, length, 0, length) === 0;
      if (isHttp2 && length < CONNECTION_PREFACE.length) return;
      socket.off('data', sniff);
      if (!isHttp2 && startsLikeHttp1(first) && http1Response !== undefined) {
        socket.end(http1Response);
        return;
      }
      socket.pause().unshift(first);
      // Pretend that h2 was negotiated, because Node rejects TLS clients without ALPN, such as
      // HAProxy with `proto h2`.
      if (socket instanceof TLSSocket) socket.alpnProtocol = 'h2';
      this.#session = inject(socket);
    };
    // The TLS acceptor leaves a plaintext socket paused.
    socket.on('data', sniff).resume();
  }

  get isOpen(): boolean {
    return this.socket.writable && this.socket.readable;
  }

  get streams(): number {
    return this.#calls.size;
  }

  ping(): void {
    if (this.#session !== undefined) sendKeepalive(this.#session);
  }

  shutdown(): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#progressAtMs = this.#clock.now();
    if (this.#session === undefined) this.socket.destroySoon();
    else this.#session.close();
  }

  destroy(): void {
    this.socket.destroy();
  }

  /**
   * Fails every call and closes the connection, which is the only way to free what grpc-js has
   * buffered.
   */
  abort(failure: CallFailure): void {
    for (const call of this.#calls) call.abort(failure);
    this.#releasedBytes = this.socket.bytesRead;
    // Node writes the statuses in the next loop iteration.
    setImmediate(() => setImmediate(() => this.destroy()));
  }

  onCallOpened(call: OpenCall): void {
    this.wasUsed = true;
    this.#calls.add(call);
    this.#releasedBytes += OVERHEAD.perCall;
  }

  onCallClosed(call: OpenCall, isCancel: boolean): void {
    this.#calls.delete(call);
    if (isCancel && !this.#cancelBucket.spend(1)) this.shutdown();
  }

  countReceived(messageBytes: number): void {
    this.#releasedBytes += messageBytes;
    this.countSent(messageBytes);
  }

  /** Allows for the window updates that the client sends in return for a message. */
  countSent(messageBytes: number): void {
    this.#releasedBytes += OVERHEAD.perMessage + messageBytes * OVERHEAD.shareOfPayload;
  }

  /** Estimates the bytes of requests that grpc-js buffers: those received and not delivered. */
  unreadBytes(): number {
    const { bytesRead } = this.socket;
    this.#releasedBytes = Math.min(bytesRead, this.#releasedBytes);
    return bytesRead - this.#releasedBytes;
  }

  /**
   * Frees responses that the client does not read. grpc-js cannot reset a single stream, so the
   * connection gets GOAWAY, and is closed once all its calls are abandoned and it makes no
   * progress.
   */
  sweep(): void {
    const nowMs = this.#clock.now();
    this.#releasedBytes += (OVERHEAD.perSecond * (nowMs - this.#sweptAtMs)) / 1000;
    this.#sweptAtMs = nowMs;
    const { bytesWritten } = this.socket;
    if (bytesWritten - this.#bytesWritten >= PROGRESS_BYTES) this.#progressAtMs = nowMs;
    this.#bytesWritten = bytesWritten;
    let abandoned = 0;
    for (const call of this.#calls) if (call.abandonAtMs <= nowMs) abandoned += 1;
    if (abandoned > 0) this.shutdown();
    const isStalled = nowMs - this.#progressAtMs >= UNREAD_RESPONSE_TIMEOUT_MS;
    if (this.#isClosing && isStalled && abandoned === this.#calls.size) this.destroy();
  }
}
