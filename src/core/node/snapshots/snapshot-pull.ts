// Pulls one snapshot at a time from a peer, staging it on disk and in memory concurrently. Chunks
// are pipelined, verified, and requested again if corrupt or lost. The staged data is not used
// until the Raft core accepts it (Ready.install).
import { assert, InvariantError } from '../../../shared/lib/assert.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import type { NodeId } from '../../../shared/lib/ids.ts';
import { messageOf, SnapshotMismatch } from '../../../shared/lib/errors.ts';
import type { SnapshotInstall } from '../../raft/index.ts';
import {
  createRegistryLoader,
  type LoadedRegistry,
  type RegistryLoader,
} from '../../registry/index.ts';
import type { SnapshotChunk } from '../../ports/peer-protocol.ts';
import type { SnapshotHeader, SnapshotStage } from '../../ports/ports.ts';
import { LogHolds, STALLED_MS, switchTimeoutMs } from './snapshot-failover.ts';
import { ChunkWindow } from './snapshot-window.ts';
import {
  type ChunkContent,
  decodeChunk,
  SnapshotFormatError,
  type StreamHeader,
} from '../../ports/snapshot-stream.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Applier } from '../state/applier.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context
  extends Pick<Environment, 'clock' | 'stateStore' | 'options' | 'firstId' | 'log'> {
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
  readonly applier: Applier;
  readonly core: RaftHandle;
}

/** A snapshot that is complete and durable on this node. */
export interface PulledSnapshot {
  readonly header: SnapshotHeader;
  readonly loaded: LoadedRegistry;
  readonly stage: SnapshotStage;
}

interface Pull {
  readonly source: NodeId;
  readonly window: ChunkWindow;
  readonly loader: RegistryLoader;
  readonly beganMs: number;
  header: StreamHeader | undefined;
  stage: SnapshotStage | undefined;
  /** The disk write of the previous chunk, which overlaps with loading the next into memory. */
  staged: Promise<void>;
  pulled: PulledSnapshot | undefined;
  /** `offering`: ready to be offered to the Raft core. `accepted`: the core has accepted it. */
  phase: 'pulling' | 'offering' | 'offered' | 'accepted';
  records: number;
  bytes: number;
  /** When a chunk was last staged. */
  progressMs: number;
  /** Whether received chunks are being staged. */
  isStaging: boolean;
  /** The source timed out or was disconnected, and the request was resent. */
  wasStalled: boolean;
  /** The source's address refuses connections. */
  isSourceDown: boolean;
}

/** The backoff after a failure, which lets the cause clear and avoids flooding the source. */
const BACKOFF_MS = 500;
/** A snapshot that the core has not requested for this long is no longer needed. */
const NEEDED_MS = 5000;
/** Records loaded at a time, which blocks the event loop for a few milliseconds at most. */
const SLICE_RECORDS = 256;

export class SnapshotPull implements Component {
  readonly needsRaft = true;
  readonly #node: Context;
  #pull: Pull | undefined;
  /** Pending work on the previous pull's staging area. The next pull starts staging after it. */
  #stageWork: Promise<void> = Promise.resolve();
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #neededMs = Number.NEGATIVE_INFINITY;
  #failure: string | undefined;
  /** Whether an unresponsive source was abandoned since the last snapshot was installed. */
  #hasSwitched = false;
  readonly #logHolds: LogHolds;
  #nextId: number;
  #stopped = false;

  constructor(node: Context) {
    this.#node = node;
    this.#nextId = node.firstId;
    this.#logHolds = new LogHolds(node);
  }

  /** Called repeatedly while the core needs a snapshot. Starts a pull if none is in progress. */
  onNeeded(from: NodeId): void {
    const now = this.#node.clock.now();
    const pull = this.#pull;
    this.#neededMs = now;
    if (this.#stopped || now < this.#notBeforeMs) return;
    if (pull !== undefined) {
      const timeoutMs = switchTimeoutMs(pull.progressMs - pull.beganMs, this.#hasSwitched);
      const isUnresponsive = pull.isSourceDown || now >= pull.progressMs + timeoutMs;
      const isStuck = pull.phase === 'pulling' && isUnresponsive && !pull.isStaging;
      if (pull.source === from || !isStuck) return;
      this.#hasSwitched ||= !pull.isSourceDown && pull.bytes > 0;
      this.#abort(pull, `${pull.source} is not responding`);
    }
    this.#begin(from, now);
  }

  onChunk(from: NodeId, chunk: SnapshotChunk): void {
    const pull = this.#pull;
    if (pull === undefined || from !== pull.source || pull.phase !== 'pulling') return;
    switch (pull.window.receive(chunk)) {
      case 'stale':
        return;
      case 'corrupt':
        this.#node.log.warn({ event: 'snapshot_chunk_damaged', peer: from, chunk: chunk.chunk });
        return;
      case 'gone':
        return this.#fail(pull, `${from} cannot provide the snapshot`);
      case 'retriesExhausted':
        return this.#fail(
          pull,
          `chunk ${chunk.chunk} of the snapshot of ${from} is still corrupt after retries`,
        );
      case 'accepted':
        this.#logResumed(pull, chunk);
        if (!pull.isStaging) this.#stageWork = this.#stageReceived(pull);
    }
  }

  /** Requests a chunk of this snapshot ('' for the newest). Returns the increasing request id. */
  request(source: NodeId, snapshotId: string, chunk: number): number {
    const id = this.#nextId++;
    this.#node.outbox.add(source, { kind: 'snapshotRequest', id, snapshotId, chunk });
    return id;
  }

  /** A pull needs ticks in order to resend unanswered requests. */
  get busy(): boolean {
    return this.#pull !== undefined;
  }

  tick(nowMs: number): void {
    const pull = this.#pull;
    if (pull?.header !== undefined) this.#logHolds.renew(pull.source, pull.header.index, nowMs);
    if (pull === undefined || pull.phase !== 'pulling' || pull.isStaging) return;
    if (nowMs >= pull.progressMs + STALLED_MS) {
      this.#fail(pull, `${pull.source} is not responding`);
    } else if (pull.window.tick(nowMs)) {
      pull.wasStalled = true;
    }
  }

  /** Called when a new stream to or from the peer opens. */
  onReconnected(peer: NodeId): void {
    const pull = this.#pull;
    if (pull?.source !== peer || pull.phase !== 'pulling') return;
    pull.isSourceDown = false;
    if (pull.window.onReconnected()) pull.wasStalled = true;
  }

  /**
   * Called when the peer refuses connections. The pull continues, because the peer may be back
   * before the Raft core names another source.
   */
  onConnectionRefused(peer: NodeId): void {
    if (this.#pull?.source === peer) this.#pull.isSourceDown = true;
  }

  /** Returns a newly completed snapshot once, to be offered to the core. */
  offer(): SnapshotHeader | undefined {
    const pull = this.#pull;
    if (pull?.phase !== 'offering') return undefined;
    pull.phase = 'offered';
    return pull.header;
  }

  /**
   * Called when the core accepts the offered snapshot as this node's state. The snapshot is
   * installed once the log on disk records it.
   */
  onAccepted({ index, term }: SnapshotInstall): void {
    const pull = this.#pull;
    assert(pull?.phase === 'offered', 'only an offered snapshot is accepted');
    const { header } = pull;
    assert(header?.index === index && header.term === term, 'the offered snapshot is accepted');
    pull.phase = 'accepted';
  }

  /** Discards a snapshot that was offered in this loop iteration and not accepted. */
  iterationEnded(): void {
    const pull = this.#pull;
    if (pull?.phase !== 'offered') return;
    this.#notBeforeMs = this.#node.clock.now() + BACKOFF_MS;
    this.#abort(pull, 'the log has advanced past the snapshot');
  }

  /** The snapshot that the core accepted. */
  get installing(): PulledSnapshot | undefined {
    return this.#pull?.phase === 'accepted' ? this.#pull.pulled : undefined;
  }

  /** Called once the snapshot is installed. */
  onInstalled(): void {
    const pull = this.#pull;
    assert(pull?.phase === 'accepted', 'only an accepted snapshot is installed');
    this.#pull = undefined;
    this.#failure = undefined;
    this.#hasSwitched = false;
    this.#node.log.info({
      event: 'snapshot_installed',
      peer: pull.source,
      index: pull.header?.index,
      records: pull.records,
      bytes: pull.bytes,
      took_ms: Math.round(this.#node.clock.now() - pull.beganMs),
    });
  }

  /** Describes the transfer in progress, or why the last one failed. */
  get problem(): string | undefined {
    const pull = this.#pull;
    if (pull === undefined) {
      const needed = this.#node.clock.now() < this.#neededMs + NEEDED_MS;
      return needed ? this.#failure : undefined;
    }
    if (pull.phase !== 'pulling') return 'a snapshot is being installed';
    const mebibytes = (pull.bytes / (1 << 20)).toFixed(1);
    return `receiving a snapshot from ${pull.source}: ${mebibytes} MiB so far`;
  }

  /** Resolves when work on the staging area has ended and the store can be closed. */
  stop(): Promise<void> {
    this.#stopped = true;
    if (this.#pull !== undefined && this.#pull.phase !== 'accepted') this.#pull = undefined;
    return this.#stageWork;
  }

  /** Logs a resumption after a broken link, lost message or slow source. No progress is lost. */
  #logResumed(pull: Pull, { chunk }: SnapshotChunk): void {
    if (pull.wasStalled && chunk > 0) {
      this.#node.log.info({ event: 'snapshot_pull_resumed', peer: pull.source, chunk });
    }
    pull.wasStalled = false;
  }

  #begin(source: NodeId, now: number): void {
    const window = new ChunkWindow(this.#node, this, source);
    this.#pull = {
      source,
      window,
      loader: createRegistryLoader(),
      beganMs: now,
      header: undefined,
      stage: undefined,
      staged: Promise.resolve(),
      pulled: undefined,
      phase: 'pulling',
      records: 0,
      bytes: 0,
      progressMs: now,
      isStaging: false,
      wasStalled: false,
      isSourceDown: false,
    };
    this.#node.log.info({ event: 'snapshot_pull_begun', peer: source });
    window.begin();
  }

  /** Stages the received chunks in order, until one is missing. */
  async #stageReceived(pull: Pull): Promise<void> {
    const before = this.#stageWork;
    pull.isStaging = true;
    await before;
    try {
      for (
        let next = pull.window.next();
        next !== undefined;
        next = pull.window.next() ?? (await nextStaged(pull))
      ) {
        if (this.#pull !== pull) return;
        await this.#stageChunk(pull, next);
      }
    } catch (error) {
      if (this.#pull === pull) this.#fail(pull, failureReason(error), error);
    } finally {
      await pull.staged.catch(() => undefined);
      pull.isStaging = false;
      if (this.#pull !== pull) await this.#discard(pull);
    }
  }

  async #stageChunk(pull: Pull, chunk: SnapshotChunk): Promise<void> {
    const content = decodeChunk(chunk.data, { first: chunk.chunk === 0, last: chunk.last });
    if (content.header !== undefined) {
      this.#checkCluster(content.header);
      pull.header = content.header;
      // This node has already applied that index. Skip the transfer and offer only the header, so
      // that the core reports this node's progress.
      if (content.header.index <= this.#node.applier.index) return this.#offer(pull);
      pull.stage = await this.#node.stateStore.stage(content.header);
      if (this.#pull !== pull) return;
    }
    assert(pull.stage !== undefined, 'chunk 0 comes first');
    for (let from = 0; from < content.records.length; from += SLICE_RECORDS) {
      if (from > 0) await this.#yield();
      if (this.#pull !== pull) return;
      pull.loader.add(content.records.slice(from, from + SLICE_RECORDS));
    }
    await pull.staged;
    if (this.#pull !== pull) return;
    pull.staged = pull.stage.add(content.records);
    // The error surfaces at the next await.
    pull.staged.catch(() => undefined);
    pull.records += content.records.length;
    pull.bytes += chunk.data.length;
    pull.progressMs = this.#node.clock.now();
    if (chunk.last) await this.#complete(pull, pull.stage, content);
    else pull.window.advance();
  }

  /** Yields to the event loop. */
  #yield(): Promise<void> {
    return new Promise((resolve) => {
      this.#node.clock.defer(resolve);
    });
  }

  #checkCluster({ clusterId, clusterUuid }: StreamHeader): void {
    const { options, peers } = this.#node;
    // A node that does not know its cluster's UUID yet accepts any snapshot with its cluster id.
    const same = peers.clusterUuid === '' || peers.clusterUuid === clusterUuid;
    if (clusterId === options.clusterId && same) return;
    throw new SnapshotFormatError('the snapshot belongs to another cluster');
  }

  async #complete(pull: Pull, stage: SnapshotStage, { total }: ChunkContent): Promise<void> {
    if (total !== pull.records) {
      throw new SnapshotFormatError(`${pull.records} records arrived, ${total} were sent`);
    }
    assert(pull.header !== undefined, 'chunk 0 came first');
    const loaded = pull.loader.finish(pull.header.meta);
    if (loaded === undefined) {
      throw new SnapshotMismatch('the records of the snapshot do not match its hash');
    }
    await pull.staged;
    if (this.#pull !== pull) return;
    await stage.seal();
    if (this.#pull !== pull) return;
    pull.pulled = { header: pull.header, loaded, stage };
    this.#offer(pull);
  }

  #offer(pull: Pull): void {
    pull.phase = 'offering';
    this.#node.core.wake();
  }

  #fail(pull: Pull, reason: string, error?: unknown): void {
    this.#failure = `a snapshot could not be fetched: ${reason}; retrying`;
    this.#notBeforeMs = this.#node.clock.now() + BACKOFF_MS;
    this.#abort(pull, reason, error);
  }

  #abort(pull: Pull, reason: string, error?: unknown): void {
    this.#pull = undefined;
    this.#node.log.warn({
      event: 'snapshot_pull_ended',
      peer: pull.source,
      bytes: pull.bytes,
      reason,
      err: error,
    });
    if (!pull.isStaging) this.#stageWork = this.#stageWork.then(() => this.#discard(pull));
  }

  async #discard({ stage, phase }: Pull): Promise<void> {
    if (stage === undefined || phase === 'accepted') return;
    try {
      await stage.discard();
    } catch (error) {
      // The next pull or the next startup deletes the staged data anyway.
      this.#node.log.warn({ event: 'snapshot_not_discarded', err: error });
    }
  }
}

/** Returns a chunk that arrived while the previous one was being written to disk. */
async function nextStaged(pull: Pull): Promise<SnapshotChunk | undefined> {
  await pull.staged;
  return pull.window.next();
}

function failureReason(error: unknown): string {
  // Bad data from a peer is not a bug in this node, even if an invariant detects it.
  const known =
    error instanceof SnapshotFormatError ||
    error instanceof UnknownFormatError ||
    error instanceof SnapshotMismatch ||
    error instanceof InvariantError;
  if (known) return error.message;
  return `staging failed: ${messageOf(error)}`;
}
