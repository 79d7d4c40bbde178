// Streams a backup of the replicated state from a point-in-time view of the state store, with
// backpressure. The backup contains every write acknowledged before the request, and is verified
// against the state hash.
import { messageOf } from '../../../shared/lib/errors.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { revision } from '../../../shared/lib/ids.ts';
import { RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import { stateHasher } from '../../registry/index.ts';
import { BackupEncoder } from '../../ports/backup-stream.ts';
import type { StateSnapshot } from '../../ports/ports.ts';
import type { BackupOptions, CallOptions, RetentionLimits } from '../../ports/registry-node.ts';
import { type StreamHeader } from '../../ports/snapshot-stream.ts';
import { findCorruption, UNREADABLE } from '../state/state-scrub.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Applier } from '../state/applier.ts';
import type { Reads } from '../requests/reads.ts';
import type { Peers } from '../peers/peers.ts';
import type { StateFlusher } from '../state/state-flusher.ts';

interface Context
  extends Pick<Environment, 'clock' | 'stateStore' | 'self' | 'options' | 'log' | 'fatal'> {
  readonly peers: Peers;
  readonly reads: Reads;
  readonly applier: Applier;
  readonly flusher: StateFlusher;
}
/** A backup whose client stops reading is aborted after the same idle timeout as a snapshot. */
type Limits = Pick<RetentionLimits, 'chunkBytes' | 'idleSnapshotMs'>;

/** How long to wait for the applied entries to reach the state store. */
const FLUSH_TIMEOUT_MS = 10_000;
const POLL_INTERVAL_MS = 20;
/** How long a backup waits for the others, and how often it tells its client so. */
const TURN_TIMEOUT_MS = 300_000;
const NOTICE_INTERVAL_MS = 5000;
const WAITING = new Uint8Array(0);

export class Backups {
  readonly #node: Context;
  readonly #limits: Limits;
  /** Identifies the backup in progress. */
  #current: object | undefined;

  constructor(node: Context, limits: Limits) {
    this.#node = node;
    this.#limits = limits;
  }

  /**
   * Yields the bytes of a backup, after empty parts while another backup is in progress. Throws
   * `noQuorum` or `behind`, or `resourceExhausted` if that wait or a pause of the client is too long.
   */
  async *save(options: BackupOptions): AsyncGenerator<Uint8Array, void, undefined> {
    const { clock } = this.#node;
    const sinceMs = clock.now();
    for (let noticeMs = sinceMs; this.#current !== undefined; await this.#pause()) {
      if (clock.now() - sinceMs >= TURN_TIMEOUT_MS || options.signal?.aborted === true) {
        const problem = `wait for another backup of this node, limit ${TURN_TIMEOUT_MS} ms: retry, or use another node`;
        throw new RegistryError('resourceExhausted', problem);
      }
      if (clock.now() < noticeMs) continue;
      noticeMs = clock.now() + NOTICE_INTERVAL_MS;
      yield WAITING;
    }
    const token = {};
    this.#current = token;
    const release = (): void => {
      if (this.#current === token) this.#current = undefined;
    };
    try {
      await this.#awaitCaughtUp(options);
      await this.#awaitFlushed(options);
      yield* this.#blocks(release);
    } finally {
      release();
    }
  }

  /** Waits until this node has applied all previously acknowledged writes, unless `stale`. */
  async #awaitCaughtUp(call: BackupOptions): Promise<void> {
    const read = { minRevision: revision(0), maxStalenessMs: 0, ...call };
    await this.#node.reads.read({ consistency: 'linearizable', ...read });
  }

  async #awaitFlushed({ signal }: CallOptions): Promise<void> {
    const { clock, applier, flusher } = this.#node;
    const wanted = applier.index;
    const untilMs = clock.now() + FLUSH_TIMEOUT_MS;
    while (flusher.flushedIndex < wanted) {
      if (clock.now() >= untilMs || signal?.aborted === true) {
        throw new RegistryError('behind', 'the state on disk is lagging: retry');
      }
      flusher.flushSoon();
      await this.#pause();
    }
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.#node.clock.after(POLL_INTERVAL_MS, resolve));
  }

  async *#blocks(release: () => void): AsyncGenerator<Uint8Array, void, undefined> {
    const { clock, self, options, peers, log } = this.#node;
    const { clusterId, softwareVersion } = options;
    const view = await this.#openView();
    const idle = new IdleGuard(this.#node, view, this.#limits.idleSnapshotMs, release);
    const encoder = new BackupEncoder();
    const hasher = stateHasher();
    let total = 0;
    try {
      const savedAtMs = clock.unixNow();
      log.info({ event: 'backup_begun', index: view.header.index });
      yield* idle.emit(encoder.fileInfo({ savedAtMs, nodeId: self.nodeId, softwareVersion }));
      const cluster = { clusterId, clusterUuid: peers.clusterUuid };
      let header: StreamHeader | undefined = { ...cluster, ...view.header };
      for (let after = ''; ;) {
        const { records, done } = await this.#read(view, after);
        total += records.length;
        for (const record of records) hasher.add(record);
        if (done) this.#verify(findCorruption(view.header, hasher, total));
        after = records.at(-1)?.key ?? after;
        const chunk = encoder.content({ header, records, total: done ? total : undefined });
        header = undefined;
        yield* idle.emit(chunk);
        if (done) break;
      }
      log.info({ event: 'backup_taken', index: view.header.index, records: total });
    } finally {
      await idle.close();
    }
  }

  /** Stops the node if the state is corrupt, so that the last chunk of the backup is never sent. */
  #verify(corruption: string | undefined): void {
    if (corruption === undefined) return;
    this.#node.fatal(EXIT.diskError, corruption);
    throw new RegistryError('shuttingDown', corruption);
  }

  async #openView(): Promise<StateSnapshot> {
    try {
      return await this.#node.stateStore.snapshot();
    } catch (error) {
      const reason = messageOf(error);
      throw new RegistryError('resourceExhausted', reason);
    }
  }

  async #read(view: StateSnapshot, after: string) {
    try {
      return await view.read(after, this.#limits.chunkBytes);
    } catch (error) {
      if (view.ended) {
        throw new RegistryError('behind', 'this node installed a snapshot meanwhile: retry');
      }
      this.#node.fatal(EXIT.diskError, UNREADABLE, error);
      throw new RegistryError('shuttingDown', UNREADABLE);
    }
  }
}

/**
 * Closes an idle backup's point-in-time view of the state store, because an open view blocks the
 * state store's cleanup.
 */
class IdleGuard {
  readonly #node: Pick<Environment, 'clock'>;
  readonly #view: StateSnapshot;
  readonly #idleMs: number;
  readonly #release: () => void;
  #closed: Promise<void> | undefined;

  constructor(
    node: Pick<Environment, 'clock'>,
    view: StateSnapshot,
    idleMs: number,
    release: () => void,
  ) {
    this.#node = node;
    this.#view = view;
    this.#idleMs = idleMs;
    this.#release = release;
  }

  *emit(part: Uint8Array): Generator<Uint8Array, void, undefined> {
    const cancel = this.#node.clock.after(this.#idleMs, () => void this.close());
    try {
      yield part;
    } finally {
      cancel();
    }
    if (this.#closed === undefined) return;
    throw new RegistryError(
      'resourceExhausted',
      `idle time of a backup stream, limit ${this.#idleMs} ms`,
    );
  }

  /** Closes the view and allows the next backup. */
  close(): Promise<void> {
    this.#release();
    this.#closed ??= this.#view.close();
    return this.#closed;
  }
}
