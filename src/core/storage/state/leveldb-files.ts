// Verifies the checksums in the raw files of a LevelDB directory. LevelDB silently drops an
// unreadable log tail and continues with the older state. That is acceptable at startup, where the
// Raft log replays the dropped writes, but an integrity check must report it.
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hasFooter, matchesPrefix, storedChecksum, tableCorruption } from './leveldb-blocks.ts';
import { addedTables } from './leveldb-manifest.ts';

/** A corrupt file. */
export interface CorruptFile {
  readonly name: string;
  /** A fragment of an error message. */
  readonly reason: string;
}

const LOG = /^\d+\.log$/;
const MANIFEST = /^MANIFEST-\d+$/;
const TABLE = /^\d+\.(?:ldb|sst)$/;
const BLOCK_BYTES = 32_768;
const HEADER_BYTES = 7;

/**
 * The directory must exist. Skips text files, whose corruption is either harmless or prevents
 * LevelDB from opening.
 */
export async function findCorruptFiles(directory: string): Promise<readonly CorruptFile[]> {
  const found: CorruptFile[] = [];
  const names = (await readdir(directory)).toSorted();
  const read = (name: string): Promise<Buffer> => readFile(join(directory, name));
  const manifests = await Promise.all(names.filter((name) => MANIFEST.test(name)).map(read));
  const added = new Set(manifests.flatMap((manifest) => addedTables(readLog(manifest).content)));
  for (const name of names) {
    let reason: string | undefined;
    if (LOG.test(name) || MANIFEST.test(name)) reason = logCorruption(await read(name));
    else if (TABLE.test(name)) {
      const table = await read(name);
      // LevelDB abandons the table of a running compaction when it closes, and deletes it when it
      // opens again.
      if (hasFooter(table) || added.has(Number.parseInt(name, 10))) reason = tableCorruption(table);
    }
    if (reason !== undefined) found.push({ name, reason });
  }
  return found;
}

/**
 * Describes the corruption in a log or manifest (LevelDB's doc/log_format.md). A partially written
 * last record is not corruption; a complete record with an altered length is.
 */
export function logCorruption(log: Buffer): string | undefined {
  const { corruptAt } = readLog(log);
  if (corruptAt === undefined) return undefined;
  return `the record at byte ${corruptAt} does not match its checksum`;
}

/** `content` is the payloads of the intact records, joined. */
function readLog(log: Buffer): { readonly content: Buffer; readonly corruptAt?: number } {
  const payloads: Buffer[] = [];
  const result = (corruptAt?: number) => ({
    content: Buffer.concat(payloads),
    ...(corruptAt !== undefined && { corruptAt }),
  });
  let at = 0;
  while (at + HEADER_BYTES <= log.length) {
    const remaining = BLOCK_BYTES - (at % BLOCK_BYTES);
    if (remaining < HEADER_BYTES) {
      if (log.subarray(at, at + remaining).some((byte) => byte !== 0)) return result(at);
      at += remaining;
      continue;
    }
    const end = at + HEADER_BYTES + log.readUInt16LE(at + 4);
    if (end - at > remaining) return result(at);
    const checksum = log.readUInt32LE(at);
    // The checksum covers the type byte and the payload.
    const content = log.subarray(at + 6, end);
    if (end > log.length) return result(matchesPrefix(content, checksum) ? at : undefined);
    if (storedChecksum(content) !== checksum) return result(at);
    payloads.push(content.subarray(1));
    at = end;
  }
  return result();
}
