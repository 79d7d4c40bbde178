// Builds log store batches from short plans, with a model of the resulting log.
import * as fc from 'fast-check';
import {
  logIndex,
  nodeId,
  term,
  type LogIndex,
  type NodeId,
  type Term,
} from '../../src/shared/lib/ids.ts';
import {
  type Configuration,
  type HardState,
  type LogEntry,
  type CompactionPoint,
  type PersistBatch,
  UNCOMPACTED,
} from '../../src/core/raft/index.ts';

/** The parts of a batch that a test specifies; the rest is derived from the log. */
export interface BatchPlan {
  /** The term increment. Default 0. */
  readonly rise?: number;
  readonly votedFor?: NodeId | undefined;
  /** Entries to truncate first; limited to the uncommitted ones. */
  readonly cut?: number;
  readonly payloads?: readonly Uint8Array[];
  /** The first of the entries is a membership entry. */
  readonly membership?: boolean;
  /** Entries to compact; limited to those already committed. */
  readonly compact?: number;
  /**
   * Installs a snapshot `beyond` entries past the commit index. With `kept`, a log that reaches
   * that index matches it and keeps its later entries. Mutually exclusive with `compact`.
   */
  readonly install?: { readonly beyond: number; readonly kept: boolean };
  /** Additional entries to commit; limited to the end of the log. Default 0. */
  readonly commit?: number;
}

/** The expected log: turns plans into batches and tracks their result. */
export class LogModel {
  /** The entries after the compaction point. */
  readonly entries: LogEntry[] = [];
  compacted: CompactionPoint = UNCOMPACTED;
  hardState: HardState = { term: term(0), votedFor: undefined, commitIndex: logIndex(0) };
  #sequence = 0;

  constructor(from?: LogModel) {
    if (from === undefined) return;
    this.entries.push(...from.entries);
    this.compacted = from.compacted;
    this.hardState = from.hardState;
    this.#sequence = from.#sequence;
  }

  get lastIndex(): LogIndex {
    return logIndex(this.compacted.index + this.entries.length);
  }

  get firstIndex(): LogIndex {
    return logIndex(this.compacted.index + 1);
  }

  get configurations(): readonly Configuration[] {
    return this.entries
      .filter(({ kind }) => kind === 'bootstrap' || kind === 'membership')
      .map(({ index, payload: bytes }) => ({ index, payload: bytes }));
  }

  /** The entries [from, to]. */
  range(from: number, to: number): readonly LogEntry[] {
    return this.entries.slice(from - this.firstIndex, to - this.compacted.index);
  }

  /** Builds the batch and applies it to the model. */
  next(plan: BatchPlan): PersistBatch {
    const payloads = plan.payloads ?? [];
    const cut = Math.min(plan.cut ?? 0, this.lastIndex - this.hardState.commitIndex);
    // Only a new leader causes truncation: an index and term identify one entry.
    const rise = Math.max(plan.rise ?? 0, cut > 0 || plan.install !== undefined ? 1 : 0);
    const now = term(Math.max(1, this.hardState.term + rise));
    const truncateAfter = cut > 0 ? logIndex(this.lastIndex - cut) : undefined;
    if (cut > 0) this.entries.length -= cut;
    const compacted = this.#nextCompaction(plan, now);
    if (compacted !== undefined) this.#compactTo(compacted);
    const entries = payloads.map((bytes, at): LogEntry => {
      const index = logIndex(this.lastIndex + 1 + at);
      if (plan.membership === true && at === 0) {
        return { index, term: now, kind: 'membership', payload: bytes };
      }
      return { index, term: now, kind: bytes.length === 0 ? 'noop' : 'command', payload: bytes };
    });
    this.entries.push(...entries);
    const commit = Math.min(this.hardState.commitIndex + (plan.commit ?? 0), this.lastIndex);
    const commitIndex = logIndex(Math.max(commit, this.compacted.index));
    this.hardState = { term: now, votedFor: plan.votedFor, commitIndex };
    this.#sequence++;
    const { hardState } = this;
    const sequence = this.#sequence;
    return { sequence, term: now, hardState, truncateAfter, compacted, entries };
  }

  #nextCompaction({ compact = 0, install }: BatchPlan, now: Term): CompactionPoint | undefined {
    const { commitIndex } = this.hardState;
    if (install !== undefined) {
      const index = logIndex(commitIndex + install.beyond);
      const held = install.kept ? this.#termAt(index) : undefined;
      // No entry has this term yet.
      const configuration = { index, payload: payload(20, install.beyond) };
      return { index, term: held ?? now, configuration };
    }
    const index = logIndex(Math.min(this.compacted.index + compact, commitIndex));
    const heldTerm = this.#termAt(index);
    if (compact === 0 || index === 0 || heldTerm === undefined) return undefined;
    const newest = this.configurations.findLast((one) => one.index <= index);
    return { index, term: heldTerm, configuration: newest ?? this.compacted.configuration };
  }

  #termAt(index: LogIndex): Term | undefined {
    return index === this.compacted.index ? this.compacted.term : this.range(index, index)[0]?.term;
  }

  #compactTo(compacted: CompactionPoint): void {
    const has = this.#termAt(compacted.index) === compacted.term;
    this.entries.splice(0, has ? compacted.index - this.compacted.index : this.entries.length);
    this.compacted = compacted;
  }
}

/** A payload of the given length, identified by its first bytes. */
export function payload(bytes: number, mark = 1): Uint8Array {
  return Uint8Array.from({ length: bytes }, (_, at) => (mark * 31 + at * 7) % 256);
}

const anyPayload = fc.oneof(
  { weight: 6, arbitrary: fc.uint8Array({ maxLength: 60 }) },
  { weight: 2, arbitrary: fc.uint8Array({ minLength: 300, maxLength: 900 }) },
  // All-zero payloads look like unwritten sectors. Two of them, in an entry and in a compaction
  // point, fit into a frame.
  { weight: 2, arbitrary: fc.integer({ min: 0, max: 1400 }).map((bytes) => new Uint8Array(bytes)) },
);

/** Any batch that Raft could request, without compaction or a snapshot. */
export const anyPlan: fc.Arbitrary<BatchPlan> = fc.record({
  rise: fc.constantFrom(0, 0, 0, 1, 3),
  votedFor: fc.constantFrom(undefined, nodeId('n1'), nodeId('node-with-a-longer-name')),
  cut: fc.constantFrom(0, 0, 0, 1, 2, 5),
  payloads: fc.array(anyPayload, { maxLength: 6 }),
  membership: fc.constantFrom(false, false, false, true),
  commit: fc.constantFrom(0, 0, 1, 3),
});

/** Any batch that Raft could request. */
export const anyCompactingPlan: fc.Arbitrary<BatchPlan> = fc
  .tuple(
    anyPlan,
    fc.oneof(
      { weight: 6, arbitrary: fc.constant({}) },
      { weight: 3, arbitrary: fc.record({ compact: fc.constantFrom(1, 3, 8, 1000) }) },
      {
        weight: 1,
        arbitrary: fc.record({
          install: fc.record({ beyond: fc.constantFrom(1, 2, 5, 30), kept: fc.boolean() }),
        }),
      },
    ),
    fc.constantFrom(0, 2, 8, 1000),
  )
  .map(([plan, compacted, commit]) => ({ ...plan, ...compacted, commit }));
