// Serves snapshots to peers (Raft paper, section 7, but pulled instead of pushed). Each is read
// from a point-in-time view of the state store, one chunk per request, so the peer sets the pace
// and nothing is read ahead. Records are hashed as they are read, and the last chunk of a corrupt
// state is never sent.
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import type { LogIndex, NodeId } from '../../../shared/lib/ids.ts';
import { type StateHasher, stateHasher, type StoredRecord } from '../../registry/index.ts';
import type { StateSnapshot } from '../../ports/ports.ts';
import type { SnapshotChunk, SnapshotRequest } from '../../ports/peer-protocol.ts';
import { checksumOf, encodeChunk } from '../../ports/snapshot-stream.ts';
import type { RetentionLimits } from '../../ports/registry-node.ts';
import { findCorruption, UNREADABLE } from '../state/state-scrub.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Peers } from '../peers/peers.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context
  extends Pick<Environment, 'clock' | 'stateStore' | 'options' | 'firstId' | 'log' | 'fatal'> {
  readonly peers: Peers;
  readonly core: RaftHandle;
}
type Limits = Pick<RetentionLimits, 'chunkBytes' | 'idleSnapshotMs'>;

type Reply = (chunk: SnapshotChunk) => void;
interface QueuedRequest {
  readonly request: SnapshotRequest;
  readonly reply: Reply;
}

interface Transfer {
  readonly id: string;
  readonly view: StateSnapshot;
  /** For each chunk, the key after which it begins and the number of records before it. */
  readonly starts: { readonly after: string; readonly records: number }[];
  /**
   * The hash of the first `hashed` chunks. Each chunk is hashed once, however often it is
   * requested.
   */
  readonly hasher: StateHasher;
  hashed: number;
  readonly openedMs: number;
  usedMs: number;
  closed: boolean;
}

/** One peer's open transfer and queued requests. */
interface Client {
  transfer: Transfer | undefined;
  readonly queue: QueuedRequest[];
  working: boolean;
}

/**
 * A peer requests a few chunks ahead. Requests beyond this limit are dropped, and the peer resends
 * them.
 */
const MAX_QUEUED = 16;
/**
 * For this long after a transfer opens, a repeated request for the newest snapshot reuses it,
 * provided that the peer has not read past the first chunk.
 */
const REUSE_MS = 5000;

export class SnapshotSource implements Component {
  readonly needsRaft = true;
  readonly #node: Context;
  readonly #limits: Limits;
  readonly #clients = new Map<NodeId, Client>();
  /**
   * Starts at a random value in each process, so that a snapshot is never mistaken for one from
   * before a restart.
   */
  #nextId: number;
  #stopped = false;

  constructor(node: Context, limits: Limits) {
    this.#node = node;
    this.#limits = limits;
    this.#nextId = node.firstId;
  }

  serve(from: NodeId, request: SnapshotRequest, reply: Reply): void {
    if (this.#stopped) return;
    const client = this.#clients.getOrInsertComputed(from, () => ({
      transfer: undefined,
      queue: [],
      working: false,
    }));
    const queuedAt = client.queue.findIndex(
      ({ request: { chunk, snapshotId } }) =>
        chunk === request.chunk && snapshotId === request.snapshotId,
    );
    // A resent request replaces the queued one, so the work is done once and the response carries
    // the newest request id.
    if (queuedAt >= 0) client.queue[queuedAt] = { request, reply };
    else if (client.queue.length >= MAX_QUEUED) return;
    else client.queue.push({ request, reply });
    if (!client.working) void this.#work(from, client);
  }

  /**
   * Returns the peer and snapshot index of each open transfer. The peer will next need the log
   * entries after that index.
   */
  activeTransfers(): readonly { readonly peer: NodeId; readonly index: LogIndex }[] {
    return [...this.#clients].flatMap(([peer, { transfer }]) =>
      transfer === undefined || transfer.view.ended
        ? []
        : [{ peer, index: transfer.view.header.index }],
    );
  }

  /** Closes idle transfers. */
  tick(nowMs: number): void {
    for (const [peer, client] of this.#clients) {
      if (client.working) continue;
      const { transfer } = client;
      if (transfer !== undefined && nowMs < transfer.usedMs + this.#limits.idleSnapshotMs) continue;
      this.#clients.delete(peer);
      if (transfer !== undefined) this.#close(peer, transfer, 'idle');
    }
  }

  stop(): void {
    this.#stopped = true;
    for (const [peer, { transfer }] of this.#clients) {
      if (transfer !== undefined) this.#close(peer, transfer, 'stopped');
    }
    this.#clients.clear();
  }

  /**
   * Serves requests sequentially, because a chunk's start is known only after the previous one is
   * read.
   */
  async #work(peer: NodeId, client: Client): Promise<void> {
    client.working = true;
    for (let next = client.queue.shift(); next !== undefined; next = client.queue.shift()) {
      const { request, reply } = next;
      let chunk: SnapshotChunk | undefined;
      try {
        const transfer = await this.#transferFor(peer, client, request);
        chunk = transfer === undefined ? goneChunk(request) : await this.#chunk(transfer, request);
      } catch (error) {
        // This node installed a snapshot, which ended the view. That is not corruption, but the
        // transfer cannot continue.
        if (client.transfer?.view.ended === true) chunk = goneChunk(request);
        else if (!this.#stopped) this.#node.fatal(EXIT.diskError, UNREADABLE, error);
      }
      if (chunk !== undefined && !this.#stopped) reply(chunk);
    }
    client.working = false;
  }

  /**
   * Returns undefined if the chunk does not exist, or not yet. Receivers request ahead without
   * knowing where the end is.
   */
  async #chunk(transfer: Transfer, request: SnapshotRequest): Promise<SnapshotChunk | undefined> {
    const start = transfer.starts[request.chunk];
    if (start === undefined) return undefined;
    transfer.usedMs = this.#node.clock.now();
    const { view, starts } = transfer;
    const { records, done } = await view.read(start.after, this.#limits.chunkBytes);
    if (transfer.closed) return undefined;
    const total = start.records + records.length;
    const last = records.at(-1);
    if (!done && last !== undefined && starts.length === request.chunk + 1) {
      starts.push({ after: last.key, records: total });
    }
    if (!this.#isIntact(transfer, request.chunk, records, done ? total : undefined)) {
      return undefined;
    }
    const { options, peers } = this.#node;
    const cluster = { clusterId: options.clusterId, clusterUuid: peers.clusterUuid };
    const header = { ...cluster, ...view.header };
    const data = encodeChunk({
      header: request.chunk === 0 ? header : undefined,
      records,
      total: done ? total : undefined,
    });
    const { id, chunk } = request;
    const crc = checksumOf(data);
    return { kind: 'snapshotChunk', id, snapshotId: transfer.id, chunk, crc, data, last: done };
  }

  /**
   * Returns false if this is the last chunk and the records do not match the state hash. `total` is
   * set only for the last chunk.
   */
  #isIntact(
    transfer: Transfer,
    chunk: number,
    records: readonly StoredRecord[],
    total: number | undefined,
  ): boolean {
    const { view, hasher } = transfer;
    if (chunk === transfer.hashed) {
      transfer.hashed += 1;
      for (const record of records) hasher.add(record);
    }
    const corruption = total === undefined ? undefined : findCorruption(view.header, hasher, total);
    if (corruption !== undefined && !this.#stopped) this.#node.fatal(EXIT.diskError, corruption);
    return corruption === undefined;
  }

  async #transferFor(
    peer: NodeId,
    client: Client,
    { snapshotId, chunk }: SnapshotRequest,
  ): Promise<Transfer | undefined> {
    if (client.transfer?.view.ended === true) {
      this.#close(peer, client.transfer, 'ended');
      client.transfer = undefined;
    }
    const { transfer } = client;
    if (snapshotId !== '') return transfer?.id === snapshotId ? transfer : undefined;
    if (chunk !== 0) return undefined;
    if (transfer !== undefined && this.#isReusable(transfer)) return transfer;
    if (transfer !== undefined) this.#close(peer, transfer, 'replaced');
    client.transfer = undefined;
    return this.#open(peer, client);
  }

  /**
   * Whether to reuse the transfer, because the request may be a resend from before the first
   * response arrived. If all of it was sent, or the log is compacted beyond the snapshot's index, the
   * peer may already have this snapshot and need a newer one.
   */
  #isReusable({ starts, hashed, openedMs, view }: Transfer): boolean {
    const { clock, core } = this.#node;
    const { index } = view.header;
    const isAtStart = hashed <= 1 && hashed < starts.length;
    return isAtStart && index >= core.compactedIndex && clock.now() < openedMs + REUSE_MS;
  }

  /** Returns undefined if too many snapshots are open or this node has no state to serve. */
  async #open(peer: NodeId, client: Client): Promise<Transfer | undefined> {
    let view: StateSnapshot;
    try {
      view = await this.#node.stateStore.snapshot();
    } catch (error) {
      this.#node.log.info({ event: 'snapshot_refused', peer, err: error });
      return undefined;
    }
    if (this.#stopped || view.header.index < this.#node.core.compactedIndex) {
      await view.close();
      return undefined;
    }
    const transfer: Transfer = {
      id: `${this.#nextId++}`,
      view,
      starts: [{ after: '', records: 0 }],
      hasher: stateHasher(),
      hashed: 0,
      openedMs: this.#node.clock.now(),
      usedMs: this.#node.clock.now(),
      closed: false,
    };
    client.transfer = transfer;
    this.#node.log.info({
      event: 'snapshot_opened',
      peer,
      snapshot: transfer.id,
      index: view.header.index,
    });
    return transfer;
  }

  #close(peer: NodeId, transfer: Transfer, reason: string): void {
    transfer.closed = true;
    const { id, starts } = transfer;
    this.#node.log.info({
      event: 'snapshot_closed',
      peer,
      snapshot: id,
      chunks: starts.length,
      reason,
    });
    transfer.view
      .close()
      .catch((error: unknown) => this.#node.fatal(EXIT.diskError, UNREADABLE, error));
  }
}

function goneChunk({ id, chunk }: SnapshotRequest): SnapshotChunk {
  const data = new Uint8Array();
  return {
    kind: 'snapshotChunk',
    id,
    snapshotId: '',
    chunk,
    crc: checksumOf(data),
    data,
    last: false,
  };
}
