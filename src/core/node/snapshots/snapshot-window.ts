// The sliding window of a snapshot transfer: requests a few chunks at a time and delivers them in
// order. After a timeout or a reconnect, only the first missing chunk is requested again. Responses
// arrive in request order, so once that chunk arrives, all earlier unanswered requests are known to
// be lost.
import { crc32 } from 'node:zlib';
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { SnapshotChunk } from '../../ports/peer-protocol.ts';
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'clock'>;

interface ChunkRequester {
  /** Returns the id of the request. Ids increase. */
  request(source: NodeId, snapshotId: string, chunk: number): number;
}

interface Slot {
  /** The id of the latest request for this chunk. */
  id: number;
  sentMs: number;
  corruptions: number;
  arrived: SnapshotChunk | undefined;
}

export type ChunkStatus =
  | 'accepted'
  /** The response is no longer needed. */
  | 'stale'
  /** The checksum is wrong, and the chunk was requested again. */
  | 'corrupt'
  /** The chunk was corrupt too many times. */
  | 'retriesExhausted'
  /** The source no longer has the snapshot. */
  | 'gone';

/** Chunks in flight: 4 MiB per round trip. */
const WINDOW = 16;
/**
 * The initial and maximum retransmission timeout. It doubles each time, because the link may merely
 * be slow, in which case a resend makes it carry the chunk twice.
 */
const TIMEOUT_MS = 500;
const MAX_TIMEOUT_MS = 4000;
const MAX_CORRUPTIONS = 5;

export class ChunkWindow {
  readonly #node: Context;
  readonly #pull: ChunkRequester;
  readonly #source: NodeId;
  readonly #slots = new Map<number, Slot>();
  /** The source's id for this snapshot; '' until chunk 0 arrives. */
  #snapshotId = '';
  /** The id of the first request. Responses with lower ids belong to an earlier pull. */
  #firstId: number | undefined;
  /** The next chunk to deliver. */
  #next = 0;
  #last = Number.POSITIVE_INFINITY;
  /**
   * When a chunk last arrived. The retransmission timeout counts from this time, because later
   * chunks were queued behind that chunk.
   */
  #receivedMs = Number.NEGATIVE_INFINITY;
  #timeoutMs = TIMEOUT_MS;

  constructor(node: Context, pull: ChunkRequester, source: NodeId) {
    this.#node = node;
    this.#pull = pull;
    this.#source = source;
  }

  begin(): void {
    this.#addSlot(0);
  }

  receive(chunk: SnapshotChunk): ChunkStatus {
    const slot = this.#slots.get(chunk.chunk);
    if (slot === undefined || slot.arrived !== undefined) return 'stale';
    // Accept a response to any request of this pull, so that resending does not delay a slow source
    // further.
    if (this.#firstId === undefined || chunk.id < this.#firstId) return 'stale';
    if (chunk.snapshotId === '') return 'gone';
    if (this.#snapshotId !== '' && chunk.snapshotId !== this.#snapshotId) return 'stale';
    if (crc32(chunk.data) !== chunk.crc) {
      if (++slot.corruptions >= MAX_CORRUPTIONS) return 'retriesExhausted';
      this.#send(chunk.chunk, slot);
      return 'corrupt';
    }
    this.#snapshotId = chunk.snapshotId;
    this.#receivedMs = this.#node.clock.now();
    slot.arrived = chunk;
    if (chunk.last) this.#endAt(chunk.chunk);
    this.#resendLost(chunk.id);
    return 'accepted';
  }

  /** Returns the next chunk in order if it has arrived. Each is returned once. */
  next(): SnapshotChunk | undefined {
    const slot = this.#slots.get(this.#next);
    if (slot?.arrived === undefined) return undefined;
    this.#slots.delete(this.#next);
    this.#next++;
    return slot.arrived;
  }

  /** Requests further chunks until the window is full. */
  advance(): void {
    for (let chunk = this.#next; chunk < this.#next + WINDOW && chunk <= this.#last; chunk++) {
      if (!this.#slots.has(chunk)) this.#addSlot(chunk);
    }
  }

  /** Returns true if a request was resent. */
  tick(nowMs: number): boolean {
    const missing = this.#firstMissing();
    if (missing === undefined) return false;
    const idleSinceMs = Math.max(missing.slot.sentMs, this.#receivedMs);
    if (nowMs < idleSinceMs + this.#timeoutMs) return false;
    this.#send(missing.chunk, missing.slot);
    this.#timeoutMs = Math.min(2 * this.#timeoutMs, MAX_TIMEOUT_MS);
    return true;
  }

  /**
   * Called after a reconnect, which loses everything in flight. Returns true if a request was
   * resent.
   */
  onReconnected(): boolean {
    this.#timeoutMs = TIMEOUT_MS;
    const missing = this.#firstMissing();
    if (missing !== undefined) this.#send(missing.chunk, missing.slot);
    return missing !== undefined;
  }

  #firstMissing(): { readonly chunk: number; readonly slot: Slot } | undefined {
    for (const [chunk, slot] of this.#slots) {
      if (slot.arrived === undefined) return { chunk, slot };
    }
    return undefined;
  }

  #resendLost(responseId: number): void {
    for (const [chunk, slot] of this.#slots) {
      if (slot.arrived !== undefined || slot.id >= responseId) continue;
      this.#timeoutMs = TIMEOUT_MS;
      this.#send(chunk, slot);
    }
  }

  /** Drops the requests for chunks after the last one. */
  #endAt(last: number): void {
    this.#last = last;
    for (const chunk of this.#slots.keys()) if (chunk > last) this.#slots.delete(chunk);
  }

  #addSlot(chunk: number): void {
    const slot: Slot = { id: 0, sentMs: 0, corruptions: 0, arrived: undefined };
    this.#slots.set(chunk, slot);
    this.#send(chunk, slot);
  }

  #send(chunk: number, slot: Slot): void {
    const id = this.#pull.request(this.#source, this.#snapshotId, chunk);
    this.#firstId ??= id;
    slot.id = id;
    slot.sentMs = this.#node.clock.now();
  }
}
