// Free disk space on the data directory's file system, for the disk reserve
// (docs/design/storage.md). User and directory quotas are not reflected.
import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';

/**
 * The bytes available to an unprivileged process, capped at Number.MAX_SAFE_INTEGER. Unbounded file
 * systems, such as some network ones, report 2^63, which peers and clients would reject.
 *
 * The unit of `bavail` is the fragment size. ZFS and some FUSE file systems report their optimal
 * I/O size as the block size, and that can be 256 times as large.
 */
export const availableBytes = ({ bavail, frsize }: Pick<StatsFs, 'bavail' | 'frsize'>): number =>
  Math.min(bavail * frsize, Number.MAX_SAFE_INTEGER);

export const freeSpace = async (directory: string): Promise<number> =>
  availableBytes(await statfs(directory));
