// Run-length encoding of the terms of all entries after the compaction point. Passed to
// Raft at startup, and used to verify reads and to validate appends before they are written.
import { assert, defined } from '../../../shared/lib/assert.ts';
import { logIndex, type LogIndex, type Term } from '../../../shared/lib/ids.ts';
import type { TermRun } from '../../raft/index.ts';

/** A log position. Term 0 means unknown or none. */
export interface LogPoint {
  readonly index: LogIndex;
  readonly term: Term;
}

export class TermRuns {
  readonly #runs: TermRun[];
  #compacted: LogPoint;
  #lastIndex: number;

  /** `runs` covers the entries after `compacted` up to `lastIndex`. */
  constructor(compacted: LogPoint, runs: readonly TermRun[], lastIndex: LogIndex) {
    this.#runs = [...runs];
    this.#compacted = compacted;
    this.#lastIndex = lastIndex;
  }

  /** The compaction point. Earlier entries are unknown. */
  get compacted(): LogPoint {
    return this.#compacted;
  }

  get lastIndex(): LogIndex {
    return logIndex(this.#lastIndex);
  }

  /** A copy, in ascending order. */
  get all(): readonly TermRun[] {
    return [...this.#runs];
  }

  /** Drops every entry after `after`. */
  truncate(after: LogIndex): void {
    assert(
      after >= this.#compacted.index && after <= this.#lastIndex,
      'truncation is within the log',
    );
    this.#lastIndex = after;
    while ((this.#runs.at(-1)?.firstIndex ?? 0) > after) this.#runs.pop();
  }

  append(index: LogIndex, entryTerm: Term): void {
    assert(index === this.#lastIndex + 1, 'entries follow each other without a gap');
    const lastTerm = this.#runs.at(-1)?.term ?? this.#compacted.term;
    assert(entryTerm >= lastTerm && entryTerm > 0, 'entry terms never decrease');
    if (this.#runs.length === 0 || entryTerm !== lastTerm) {
      this.#runs.push({ firstIndex: index, term: entryTerm });
    }
    this.#lastIndex = index;
  }

  /** True if an entry or the compaction point has this index and term. */
  has({ index, term }: LogPoint): boolean {
    if (index < this.#compacted.index || index > this.#lastIndex) return false;
    return term === (index === this.#compacted.index ? this.#compacted.term : this.#termAt(index));
  }

  /** Drops the entries up to `compacted`, which must be in the log. */
  compact(compacted: LogPoint): void {
    assert(
      compacted.index >= this.#compacted.index && compacted.index <= this.#lastIndex,
      'the compaction point is in the log',
    );
    this.#compacted = compacted;
    let dropped = 0;
    while ((this.#runs[dropped + 1]?.firstIndex ?? Infinity) <= compacted.index + 1) dropped++;
    this.#runs.splice(0, compacted.index === this.#lastIndex ? this.#runs.length : dropped);
    const first = this.#runs[0];
    if (first === undefined) return;
    const firstIndex = logIndex(compacted.index + 1);
    if (first.firstIndex < firstIndex) this.#runs[0] = { ...first, firstIndex };
  }

  /** Drops all entries; the log continues after `compacted`. */
  restart(compacted: LogPoint): void {
    this.#compacted = compacted;
    this.#runs.length = 0;
    this.#lastIndex = compacted.index;
  }

  /** The runs that overlap [from, to]. */
  within(from: LogIndex, to: LogIndex): readonly TermRun[] {
    const low = this.#runAt(from);
    let end = low;
    while ((this.#runs[end]?.firstIndex ?? Infinity) <= to) end++;
    return this.#runs.slice(low, end);
  }

  #termAt(index: LogIndex): Term {
    return defined(this.#runs[this.#runAt(index)], 'a run covers each entry').term;
  }

  #runAt(index: LogIndex): number {
    let low = 0;
    let high = this.#runs.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (defined(this.#runs[middle], 'a run').firstIndex <= index) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
