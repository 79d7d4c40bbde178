// A disk that acknowledges a write as durable and loses it in a power failure. The remaining log
// looks intact but ends one write earlier.
import type { HardState } from '../../../src/core/raft/index.ts';
import { walkBody } from '../../../src/core/storage/wal/batch-codec.ts';
import { bodyIsIntact, decodeHeader, extractBody } from '../../../src/core/storage/wal/frame.ts';
import type { MemoryDisk } from '../../support/memory-disk.ts';
import { type FrameLocation, framesIn } from '../../support/wal-frames.ts';
import { segmentsOf } from './log-damage.ts';

/** The last write of a log, if it contained only entries. */
export interface LastWrite {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly forget: () => void;
}

interface Content {
  readonly vote: Pick<HardState, 'term' | 'votedFor'> | undefined;
  readonly indexes: readonly number[];
  readonly appendOnly: boolean;
}

/**
 * Returns undefined if the write contained a term, vote, truncation or compaction point. Losing
 * those could break Raft's promises undetectably.
 */
export function lastWriteOf(files: MemoryDisk): LastWrite | undefined {
  const [path, segment] = [...segmentsOf(files)].at(-1) ?? [];
  if (path === undefined || segment === undefined) return undefined;
  const bytes = Buffer.from(segment);
  const [before, last] = framesIn(bytes).slice(-2);
  if (before === undefined || last === undefined) return undefined;
  const [kept, lost] = [contentOf(bytes, before), contentOf(bytes, last)];
  const firstIndex = lost.indexes[0];
  const lastIndex = lost.indexes.at(-1);
  if (!lost.appendOnly || firstIndex === undefined || lastIndex === undefined) return undefined;
  const same = kept.vote?.term === lost.vote?.term && kept.vote?.votedFor === lost.vote?.votedFor;
  if (!same) return undefined;
  const forget = (): void => files.tearWrite(path, last.at, new Uint8Array(last.bytes));
  return { firstIndex, lastIndex, forget };
}

function contentOf(segment: Buffer, { at, bytes }: FrameLocation): Content {
  const frame = segment.subarray(at, at + bytes);
  const header = decodeHeader(frame);
  const indexes: number[] = [];
  let vote: Content['vote'];
  let appendOnly = header?.type === 'batches' && bodyIsIntact(frame, header);
  if (header !== undefined && appendOnly) {
    walkBody(extractBody(frame, header), header.batchCount, {
      batch(hardState, truncateAfter) {
        vote = hardState;
        if (truncateAfter !== undefined) appendOnly = false;
      },
      compacted: () => (appendOnly = false),
      entry: (index) => indexes.push(index),
    });
  }
  return { vote, indexes, appendOnly };
}
