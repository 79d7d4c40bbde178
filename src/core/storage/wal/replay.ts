// The state built up while replaying the log at open. Compaction may have freed the first segments.
// Entries before the first remaining segment are then unknown, until a truncation or a compaction
// point covers them.
import { assert } from '../../../shared/lib/assert.ts';
import { logIndex, term, type LogIndex } from '../../../shared/lib/ids.ts';
import {
  type Configuration,
  type HardState,
  type CompactionPoint,
  UNCOMPACTED,
} from '../../raft/index.ts';
import { walkBody } from './batch-codec.ts';
import { EntryMap } from './entry-map.ts';
import { extractBody, type FrameHeader } from './frame.ts';
import type { Segment } from './segment.ts';

/** A range of sectors within one segment. */
export interface Extent {
  readonly segment: Segment;
  readonly from: number;
  readonly to: number;
}

export interface Replay {
  /** The incarnation that every segment header must name. */
  readonly owner: string;
  /**
   * The entries that were neither truncated nor compacted. Those up to `entries.compacted.index`
   * are unknown.
   */
  entries: EntryMap;
  hardState: HardState;
  compacted: CompactionPoint;
  /** The segment whose frame records the newest compaction point. */
  compactionSegment: Segment | undefined;
  /** Configurations from live entries after the compaction point, in ascending order. */
  readonly configurations: Configuration[];
  /** The values expected in the next frame. */
  sequence: number;
  previousCrc: number;
  /** The last complete write, the only one whose sync may not have completed. */
  lastWrite: Extent | undefined;
}

export function emptyReplay(owner: string): Replay {
  return {
    owner,
    entries: new EntryMap(UNCOMPACTED),
    hardState: { term: term(0), votedFor: undefined, commitIndex: logIndex(0) },
    compacted: UNCOMPACTED,
    compactionSegment: undefined,
    configurations: [],
    sequence: 1,
    previousCrc: 0,
    lastWrite: undefined,
  };
}

/**
 * Makes an empty replay start in the middle of the log, at the first remaining segment. Afterwards,
 * `hasAllEntries` checks that the skipped entries were all compacted.
 */
export function beginAt(
  replay: Replay,
  begin: Pick<Replay, 'sequence' | 'previousCrc'> & { readonly firstIndex: number },
): void {
  replay.sequence = begin.sequence;
  replay.previousCrc = begin.previousCrc;
  replay.entries = new EntryMap({ index: logIndex(begin.firstIndex - 1), term: term(0) });
}

/** True if every entry after the compaction point was found. */
export function hasAllEntries({ entries, compacted }: Replay): boolean {
  return entries.compacted.index === compacted.index;
}

/** Throws if the frame is malformed despite a valid checksum. */
export function applyFrame(
  frame: Buffer,
  header: FrameHeader,
  extent: Extent,
  replay: Replay,
): void {
  const { entries, configurations } = replay;
  const body = extractBody(frame, header);
  const ref = { sector: extent.segment.baseSector + extent.from, sectors: header.sectors };
  walkBody(body, header.batchCount, {
    batch: (hardState, truncateAfter) => {
      assert(hardState.term >= replay.hardState.term, 'the term never decreases');
      replay.hardState = hardState;
      if (truncateAfter !== undefined) applyTruncation(truncateAfter, replay);
    },
    compacted: (compacted, resetsLog) => {
      applyCompaction(compacted, resetsLog, replay);
      replay.compactionSegment = extent.segment;
    },
    entry: (index, entryTerm, kind, { from, to }) => {
      entries.append(index, entryTerm, ref);
      if (kind !== 'bootstrap' && kind !== 'membership') return;
      configurations.push({ index, payload: Uint8Array.prototype.slice.call(body, from, to) });
    },
  });
  const { commitIndex } = replay.hardState;
  assert(commitIndex <= entries.lastIndex, 'committed <= last');
  assert(commitIndex >= replay.compacted.index, 'compacted <= committed');
  replay.sequence = header.sequence + 1;
  replay.previousCrc = header.crc;
  // The first frame of a segment was written together with the segment's header.
  replay.lastWrite = { ...extent, from: extent.from === 1 ? 0 : extent.from };
}

function applyTruncation(after: LogIndex, { entries, compacted, configurations }: Replay): void {
  assert(after >= compacted.index, 'compacted entries are never truncated');
  if (after < entries.compacted.index) entries.restart({ index: after, term: term(0) });
  else entries.truncate(after);
  while ((configurations.at(-1)?.index ?? 0) > after) configurations.pop();
}

function applyCompaction(compacted: CompactionPoint, resetsLog: boolean, replay: Replay): void {
  const { entries, configurations } = replay;
  assert(compacted.index >= replay.compacted.index, 'compaction never moves back');
  replay.compacted = compacted;
  if (resetsLog) {
    entries.restart(compacted);
    configurations.length = 0;
    return;
  }
  const isReplayed = compacted.index > entries.compacted.index;
  assert(
    !isReplayed || entries.runs.has(compacted),
    'a compaction point that keeps later entries is in the log',
  );
  if (compacted.index >= entries.compacted.index) entries.compact(compacted);
  const kept = configurations.findIndex(({ index }) => index > compacted.index);
  configurations.splice(0, kept < 0 ? configurations.length : kept);
}
