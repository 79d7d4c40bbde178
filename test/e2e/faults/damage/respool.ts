// Rewrites a stopped node's log into small segments, because a real one must reach 64 MiB before it
// has a second segment.
import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type LogIndex, logIndex } from '../../../../src/shared/lib/ids.ts';
import { readIdentity } from '../../../../src/core/storage/data-dir/identity.ts';
import { inspectLog } from '../../../../src/core/storage/wal/inspect.ts';
import { openWal } from '../../../../src/core/storage/wal/open-wal.ts';

const largestSegment = 16 << 10;
/** Large enough for the membership record. */
const smallestSegment = 4 << 10;
const sectorBytes = 512;
const pieceBytes = 1 << 10;

/**
 * `logBytes` is the log's size, used to split it across segments. Default: the largest segments.
 */
export async function respool(dataDir: string, logBytes = Infinity): Promise<void> {
  const quarter = Math.min(largestSegment, logBytes / 4);
  const wanted = Math.floor(quarter / sectorBytes) * sectorBytes;
  const segmentBytes = Math.max(smallestSegment, wanted);
  const identity = await readIdentity(dataDir);
  if (identity === undefined) throw new Error('the data directory has no identity');
  const owner = identity.incarnation;
  const [from, to] = [join(dataDir, 'wal'), join(dataDir, 'wal.respooled')];
  const log = await inspectLog(from, owner);
  const wal = await openWal(to, { owner, segmentBytes, maxFrameBytes: 4 << 10 });
  const { hardState, compacted, lastIndex } = log.atOpen;
  let sequence = 0;
  // Entries must be appended before they are marked as committed.
  const append = async (
    upTo: LogIndex,
    rest: Pick<Parameters<typeof wal.append>[0], 'entries' | 'compacted'>,
  ): Promise<void> => {
    const commitIndex = logIndex(Math.min(hardState.commitIndex, upTo));
    await wal.append({
      sequence: sequence++,
      term: hardState.term,
      hardState: { ...hardState, commitIndex },
      truncateAfter: undefined,
      ...rest,
    });
  };
  if (compacted.index > 0) await append(compacted.index, { compacted, entries: [] });
  for (let done = compacted.index; done < lastIndex;) {
    const entries = await log.read(logIndex(done + 1), lastIndex, pieceBytes);
    done = entries.at(-1)?.index ?? lastIndex;
    await append(done, { compacted: undefined, entries });
  }
  await append(lastIndex, { compacted: undefined, entries: [] });
  await wal.close();
  rmSync(from, { recursive: true });
  renameSync(to, from);
}
