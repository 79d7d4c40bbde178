// Codec for frame bodies: the batches of one group commit, with payloads stored verbatim. Format 1
// may only be extended, and golden files pin its bytes.
import { assert } from '../../../shared/lib/assert.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { logIndex, nodeId, term, type LogIndex, type Term } from '../../../shared/lib/ids.ts';
import type {
  EntryKind,
  HardState,
  LogEntry,
  CompactionPoint,
  PersistBatch,
} from '../../raft/index.ts';
import { readUint64, writeUint64 } from './frame.ts';

/** The part of a batch that one frame holds; most batches are one piece. */
export interface BatchPiece
  extends Pick<PersistBatch, 'hardState' | 'truncateAfter' | 'compacted' | 'entries'> {
  /**
   * True if the log has no entry matching the compaction point, so that all entries are dropped.
   * Stored explicitly, because replay cannot infer it once the first segments are freed.
   */
  readonly resetsLog?: boolean;
}

const batchHeaderBytes = 38;
const entryHeaderBytes = 13;
const compactionBytes = 28;
const kinds: readonly EntryKind[] = ['bootstrap', 'noop', 'command', 'membership'];
const HAS_TRUNCATION = 1;
const HAS_VOTE = 2;
const HAS_COMPACTION = 4;
const RESETS_LOG = 8;
const KNOWN_FLAGS = HAS_TRUNCATION | HAS_VOTE | HAS_COMPACTION | RESETS_LOG;

const entrySize = (entry: LogEntry): number => entryHeaderBytes + entry.payload.length;

export function pieceSize(piece: BatchPiece): number {
  const { hardState, compacted } = piece;
  let size = batchHeaderBytes;
  if (hardState.votedFor !== undefined) size += Buffer.byteLength(hardState.votedFor);
  if (compacted !== undefined) size += compactionBytes + compacted.configuration.payload.length;
  for (const entry of piece.entries) size += entrySize(entry);
  return size;
}

/**
 * Splits a batch into pieces of at most `maxBytes`, with at least one entry each. The log is a
 * valid Raft log after every piece: the hard state, truncation and compaction point come first, and
 * the commit index never runs ahead of the entries.
 */
export function splitBatch(batch: BatchPiece, maxBytes: number): readonly BatchPiece[] {
  if (batch.entries.length < 2 || pieceSize(batch) <= maxBytes) return [batch];
  const pieces: BatchPiece[] = [];
  let from = 0;
  while (from < batch.entries.length) {
    const head = from === 0 ? batch : { ...batch, truncateAfter: undefined, compacted: undefined };
    let size = pieceSize({ ...head, entries: [] });
    let to = from;
    for (; to < batch.entries.length; to++) {
      const entry = batch.entries[to];
      if (entry === undefined || (to > from && size + entrySize(entry) > maxBytes)) break;
      size += entrySize(entry);
    }
    const entries = batch.entries.slice(from, to);
    const last = entries.at(-1)?.index ?? batch.hardState.commitIndex;
    const commitIndex = logIndex(Math.min(batch.hardState.commitIndex, last));
    pieces.push({ ...head, hardState: { ...batch.hardState, commitIndex }, entries });
    from = to;
  }
  return pieces;
}

/** Writes a piece at offset `at` and returns its end offset. */
export function encodePiece(target: Buffer, at: number, piece: BatchPiece): number {
  const { hardState, truncateAfter, compacted, entries } = piece;
  const flags =
    (truncateAfter === undefined ? 0 : HAS_TRUNCATION) |
    (hardState.votedFor === undefined ? 0 : HAS_VOTE);
  target[at] = flags;
  writeUint64(target, hardState.term, at + 2);
  writeUint64(target, hardState.commitIndex, at + 10);
  writeUint64(target, truncateAfter ?? 0, at + 18);
  writeUint64(target, entries[0]?.index ?? 0, at + 26);
  target.writeUInt32LE(entries.length, at + 34);
  let end = at + batchHeaderBytes;
  const votedForBytes = target.write(hardState.votedFor ?? '', end);
  assert(votedForBytes < 256, 'a node id is at most 255 bytes');
  target[at + 1] = votedForBytes;
  end += votedForBytes;
  if (compacted !== undefined) {
    target[at] = flags | HAS_COMPACTION | (piece.resetsLog === true ? RESETS_LOG : 0);
    end = encodeCompaction(target, end, compacted);
  }
  for (const entry of entries) {
    writeUint64(target, entry.term, end);
    target[end + 8] = kinds.indexOf(entry.kind);
    target.writeUInt32LE(entry.payload.length, end + 9);
    target.set(entry.payload, end + entryHeaderBytes);
    end += entryHeaderBytes + entry.payload.length;
  }
  return end;
}

function encodeCompaction(target: Buffer, at: number, compacted: CompactionPoint): number {
  const { configuration } = compacted;
  writeUint64(target, compacted.index, at);
  writeUint64(target, compacted.term, at + 8);
  writeUint64(target, configuration.index, at + 16);
  target.writeUInt32LE(configuration.payload.length, at + 24);
  target.set(configuration.payload, at + compactionBytes);
  return at + compactionBytes + configuration.payload.length;
}

/**
 * Receives the contents of a frame body in log order. `payload` is the entry's byte range in the
 * body.
 */
export interface BodyVisitor {
  batch(hardState: HardState, truncateAfter: LogIndex | undefined): void;
  /**
   * Called after `batch` if the batch has a compaction point. If `resetsLog` is true, all entries
   * before this batch are dropped.
   */
  compacted(compacted: CompactionPoint, resetsLog: boolean): void;
  entry(
    index: LogIndex,
    entryTerm: Term,
    kind: EntryKind,
    payload: { readonly from: number; readonly to: number },
  ): void;
}

/**
 * Visits a body whose checksum was verified. Throws if it is malformed.
 * @throws UnknownFormatError if a later version may have written it
 */
export function walkBody(body: Buffer, batchCount: number, visitor: BodyVisitor): void {
  let at = 0;
  for (let count = 0; count < batchCount; count++) at = walkBatch(body, at, visitor);
  assert(at === body.length, 'the batches fill the body of a frame');
}

function walkBatch(body: Buffer, at: number, visitor: BodyVisitor): number {
  const flags = body.readUInt8(at);
  // An unknown flag may change the layout of anything that follows.
  if ((flags & ~KNOWN_FLAGS) !== 0) {
    throw new UnknownFormatError('the log', `a batch with flags ${flags}`, `flags ${KNOWN_FLAGS}`);
  }
  const votedForBytes = body.readUInt8(at + 1);
  const entryCount = body.readUInt32LE(at + 34);
  const firstIndex = readUint64(body, at + 26);
  let end = at + batchHeaderBytes;
  const hardState: HardState = {
    term: term(readUint64(body, at + 2)),
    votedFor:
      flags & HAS_VOTE ? nodeId(body.toString('utf8', end, end + votedForBytes)) : undefined,
    commitIndex: logIndex(readUint64(body, at + 10)),
  };
  visitor.batch(
    hardState,
    flags & HAS_TRUNCATION ? logIndex(readUint64(body, at + 18)) : undefined,
  );
  end += votedForBytes;
  if (flags & HAS_COMPACTION) {
    const to = end + compactionBytes + body.readUInt32LE(end + 24);
    assert(to <= body.length, 'a compaction point fits in its frame');
    visitor.compacted(decodeCompaction(body.subarray(end, to)), (flags & RESETS_LOG) !== 0);
    end = to;
  }
  for (let count = 0; count < entryCount; count++) {
    const kindCode = body.readUInt8(end + 8);
    const kind = kinds[kindCode];
    if (kind === undefined) {
      const known = `kinds 0 to ${kinds.length - 1}`;
      throw new UnknownFormatError('the log', `an entry of kind ${kindCode}`, known);
    }
    const from = end + entryHeaderBytes;
    const to = from + body.readUInt32LE(end + 9);
    assert(to <= body.length, 'an entry lies inside its frame');
    visitor.entry(logIndex(firstIndex + count), term(readUint64(body, end)), kind, { from, to });
    end = to;
  }
  return end;
}

function decodeCompaction(bytes: Buffer): CompactionPoint {
  return {
    index: logIndex(readUint64(bytes, 0)),
    term: term(readUint64(bytes, 8)),
    configuration: {
      index: logIndex(readUint64(bytes, 16)),
      payload: Uint8Array.prototype.slice.call(bytes, compactionBytes),
    },
  };
}
