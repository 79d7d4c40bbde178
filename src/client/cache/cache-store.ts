// Reads and writes the cache file: a line with the format and a checksum, then the entries as JSON.
import { createHash } from 'node:crypto';
import type { Stats } from 'node:fs';
import { lstat, mkdir, open, readdir, readFile, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { randomHex } from '../core/process.ts';

export interface CacheEntry<Value = unknown> {
  /** When the registry last confirmed the value, as Unix time. */
  readonly confirmedAtMs: number;
  readonly value: Value;
}

export type CacheEntries = Map<string, CacheEntry>;

const MAGIC = 'rollcall-cache ';
const FORMAT = `${MAGIC}1`;
export const MAX_CACHE_BYTES = 4 * 1024 * 1024;
/** Leaves space for the first line and the brackets. */
const MAX_ENTRY_BYTES = MAX_CACHE_BYTES - 128;
/** A temporary file of this age belongs to a process that exited while it wrote. */
const ABANDONED_MS = 60_000;
const WORLD_WRITABLE = 0o002;

const headerOf = (json: string): string =>
  `${FORMAT} ${createHash('sha256').update(json).digest('hex')}`;

/** Resolves with undefined if there is no file. Rejects for a device, a directory or a link. */
async function regularFile(path: string): Promise<Stats | undefined> {
  const stats = await lstat(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return undefined;
    throw error;
  });
  if (stats?.isFile() === false) throw new Error('it is not a regular file: choose another path');
  return stats;
}

/** A mistaken path must not destroy a file. A truncated cache file may be replaced. */
async function rejectOtherContent(path: string): Promise<void> {
  const file = await open(path);
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(MAGIC.length));
    if (!MAGIC.startsWith(buffer.toString('latin1', 0, bytesRead)))
      throw new Error('it has other content, and is left unchanged: choose another path');
  } finally {
    await file.close();
  }
}

/** A missing file has no entries. Rejects with the reason if the file must not be used. */
export async function readEntries(path: string): Promise<CacheEntries> {
  const stats = await regularFile(path);
  if (stats === undefined) return new Map();
  // The file decides where requests go. Windows has no user ids.
  const uid = process.getuid?.();
  if (uid !== undefined && (![0, uid].includes(stats.uid) || (stats.mode & WORLD_WRITABLE) !== 0))
    throw new Error('another user can write to it');
  if (stats.size > MAX_CACHE_BYTES) throw new Error(`it exceeds ${MAX_CACHE_BYTES} bytes`);
  const [header, json = ''] = (await readFile(path, 'utf8')).split('\n', 2);
  if (header !== headerOf(json)) throw new Error('it is corrupt or has an unknown format');
  return new Map(JSON.parse(json) as [string, CacheEntry][]);
}

/**
 * Replaces the file atomically with the newest entries that fit. Resolves with the keys of the
 * others.
 */
export async function writeEntries(path: string, entries: CacheEntries): Promise<string[]> {
  const texts: string[] = [];
  const omitted: string[] = [];
  let freeBytes = MAX_ENTRY_BYTES;
  for (const pair of [...entries].toSorted(([, a], [, b]) => b.confirmedAtMs - a.confirmedAtMs)) {
    const text = JSON.stringify(pair);
    const sizeBytes = Buffer.byteLength(text) + 1;
    if (sizeBytes > freeBytes) omitted.push(pair[0]);
    else {
      texts.push(text);
      freeBytes -= sizeBytes;
    }
  }
  const json = `[${texts.join(',')}]`;
  if ((await regularFile(path)) !== undefined) await rejectOtherContent(path);
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  const temporary = `${path}.${randomHex(8)}.tmp`;
  try {
    const file = await open(temporary, 'wx', 0o600);
    try {
      await file.writeFile(`${headerOf(json)}\n${json}\n`);
      await file.datasync();
    } finally {
      await file.close();
    }
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
  return omitted;
}

/** Removes the temporary files of writes that never finished. */
export async function removeAbandoned(path: string, unixNowMs: number): Promise<void> {
  for (const name of await readdir(dirname(path))) {
    if (/^(.*)\.[0-9a-f]{16}\.tmp$/.exec(name)?.[1] !== basename(path)) continue;
    const file = join(dirname(path), name);
    if (unixNowMs - (await lstat(file)).mtimeMs > ABANDONED_MS) await rm(file, { force: true });
  }
}
