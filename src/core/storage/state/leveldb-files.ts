// Verifies the checksums in the raw files of a LevelDB directory. LevelDB silently drops an
// unreadable log tail and continues with the older state. That is acceptable at startup, where the
// Raft log replays the dropped writes, but an integrity check must report it.
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { matchesPrefix, storedChecksum, tableCorruption } from './leveldb-blocks.ts';

/** A corrupt file. */
export interface CorruptFile {
  readonly name: string;
  /** A fragment of an error message. */
  readonly reason: string;
}

const BLOCK_BYTES = 32_768;
const HEADER_BYTES = 7;

/**
 * The directory must exist. Skips text files, whose corruption is either harmless or prevents
 * LevelDB from opening.
 */
export async function findCorruptFiles(directory: string): Promise<readonly CorruptFile[]> {
  const found: CorruptFile[] = [];
  for (const name of (await readdir(directory)).toSorted()) {
    const check = /^(\d+\.log|MANIFEST-\d+)$/.test(name)
      ? logCorruption
      : /^\d+\.(ldb|sst)$/.test(name)
        ? tableCorruption
        : undefined;
    const reason = check?.(await readFile(join(directory, name)));
    if (reason !== undefined) found.push({ name, reason });
  }
  return found;
}

/**
 * Describes the corruption in a log or manifest (LevelDB's doc/log_format.md). A partially written
 * last record is not corruption; a complete record with an altered length is.
 */
export function logCorruption(log: Buffer): string | undefined {
  let at = 0;
  while (at + HEADER_BYTES <= log.length) {
    const remaining = BLOCK_BYTES - (at % BLOCK_BYTES);
    if (remaining < HEADER_BYTES) {
      if (log.subarray(at, at + remaining).some((byte) => byte !== 0)) return mismatchAt(at);
      at += remaining;
      continue;
    }
    const end = at + HEADER_BYTES + log.readUInt16LE(at + 4);
    if (end - at > remaining) return mismatchAt(at);
    const checksum = log.readUInt32LE(at);
    // The checksum covers the type byte and the payload.
    const content = log.subarray(at + 6, end);
    if (end > log.length) return matchesPrefix(content, checksum) ? mismatchAt(at) : undefined;
    if (storedChecksum(content) !== checksum) return mismatchAt(at);
    at = end;
  }
  return undefined;
}

const mismatchAt = (at: number): string => `the record at byte ${at} does not match its checksum`;
