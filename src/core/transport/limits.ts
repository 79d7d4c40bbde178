// Limits of the peer transport and their defaults. Reaching a limit is never silent: send() returns
// false or a stream ends.

export interface PeerTransportLimits {
  /** Maximum unflushed messages per peer; send() returns false beyond it. Default 4096. */
  readonly maxQueuedMessages: number;
  /**
   * Maximum unflushed bytes per peer. Default 64 MiB; the Raft core keeps at most 8 MiB of entries
   * in flight per peer.
   */
  readonly maxQueuedBytes: number;
  /**
   * Maximum size of a gRPC message. Larger batches are split between frames; a single frame must
   * fit. Default 4 MiB.
   */
  readonly maxMessageBytes: number;
  /**
   * Queued batches are coalesced up to this size, to reduce per-message overhead on a busy stream.
   * Default 256 KiB.
   */
  readonly maxBatchBytes: number;
  /**
   * Maximum size of a stream's first message (the hello), whose sender is still unknown. Default 16
   * KiB.
   */
  readonly maxHelloBytes: number;
  /** An inbound connection without an accepted hello is closed after this long. Default 5 s. */
  readonly helloTimeoutMs: number;
  /** Maximum inbound connections without an accepted hello; the oldest is evicted. Default 32. */
  readonly maxPendingHellos: number;
  /** A dial that gets no response is retried after this long. Default 1 s. */
  readonly dialTimeoutMs: number;
  /**
   * Reconnect backoff: the first retry is immediate, then the jittered delay doubles from the
   * minimum to the maximum. No delay follows a TCP connect timeout, which is itself a delay.
   * Default 50 ms and 1 s.
   */
  readonly minRedialDelayMs: number;
  readonly maxRedialDelayMs: number;
  /**
   * HTTP/2 keepalive interval and timeout. Detects dead hosts, and links stuck in TCP
   * retransmission backoff after a partition heals. Default 2 s each.
   */
  readonly pingIntervalMs: number;
  readonly pingTimeoutMs: number;
  /**
   * If a node has been sending to a peer for this long without receiving anything, it pings the
   * peer at once. It must exceed the slower heartbeat interval of an idle (quiescent) cluster.
   * Default 600 ms.
   */
  readonly silenceMs: number;
  /**
   * Keepalive interval and timeout for bulk streams (link-streams.ts) and inbound streams. They are
   * long because a ping can queue behind bulk data. A dead peer is still detected quickly, because
   * a link closes when its urgent stream does. Default 30 s each.
   */
  readonly bulkPingIntervalMs: number;
  readonly bulkPingTimeoutMs: number;
  /**
   * HTTP/2 receive window per inbound connection. Window divided by round-trip time caps a link's
   * throughput: 71 MiB/s at 224 ms. Default 16 MiB; the Raft core keeps at most 8 MiB of entries in
   * flight per peer.
   */
  readonly receiveWindowBytes: number;
  /** How long stop() waits for queued frames to be sent. Default 200 ms. */
  readonly stopFlushMs: number;
}

const MIB = 1 << 20;

export const defaultPeerTransportLimits: PeerTransportLimits = {
  maxQueuedMessages: 4096,
  maxQueuedBytes: 64 * MIB,
  maxMessageBytes: 4 * MIB,
  maxBatchBytes: 256 * 1024,
  maxHelloBytes: 16 * 1024,
  helloTimeoutMs: 5000,
  maxPendingHellos: 32,
  dialTimeoutMs: 1000,
  minRedialDelayMs: 50,
  maxRedialDelayMs: 1000,
  pingIntervalMs: 2000,
  pingTimeoutMs: 2000,
  silenceMs: 600,
  bulkPingIntervalMs: 30_000,
  bulkPingTimeoutMs: 30_000,
  receiveWindowBytes: 16 * MIB,
  stopFlushMs: 200,
};
