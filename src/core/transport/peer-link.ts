// The outbound link to one peer: dials, handshakes, sends frames, detects failure and reconnects.
import { status } from '../../shared/net/grpc/status.ts';
import type { NodeId } from '../../shared/lib/ids.ts';
import type { Random } from '../../shared/lib/random.ts';
import type { Hello, PeerFrame, Rejection } from '../ports/peer-protocol.ts';
import type { Clock, Lane, TransportHandlers } from '../ports/ports.ts';
import type { ThrottledLog } from '../../shared/telemetry/throttled-log.ts';
import type { NodeTls } from '../../shared/net/tls/acceptor.ts';
import type { SecurePeer } from '../../shared/net/tls/dial.ts';
import { explainPeerError } from '../../shared/net/tls/failure.ts';
import type { PeerTransportLimits } from './limits.ts';
import { LinkStreams } from './link-streams.ts';
import { OutboundStream } from './outbound-stream.ts';
import { decodeMessage, encodeBulkHello, encodeFrames, encodeHello, WireError } from './wire.ts';

/** State shared by the links and the server of one transport. */
export interface TransportContext {
  readonly self: NodeId;
  readonly handlers: TransportHandlers;
  readonly clock: Clock;
  readonly random: Random;
  readonly heartbeatMs: number;
  readonly limits: PeerTransportLimits;
  readonly warn: ThrottledLog;
  /** Undefined for plaintext, in which case peers are not authenticated. */
  readonly tls: NodeTls | undefined;
}

interface Dialling {
  readonly kind: 'dialling';
  readonly stream: OutboundStream;
  /** A random number, sent in the hello, that pairs the bulk stream with this stream. */
  readonly link: number;
  readonly sinceMs: number;
  readonly cancel: () => void;
  /** Why this dial fell back to plaintext although TLS is configured; undefined if it did not. */
  readonly plaintextReason: string | undefined;
}

type LinkState =
  | Dialling
  | { readonly kind: 'connected'; readonly streams: LinkStreams; readonly sinceMs: number }
  | { readonly kind: 'finishing'; readonly streams: LinkStreams }
  | { readonly kind: 'waiting'; readonly cancel: () => void }
  | { readonly kind: 'closed' };

const NO_RESPONSE = 'no response';
const MAX_LINK_NUMBER = 2 ** 48;

/** A stream that stayed up for this long before it broke is reconnected without backoff. */
const STABLE_MS = 1000;

export class PeerLink {
  readonly address: string;
  readonly #peer: NodeId;
  readonly #context: TransportContext;
  #state: LinkState;
  /** Consecutive failed dials. */
  #failures = 0;
  /** Consecutive streams that broke soon after opening. */
  #flaps = 0;
  /**
   * Duration of the last successful handshake (three round trips). The next dial is allowed this
   * much extra time before the peer is reported unreachable.
   */
  #handshakeMs = 0;
  /**
   * Since when this node has been sending without receiving anything from the peer. It restarts at
   * each ping that the silence triggers.
   */
  #silentSinceMs: number | undefined;

  /** Starts dialing `address` (host:port). */
  constructor(peer: NodeId, address: string, context: TransportContext) {
    this.#peer = peer;
    this.address = address;
    this.#context = context;
    this.#state = this.#dial();
  }

  send(frames: readonly PeerFrame[], lane: Lane): boolean {
    if (this.#state.kind !== 'connected') return false;
    const messages = encodeFrames(frames, this.#context.limits.maxMessageBytes);
    const isQueued = this.#state.streams.send(messages, lane);
    const nowMs = this.#context.clock.now();
    this.#silentSinceMs ??= nowMs;
    if (nowMs - this.#silentSinceMs > this.#context.limits.silenceMs) {
      this.#silentSinceMs = nowMs;
      this.#state.streams.pingNow();
    }
    return isQueued;
  }

  /** Called when frames arrive on the peer's inbound streams. */
  onReceived(): void {
    this.#silentSinceMs = undefined;
  }

  /**
   * Called when the peer has just dialed this node, which shows that the network path works. Data
   * that this node sent during a partition may be stuck in TCP retransmission backoff, so an
   * unresponsive dial or link is dropped and redialed now.
   */
  onInboundConnection(): void {
    const state = this.#state;
    if (state.kind === 'connected') {
      // A ping response may have arrived but not been read yet, so process pending I/O first.
      this.#context.clock.defer(() => {
        if (this.#state !== state || !state.streams.isPingOverdue(this.#unreachableMs)) return;
        this.#onEnd(status.UNAVAILABLE, 'no response after the peer reconnected', false);
      });
      return;
    }
    if (state.kind === 'dialling' && this.#isTimedOut(state)) state.stream.close();
    else if (state.kind !== 'waiting') return;
    state.cancel();
    this.#state = this.#dial();
  }

  /** True if the TCP connection was not established in the expected time. */
  #isTimedOut({ stream, sinceMs }: Dialling): boolean {
    return stream.isConnecting && this.#context.clock.now() - sinceMs > this.#unreachableMs;
  }

  /** How long to wait for a response to a dial before reporting the peer unreachable. */
  get #unreachableMs(): number {
    return 2 * this.#context.heartbeatMs + this.#handshakeMs;
  }

  /** Closes the link once the peer has read all queued messages. close() aborts the wait. */
  async finish(): Promise<void> {
    if (this.#state.kind !== 'connected') {
      this.close();
      return;
    }
    const { streams } = this.#state;
    this.#state = { kind: 'finishing', streams };
    await streams.finish();
  }

  /** Closes the link permanently. Returns true if it was connected. */
  close(): boolean {
    const state = this.#state;
    this.#state = { kind: 'closed' };
    switch (state.kind) {
      case 'dialling':
        state.cancel();
        state.stream.close();
        return false;
      case 'connected':
        state.streams.close();
        return true;
      case 'finishing':
        state.streams.close();
        return false;
      case 'waiting':
        state.cancel();
        return false;
      case 'closed':
        return false;
    }
  }

  #dial(plaintextReason?: string): LinkState {
    const { clock, handlers, heartbeatMs, limits, random } = this.#context;
    const link = 1 + Math.floor(random.next() * MAX_LINK_NUMBER);
    const hello = encodeHello({ ...handlers.hello(), target: this.#peer }, link);
    let wasReported = false;
    const options = {
      address: this.address,
      secure: this.#tlsOptions(plaintextReason),
      limits,
      clock,
    };
    const stream = new OutboundStream(options, hello, {
      onMessage: (message) => this.#onMessage(message),
      onEnd: (code, details) => this.#onEnd(code, details, wasReported),
    });
    // Read before the timers start, so that a reported dial also counts as timed out.
    const sinceMs = clock.now();
    const cancelReport = clock.after(this.#unreachableMs, () => {
      // If this process was delayed, the response may be unread, so process pending I/O first.
      clock.defer(() => {
        if (this.#state.kind !== 'dialling' || this.#state.stream !== stream) return;
        wasReported = true;
        handlers.onUnreachable(this.#peer, 'unanswered');
      });
    });
    const timeoutMs = Math.max(limits.dialTimeoutMs, 4 * heartbeatMs, 2 * this.#handshakeMs);
    const cancelAttempt = clock.after(timeoutMs, () => {
      this.#onEnd(status.DEADLINE_EXCEEDED, NO_RESPONSE, wasReported);
    });
    const cancel = (): void => {
      cancelReport();
      cancelAttempt();
    };
    return { kind: 'dialling', stream, link, sinceMs, cancel, plaintextReason };
  }

  /** With TLS, the server certificate must identify the expected peer before any data is sent. */
  #tlsOptions(plaintextReason: string | undefined): SecurePeer | undefined {
    const { tls } = this.#context;
    if (tls === undefined || plaintextReason !== undefined) return undefined;
    const { files, cluster } = tls;
    return { files, expected: { cluster, kind: 'node', name: this.#peer } };
  }

  #onMessage(message: Buffer): void {
    const state = this.#state;
    try {
      const [payload, ...more] = decodeMessage(message);
      if (state.kind !== 'dialling' || payload === undefined || more.length > 0) {
        throw new WireError('unexpected message after the hello');
      }
      if (payload.kind === 'frames' || payload.kind === 'bulk') {
        throw new WireError('expected a hello or a rejection');
      }
      state.cancel();
      if (payload.kind === 'refusal') {
        this.#onRejected(state.stream, payload.refusal, 'rejected by the peer');
        return;
      }
      this.#onHello(state, payload.hello);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      if (state.kind === 'dialling') state.stream.close();
      this.#onEnd(status.INTERNAL, error.message, false);
    }
  }

  #onHello(dialling: Dialling, hello: Hello): void {
    const { stream, sinceMs, plaintextReason } = dialling;
    const { clock, handlers, warn } = this.#context;
    const rejection = checkTarget(hello, this.#peer, this.#context.self) ?? handlers.admit(hello);
    if (rejection !== undefined) {
      this.#onRejected(stream, rejection, 'rejected the peer');
      return;
    }
    this.#failures = 0;
    this.#handshakeMs = clock.now() - sinceMs;
    if (plaintextReason !== undefined) {
      warn('dialed a peer without TLS', this.#peer, { reason: plaintextReason });
    }
    const streams = new LinkStreams(stream, this.#openBulk(dialling));
    this.#state = { kind: 'connected', streams, sinceMs: clock.now() };
    handlers.onConnected(this.#peer, hello);
  }

  /** Opens the bulk stream. It accepts frames immediately and buffers them until it connects. */
  #openBulk({ link, plaintextReason }: Dialling): OutboundStream {
    const { clock, limits, self } = this.#context;
    const bulkLimits = {
      ...limits,
      pingIntervalMs: limits.bulkPingIntervalMs,
      pingTimeoutMs: limits.bulkPingTimeoutMs,
    };
    const hello = encodeBulkHello({ nodeId: self, link });
    const secure = this.#tlsOptions(plaintextReason);
    const options = { address: this.address, secure, limits: bulkLimits, clock };
    return new OutboundStream(options, hello, {
      onMessage: () => this.#onEnd(status.INTERNAL, 'unexpected bulk response', false),
      onEnd: (code, details) => this.#onEnd(code, `bulk: ${details}`, false),
    });
  }

  #onRejected(stream: OutboundStream, rejection: Rejection, event: string): void {
    stream.close();
    this.#context.warn(event, this.#peer, { ...rejection, address: this.address });
    this.#failures += 1;
    this.#redialLater(this.#failures);
    this.#context.handlers.onRejected(this.#peer, rejection);
  }

  /**
   * Handles a failed dial or a broken stream. `wasReported`: this dial has already reported the
   * peer as unreachable.
   */
  #onEnd(code: number, details: string, wasReported: boolean): void {
    const { clock, handlers, tls, warn } = this.#context;
    const state = this.#state;
    if (state.kind === 'connected') {
      state.streams.close();
      if (clock.now() - state.sinceMs >= STABLE_MS) this.#flaps = 0;
      warn('stream to peer broke', this.#peer, { code, details, address: this.address });
      this.#redialLater(this.#flaps);
      this.#flaps += 1;
      handlers.onBroken(this.#peer);
    } else if (state.kind === 'dialling') {
      const isTimedOut = this.#isTimedOut(state);
      state.cancel();
      state.stream.close();
      const reason = explainPeerError(details, this.address) ?? details;
      // With --tls-mode optional, a peer that fails the TLS dial is tried once in plaintext.
      if (tls?.optional === true && state.plaintextReason === undefined && isListening(details)) {
        this.#state = this.#dial(reason);
        return;
      }
      warn('cannot reach peer', this.#peer, { code, details: reason, address: this.address });
      this.#failures += 1;
      // Skip the backoff after a TCP connect timeout: the timeout has already delayed the retry.
      this.#redialLater(isTimedOut ? 0 : this.#failures);
      if (!wasReported) handlers.onUnreachable(this.#peer, 'failed');
    }
  }

  /** Schedules a redial: immediately if `failures` is 0, else with capped, jittered backoff. */
  #redialLater(failures: number): void {
    const { clock, limits, random } = this.#context;
    const backoffMs = Math.min(
      limits.maxRedialDelayMs,
      limits.minRedialDelayMs * 2 ** Math.min(failures - 1, 20),
    );
    const delayMs = failures === 0 ? 0 : backoffMs * (0.5 + 0.5 * random.next());
    const redial = (): void => {
      if (this.#state === waiting) this.#state = this.#dial();
    };
    const waiting: LinkState = {
      kind: 'waiting',
      cancel: delayMs === 0 ? () => {} : clock.after(delayMs, redial),
    };
    this.#state = waiting;
    if (delayMs === 0) queueMicrotask(redial);
  }
}

/** True if the failure shows that a server is listening at the address. */
const isListening = (details: string): boolean =>
  details !== NO_RESPONSE && !details.includes('ECONNREFUSED');

/** Rejects a stream that connects the wrong nodes, so that the node's admit() need not check. */
export function checkTarget(
  hello: Hello,
  dialled: NodeId | undefined,
  self: NodeId,
): Rejection | undefined {
  if (dialled !== undefined && hello.nodeId !== dialled) {
    return {
      reason: 'wrongTarget',
      message: `The address of ${dialled} reaches ${hello.nodeId}: correct the address of ${dialled}.`,
    };
  }
  if (hello.target !== self) {
    return {
      reason: 'wrongTarget',
      message: `This is ${self}, not ${hello.target}: correct the address of ${hello.target}.`,
    };
  }
  return undefined;
}
