// Reads entries from the WAL. The frames to read are chosen synchronously, so a concurrent
// truncation does not change the result. All checksums and each entry's index and term are
// verified.
import { defined } from '../../../shared/lib/assert.ts';
import { logIndex, type LogIndex } from '../../../shared/lib/ids.ts';
import type { LogEntry, TermRun } from '../../raft/index.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { DamagedLogError, DiskError } from '../errors.ts';
import { walkBody } from './batch-codec.ts';
import type { EntryMap, LocatedFrame } from './entry-map.ts';
import { bodyIsIntact, extractBody, decodeHeader, sectorBytes, type FrameHeader } from './frame.ts';
import type { Segment } from './segment.ts';
import type { WalFiles } from './wal-files.ts';

export interface ReadSource {
  readonly files: WalFiles;
  readonly entries: EntryMap;
  readonly segments: readonly Segment[];
}

/** Frames of one segment that are read from disk together. */
interface ReadSpan {
  readonly segment: Segment;
  readonly refs: LocatedFrame[];
}

/** Limit for one disk read, unless a single frame is larger. */
const maxSpanSectors = 2048;

/** Reads entries [from, to], limited to about `maxBytes` of payload. Returns at least one. */
export async function readEntries(
  source: ReadSource,
  from: LogIndex,
  to: LogIndex,
  maxBytes: number,
): Promise<readonly LogEntry[]> {
  const wanted = { from, to, runs: source.entries.runs.within(from, to) };
  const spans = groupIntoSpans(source.entries.locate(from, to, maxBytes), source.segments);
  const found: LogEntry[] = [];
  let bytes = 0;
  for (const span of spans) {
    for (const entry of await readSpan(source.files, span, wanted, found.length)) {
      if (found.length > 0 && bytes + entry.payload.length > maxBytes) return found;
      found.push(entry);
      bytes += entry.payload.length;
    }
  }
  return found;
}

function groupIntoSpans(refs: readonly LocatedFrame[], segments: readonly Segment[]): ReadSpan[] {
  const spans: ReadSpan[] = [];
  for (const ref of refs) {
    const last = spans.at(-1);
    const start = last?.refs[0];
    const fits =
      last !== undefined &&
      start !== undefined &&
      ref.sector < last.segment.baseSector + last.segment.sectors &&
      ref.sector + ref.sectors - start.sector <= maxSpanSectors;
    if (fits) last.refs.push(ref);
    else spans.push({ segment: segmentOf(ref.sector, segments), refs: [ref] });
  }
  return spans;
}

function segmentOf(sector: number, segments: readonly Segment[]): Segment {
  const found = segments.findLast((segment) => segment.baseSector <= sector);
  return defined(found, 'a sector of the log lies in a segment');
}

interface ReadRange {
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly runs: readonly TermRun[];
}

async function readSpan(
  files: WalFiles,
  span: ReadSpan,
  wanted: ReadRange,
  alreadyFound: number,
): Promise<readonly LogEntry[]> {
  const { segment, refs } = span;
  const first = defined(refs[0], 'a span has a frame');
  const last = defined(refs.at(-1), 'a span has a frame');
  const bytes = Buffer.allocUnsafeSlow((last.sector + last.sectors - first.sector) * sectorBytes);
  const bytesRead = await readExtent(files, segment, first.sector, bytes);
  const entries: LogEntry[] = [];
  for (const ref of refs) {
    const offset = (ref.sector - segment.baseSector) * sectorBytes;
    const corrupt = (reason: string, cause?: unknown): DamagedLogError =>
      new DamagedLogError(segment.path, offset, reason, cause);
    const start = (ref.sector - first.sector) * sectorBytes;
    const frame = bytes.subarray(start, start + ref.sectors * sectorBytes);
    if (start + frame.length > bytesRead) throw corrupt('a frame extends past the end of the file');
    const header = decodeHeader(frame);
    const intact =
      header !== undefined &&
      header.segmentId === segment.id &&
      header.sectors === ref.sectors &&
      bodyIsIntact(frame, header);
    if (!intact) throw corrupt('a frame does not match its checksum');
    const next = logIndex(wanted.from + alreadyFound + entries.length);
    const end = logIndex(Math.min(wanted.to, ref.lastIndex));
    let decoded: readonly LogEntry[];
    try {
      decoded = decodeEntries(frame, header, next, end);
    } catch (cause) {
      if (cause instanceof UnknownFormatError) throw cause.in(segment.path);
      throw corrupt('a frame has a valid checksum but is malformed', cause);
    }
    const expected = decoded.every((entry, at) => isExpected(entry, next + at, wanted.runs));
    if (decoded.length !== end - next + 1 || !expected) {
      throw corrupt('the frame does not contain the expected entries');
    }
    for (const entry of decoded) entries.push(entry);
  }
  return entries;
}

async function readExtent(
  files: WalFiles,
  segment: Segment,
  sector: number,
  target: Buffer,
): Promise<number> {
  try {
    const file = await files.open(segment.path, 'read');
    try {
      return await file.read(target, (sector - segment.baseSector) * sectorBytes);
    } finally {
      await file.close();
    }
  } catch (error) {
    throw new DiskError('Reading the log', error);
  }
}

/**
 * Returns the frame's entries within [from, to]. If batches in the frame overwrite each other's
 * entries, the last one wins.
 */
function decodeEntries(
  frame: Buffer,
  header: FrameHeader,
  from: LogIndex,
  to: LogIndex,
): readonly LogEntry[] {
  const body = extractBody(frame, header);
  const entries: LogEntry[] = [];
  walkBody(body, header.batchCount, {
    batch: (_, truncateAfter) => {
      if (truncateAfter !== undefined)
        entries.length = Math.max(0, Math.min(entries.length, truncateAfter - from + 1));
    },
    compacted: (_, resetsLog) => {
      if (resetsLog) entries.length = 0;
    },
    entry: (index, term, kind, payload) => {
      if (index < from || index > to) return;
      // Copy the payload: a view would keep the whole frame in memory for the entry's lifetime.
      entries.push({
        index,
        term,
        kind,
        payload: Uint8Array.prototype.slice.call(body, payload.from, payload.to),
      });
    },
  });
  return entries;
}

function isExpected(entry: LogEntry, index: number, runs: readonly TermRun[]): boolean {
  const run = runs.findLast((candidate) => candidate.firstIndex <= index);
  return entry.index === index && entry.term === run?.term;
}
