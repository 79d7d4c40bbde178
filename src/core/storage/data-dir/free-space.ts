// Free disk space on the data directory's file system, for the disk reserve (docs/adr/0019). User
// and directory quotas are not reflected.
import { execFile } from 'node:child_process';
import { statfs } from 'node:fs/promises';
import { promisify } from 'node:util';

interface FsStats {
  readonly bavail: number;
  readonly bsize: number;
  /** Fragment size, the unit of `bavail`. Only newer Node versions report it. */
  readonly frsize?: number;
}

const STAT_TIMEOUT_MS = 5000;

/**
 * Returns a function that reports the bytes available to an unprivileged process, capped at
 * Number.MAX_SAFE_INTEGER. Unbounded file systems, such as some network ones, report 2^63, which
 * peers and clients would reject.
 */
export function freeSpaceReader(
  directory: string,
  getStats: (path: string) => Promise<FsStats> = statfs,
  getFragmentBytes: (path: string) => Promise<number | undefined> = fragmentBytes,
): () => Promise<number> {
  let cached: Promise<number | undefined> | undefined;
  return async () => {
    const { bavail, bsize, frsize } = await getStats(directory);
    const unit = frsize ?? (await (cached ??= getFragmentBytes(directory))) ?? bsize;
    return Math.min(bavail * unit, Number.MAX_SAFE_INTEGER);
  };
}

/**
 * Returns the fragment size, or undefined if unknown. It usually equals the block size, but ZFS and
 * some FUSE file systems report their optimal I/O size as the block size, and that can be 256 times
 * the fragment size.
 */
async function fragmentBytes(directory: string): Promise<number | undefined> {
  if (process.platform !== 'linux') return undefined;
  try {
    const options = { timeout: STAT_TIMEOUT_MS };
    const { stdout } = await promisify(execFile)('stat', ['-f', '-c', '%S', directory], options);
    const bytes = Number(stdout.trim());
    return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : undefined;
  } catch {
    return undefined;
  }
}
