// In-memory index of each entry's disk location and term: 20 bytes per frame with entries, plus one
// index range per term (term-runs.ts). Truncation and compaction only shrink these tables and do
// not touch the files.
import { assert, defined } from '../../../shared/lib/assert.ts';
import { logIndex, type LogIndex, type Term } from '../../../shared/lib/ids.ts';
import { sectorBytes } from './frame.ts';
import { type LogPoint, TermRuns } from './term-runs.ts';

/** A frame's location. Sectors are numbered across all segments since the log was opened. */
export interface FrameRef {
  readonly sector: number;
  readonly sectors: number;
}

/** A frame and its last live entry. Any later entries in the frame were truncated. */
export interface LocatedFrame extends FrameRef {
  readonly lastIndex: LogIndex;
}

const minCapacity = 64;

export class EntryMap {
  // Parallel arrays, used from #head to #end. Frame i holds [firstIndexes[i], firstIndexes[i + 1]),
  // and the last frame holds up to the last index. In the first frame, only entries after the
  // compaction point count.
  #firstIndexes = new Float64Array(minCapacity);
  #sectors = new Float64Array(minCapacity);
  #lengths = new Uint32Array(minCapacity);
  #head = 0;
  #end = 0;
  readonly runs: TermRuns;

  constructor(compacted: LogPoint) {
    this.runs = new TermRuns(compacted, [], compacted.index);
  }

  get compacted(): LogPoint {
    return this.runs.compacted;
  }

  get lastIndex(): LogIndex {
    return this.runs.lastIndex;
  }

  /** Drops every entry after `after`. */
  truncate(after: LogIndex): void {
    this.runs.truncate(after);
    // The first frame may start before the compaction point.
    if (after === this.compacted.index) this.#end = this.#head;
    while (this.#end > this.#head && this.#firstIndexAt(this.#end - 1) > after) this.#end--;
  }

  /** Drops the entries up to `compacted`, which must be in the log. */
  compact(compacted: LogPoint): void {
    this.runs.compact(compacted);
    if (compacted.index === this.lastIndex) this.#head = this.#end;
    while (
      this.#head + 1 < this.#end &&
      this.#firstIndexAt(this.#head + 1) <= compacted.index + 1
    ) {
      this.#head++;
    }
    if ((this.#end - this.#head) * 4 < this.#sectors.length) this.#resize();
  }

  /** Drops all entries; the log continues after `compacted`. */
  restart(compacted: LogPoint): void {
    this.runs.restart(compacted);
    this.#head = this.#end;
    this.#resize();
  }

  /** The sector of the first frame with an entry after the compaction point, if any. */
  get firstSector(): number | undefined {
    return this.#head === this.#end ? undefined : this.#sectors[this.#head];
  }

  /** Adds an entry stored in `frame`. The entries of a frame must be added consecutively. */
  append(index: LogIndex, entryTerm: Term, frame: FrameRef): void {
    this.runs.append(index, entryTerm);
    if (this.#head === this.#end || this.#sectors[this.#end - 1] !== frame.sector) {
      this.#push(index, frame);
    }
  }

  /**
   * The frames that hold [from, to], in order, stopping once they total `maxBytes`. Returns at
   * least one.
   */
  locate(from: LogIndex, to: LogIndex, maxBytes: number): readonly LocatedFrame[] {
    assert(
      from > this.compacted.index && from <= to && to <= this.lastIndex,
      'the range is in the log and not compacted',
    );
    let low = this.#head;
    let high = this.#end - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#firstIndexAt(middle) <= from) low = middle;
      else high = middle - 1;
    }
    const refs: LocatedFrame[] = [];
    let bytes = 0;
    for (let at = low; at < this.#end && this.#firstIndexAt(at) <= to; at++) {
      const sectors = defined(this.#lengths[at], 'a frame');
      const sector = defined(this.#sectors[at], 'a frame');
      const last = at + 1 < this.#end ? this.#firstIndexAt(at + 1) - 1 : this.lastIndex;
      refs.push({ sector, sectors, lastIndex: logIndex(last) });
      bytes += sectors * sectorBytes;
      if (bytes >= maxBytes) break;
    }
    return refs;
  }

  #firstIndexAt(at: number): number {
    return defined(this.#firstIndexes[at], 'a frame of the map');
  }

  #push(index: LogIndex, frame: FrameRef): void {
    if (this.#end === this.#sectors.length) this.#resize();
    this.#firstIndexes[this.#end] = index;
    this.#sectors[this.#end] = frame.sector;
    this.#lengths[this.#end] = frame.sectors;
    this.#end++;
  }

  /**
   * Moves the used range to the front of new arrays 1.5 times its size. With that factor, a table
   * of 10 million frames (200 MB) wastes at most 100 MB rather than 200.
   */
  #resize(): void {
    const count = this.#end - this.#head;
    const capacity = Math.max(minCapacity, Math.ceil(count * 1.5));
    const firstIndexes = new Float64Array(capacity);
    const sectors = new Float64Array(capacity);
    const lengths = new Uint32Array(capacity);
    firstIndexes.set(this.#firstIndexes.subarray(this.#head, this.#end));
    sectors.set(this.#sectors.subarray(this.#head, this.#end));
    lengths.set(this.#lengths.subarray(this.#head, this.#end));
    this.#firstIndexes = firstIndexes;
    this.#sectors = sectors;
    this.#lengths = lengths;
    this.#head = 0;
    this.#end = count;
  }
}
