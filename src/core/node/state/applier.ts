// Applies committed entries in order, a bounded number per loop iteration, and notifies the watch
// hub, the leases and the proposers.
import { assert } from '../../../shared/lib/assert.ts';
import { type LogIndex, type Term, term } from '../../../shared/lib/ids.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { type Configuration, type LogEntry, UNCOMPACTED } from '../../raft/index.ts';
import type { RevisionChanges, ApplyOutcome, Command, CommandBody } from '../../registry/index.ts';
import { EntryQueue } from './entry-queue.ts';
import { HASH_INTERVAL } from './hash-comparison.ts';
import {
  applyFailure,
  entryCommand,
  isConfiguration,
  entryLevel,
} from '../../ports/entry-content.ts';
import type { StoredState } from '../../ports/ports.ts';
import type { Environment } from '../runtime/environment.ts';
import type { GrantEvents } from '../runtime/grant-events.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

/** The state machine's position: the last applied entry and the configuration in effect at it. */
export interface AppliedPoint {
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration;
}

/** The position before the first entry. */
export const nothingApplied: AppliedPoint = UNCOMPACTED;

/**
 * The position of a state store. If it was written by a version that stored no configuration, log
 * replay supplies the configuration.
 */
export function appliedPointOf(
  state: Pick<StoredState, 'appliedIndex' | 'appliedTerm' | 'configuration'>,
): AppliedPoint {
  const { appliedIndex: index, appliedTerm, configuration } = state;
  if (index === 0) return nothingApplied;
  return {
    index,
    term: term(appliedTerm),
    configuration: configuration ?? nothingApplied.configuration,
  };
}

/** Receives the effects of applying, synchronously and in log order. */
interface ApplyListener {
  /** `unixTimeMs` is the command's timestamp. */
  publish(group: RevisionChanges, unixTimeMs: number): void;
  entryApplied(
    entry: LogEntry,
    body: CommandBody | undefined,
    applied: ApplyOutcome | undefined,
  ): void;
  /** Committed entries were read back from the log and can be applied. */
  entriesRead(): void;
}

interface Context
  extends Pick<
    Environment,
    'clock' | 'self' | 'registry' | 'logStore' | 'limits' | 'fatal' | 'crash' | 'slicer'
  > {
  readonly grantEvents: GrantEvents;
  readonly core: RaftHandle;
  readonly hashes: { reportOwn(index: LogIndex, hash: string): void };
  readonly loop: ApplyListener;
}

/** Maximum entries applied per iteration, so that a long replay does not block the node. */
export const SLICE_ENTRIES = 2048;
/**
 * Approximate time limit of a slice. A count limit alone is not enough: entries take many times
 * longer in a process that has just started, or if they are batches of a thousand instances.
 */
const SLICE_MS = 10;
/**
 * A slice may exceed `SLICE_MS`, up to this multiple of the time spent on other work since the last
 * slice. Otherwise a node that serves many clients would fall ever further behind.
 */
const WORK_RATIO = 2;
/**
 * Limit for a leader's slice plus its other work since the last iteration. A leader sends no Raft
 * heartbeats while applying, so a longer stall could cause an election.
 */
const MAX_STALL_MS = 200;
/** Cap on the time counted as other work, because a long process pause is not work. */
const MAX_OTHER_WORK_MS = 500;
/** The leader also parses and replicates each entry, so it needs about twice a follower's time. */
const LEADER_WORK_RATIO = 2;

export class Applier {
  readonly #node: Context;
  readonly #queue: EntryQueue;
  #index: LogIndex;
  #term: Term;
  #configuration: Configuration;
  #isSuspended = false;
  /** Builds indexes in steps, so that `apply` need not do it at once. The next entry waits for it. */
  #preparation: Steps<void> | undefined;
  /** The last entry whose preparation has started. */
  #preparedIndex: LogIndex | undefined;
  /** When the last slice ended, if it left a backlog. */
  #sliceEndedMs: number | undefined;

  /**
   * `start` is the position that the registry's content already reflects, so that `index` is
   * correct from construction on.
   */
  constructor(node: Context, start: AppliedPoint) {
    this.#node = node;
    this.#queue = new EntryQueue(node, start.index);
    this.#index = start.index;
    this.#term = start.term;
    this.#configuration = start.configuration;
  }

  get index(): LogIndex {
    return this.#index;
  }

  get point(): AppliedPoint {
    return { index: this.#index, term: this.#term, configuration: this.#configuration };
  }

  /** Committed entries that are still to be applied. */
  get waiting(): number {
    return this.#queue.size;
  }

  /**
   * Suspends applying until `moveTo`, because a snapshot is about to replace the registry's
   * content.
   */
  suspend(): void {
    this.#isSuspended = true;
    this.#queue.cancelRead();
  }

  /**
   * Moves to `point` after the registry was loaded from the state store or a snapshot. Queued
   * entries after that point are kept.
   */
  moveTo(point: AppliedPoint): void {
    assert(point.index >= this.#index, 'the state machine never goes back');
    this.#index = point.index;
    this.#term = point.term;
    this.#configuration = point.configuration;
    this.#queue.skipTo(point.index);
    this.#preparation = this.#node.registry.definitions.prepareStored();
    this.#isSuspended = false;
  }

  /** Queues committed entries, in order and without gaps, regardless of the memory limit. */
  add(entries: readonly LogEntry[]): void {
    this.#queue.add(entries);
  }

  /**
   * Like `add`, for entries from Raft. Entries over the memory limit are read back from the log
   * later.
   */
  committed(entries: readonly LogEntry[]): void {
    this.#queue.committed(entries);
  }

  /** Called at the end of each loop iteration. */
  iterationEnded(): void {
    if (!this.#isSuspended) this.#queue.refill();
  }

  /** Applies up to `count` entries or steps of a preparation. Returns true if more are ready. */
  run(count: number): boolean {
    if (this.#isSuspended) return false;
    for (let left = count; left > 0; left--) {
      if (this.#continuePreparation()) continue;
      const entry = this.#queue.peek();
      if (entry === undefined) return false;
      try {
        const command = entryCommand(entry);
        if (command !== undefined && this.#startPreparation(entry, command)) continue;
        this.#queue.take();
        this.#apply(entry, command);
      } catch (error) {
        throw applyFailure(entry, error);
      }
    }
    return this.#preparation !== undefined || this.#queue.ready > 0;
  }

  /** Applies one iteration's slice. Returns the same as `run`. */
  runSlice(): boolean {
    const { clock, core, self } = this.#node;
    const beganMs = clock.now();
    const otherWorkMs = Math.min(MAX_OTHER_WORK_MS, beganMs - (this.#sliceEndedMs ?? beganMs));
    // `core.isReadyLeader` would not do: it stays false until a new leader has applied its backlog
    // and its own no-op.
    const isElected = core.leader === self.nodeId;
    const maxMs = isElected ? MAX_STALL_MS - otherWorkMs : Number.POSITIVE_INFINITY;
    const endsMs = beganMs + Math.max(SLICE_MS, Math.min(WORK_RATIO * otherWorkMs, maxMs));
    let more = this.run(1);
    for (let count = 1; more && count < SLICE_ENTRIES && clock.now() < endsMs; count++)
      more = this.run(1);
    const endedMs = clock.now();
    this.#node.slicer.overload.recordBusy(beganMs, endedMs, LEADER_WORK_RATIO);
    this.#sliceEndedMs = more ? endedMs : undefined;
    return more;
  }

  /** Returns whether the entry must wait. */
  #startPreparation({ index }: LogEntry, command: Command): boolean {
    if (index === this.#preparedIndex) return false;
    this.#preparedIndex = index;
    this.#preparation = this.#node.registry.definitions.prepareCommand(command);
    return this.#continuePreparation();
  }

  /** Runs one step. Returns whether more remain. */
  #continuePreparation(): boolean {
    if (this.#preparation?.next().done) this.#preparation = undefined;
    return this.#preparation !== undefined;
  }

  #apply(entry: LogEntry, command: Command | undefined): void {
    assert(entry.index === this.#index + 1, 'entries are applied in order, each once');
    this.#index = entry.index;
    this.#term = entry.term;
    if (isConfiguration(entry)) {
      this.#configuration = { index: entry.index, payload: entry.payload };
    }
    const { registry, grantEvents, loop, hashes } = this.#node;
    registry.raiseLevel(entryLevel(entry));
    const applied = command === undefined ? undefined : registry.apply(command);
    grantEvents.poll();
    if (command && applied?.group) loop.publish(applied.group, command.header.unixTimeMs);
    loop.entryApplied(entry, command?.body, applied);
    // All nodes compare their state hashes at these indexes (guarantee G12).
    if (entry.index % HASH_INTERVAL === 0) hashes.reportOwn(entry.index, registry.meta().hash);
  }
}
