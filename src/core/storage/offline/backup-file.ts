// Backup files. A backup is written under a temporary name, synced, read back and verified before
// it is renamed. The target path therefore always holds a complete backup, either the previous or
// the new one.
import { existsSync, statSync } from 'node:fs';
import { type FileHandle, open, rename, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { FIRST_LEVEL, NEWEST_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { regularFilePath } from '../../../shared/lib/regular-file.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { type BackupPart, type BackupFileInfo, decodeBackup } from '../../ports/backup-stream.ts';
import { SnapshotFormatError, type StreamHeader } from '../../ports/snapshot-stream.ts';
import { requireKnownLevel, stateHasher, type StoredRecord } from '../../registry/index.ts';
import { diskFiles } from '../wal/wal-files.ts';
import { TrialLoad } from './trial-load.ts';

/**
 * `save` verifies in bounded memory, and accepts a backup of a newer cluster without loading it, so
 * that an upgrade of the nodes does not stop a backup job.
 */
type Purpose = 'save' | 'restore';

const RETAINED_BYTES = { save: 4 << 20, restore: Number.POSITIVE_INFINITY } as const;

/** Summary of a verified backup. */
export interface BackupSummary {
  readonly fileInfo: BackupFileInfo;
  readonly header: StreamHeader;
  readonly records: number;
  readonly bytes: number;
}

/** The file is not an intact backup. The message gives the problem and its location. */
export class CorruptBackupError extends Error {
  override readonly name = 'CorruptBackupError';
  readonly exitCode = EXIT.damagedData;

  constructor(path: string, cause: unknown) {
    super(`${path} is not an intact backup: ${messageOf(cause)}`, { cause });
  }
}

/** The file is compressed with gzip. It may contain an intact backup. */
export class CompressedBackupError extends CorruptBackupError {}

const GZIP_MAGIC = Buffer.of(0x1f, 0x8b, 0x08);

const SAVE_REMEDY = 'specify a file name, or - for standard output';

export type ExistingBackup = Pick<BackupSummary, 'fileInfo' | 'header'>;

/**
 * Returns the backup that writing to `path` would replace, or undefined for a missing or empty
 * file. Throws for anything else. Reads only as far as the backup header.
 */
export async function replaceableBackup(path: string): Promise<ExistingBackup | undefined> {
  const target = regularFilePath(path, SAVE_REMEDY);
  if (!existsSync(target) || statSync(target).size === 0) return undefined;
  let problem = 'is not a backup';
  try {
    await using file = await open(target, 'r');
    let fileInfo: BackupFileInfo | undefined;
    for await (const part of readSections(path, fileReader(file))) {
      if (part.kind === 'fileInfo') fileInfo = part.fileInfo;
      else if (part.kind === 'header' && fileInfo) return { fileInfo, header: part.header };
    }
  } catch (error) {
    if (!(error instanceof CorruptBackupError)) problem = `cannot be read (${messageOf(error)})`;
  }
  throw new Error(
    `${path} ${problem}, and will not be overwritten: remove it, or choose another path`,
  );
}

/**
 * Resolves once `path` is a durable, verified backup. An existing file is replaced only on success.
 * `suffix` names the temporary file, and `signal` aborts the verification. Throws errors from
 * `parts`, and CorruptBackupError if verification fails.
 */
export async function writeBackup(
  path: string,
  parts: AsyncIterable<Uint8Array>,
  suffix: string,
  signal?: AbortSignal,
): Promise<BackupSummary> {
  const target = regularFilePath(path, SAVE_REMEDY);
  const tempPath = `${target}.${suffix}.partial`;
  await requireDirectory(target);
  const file = await open(tempPath, 'wx', 0o600);
  try {
    try {
      for await (const part of parts) await file.writeFile(part);
      await file.sync();
    } finally {
      await file.close();
    }
    const summary = await verifyBackup(tempPath, signal, 'save');
    await rename(tempPath, target);
    // Windows cannot sync a directory.
    if (process.platform !== 'win32') await diskFiles.syncDirectory(dirname(target));
    return summary;
  } catch (error) {
    await rm(tempPath, { force: true });
    throw error;
  }
}

const isDirectory = (path: string): Promise<boolean> =>
  stat(path).then(
    (found) => found.isDirectory(),
    () => false,
  );

/**
 * Checks the target before any request to the cluster, so that the error names the user's path and
 * not the temporary file.
 */
async function requireDirectory(target: string): Promise<void> {
  const directory = dirname(target);
  if (!(await isDirectory(directory)))
    throw new Error(`${directory} is not a directory: create it first`);
}

/**
 * Reads the whole file and verifies checksums, record count and state hash, and that a node can
 * load the records. Throws CorruptBackupError or UnknownFormatError.
 */
export async function verifyBackup(
  path: string,
  signal?: AbortSignal,
  purpose: Purpose = 'restore',
): Promise<BackupSummary> {
  await using file = await open(path, 'r');
  return await verifyContents(path, fileReader(file), () => signal?.throwIfAborted(), purpose);
}

/**
 * Like verifyBackup, in one pass over a stream that `name` stands for in errors. `onRecords`
 * receives each block of records.
 */
export async function verifyStream(
  name: string,
  stream: AsyncIterable<Uint8Array>,
  onRecords?: OnRecords,
  purpose?: Purpose,
): Promise<BackupSummary> {
  const chunks = stream[Symbol.asyncIterator]();
  let rest: Uint8Array = new Uint8Array(0);
  const read = async (count: number): Promise<Buffer> => {
    const parts = [rest];
    for (let length = rest.length; length < count;) {
      const next = await chunks.next();
      if (next.done === true) break;
      parts.push(next.value);
      length += next.value.length;
    }
    const bytes = Buffer.concat(parts);
    rest = bytes.subarray(count);
    return bytes.subarray(0, count);
  };
  try {
    return await verifyContents(name, read, onRecords, purpose);
  } finally {
    await chunks.return?.();
  }
}

/**
 * A verified backup that is kept open, so reads use the same file even if a newer backup replaces
 * its path. Consumers must check the hash again, because the file could be modified in place.
 */
export class VerifiedBackup {
  readonly summary: BackupSummary;
  readonly #path: string;
  readonly #file: FileHandle;

  private constructor(path: string, file: FileHandle, summary: BackupSummary) {
    this.#path = path;
    this.#file = file;
    this.summary = summary;
  }

  /** Throws the same errors as verifyBackup. */
  static async open(path: string): Promise<VerifiedBackup> {
    const file = await open(path, 'r');
    try {
      return new VerifiedBackup(path, file, await verifyContents(path, fileReader(file)));
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Yields all records in blocks, from the start on each call. Throws CorruptBackupError. */
  async *records(): AsyncGenerator<readonly StoredRecord[], void, undefined> {
    for await (const part of readSections(this.#path, fileReader(this.#file)))
      if (part.kind === 'records') yield part.records;
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

/** Resolves with the next `count` bytes, or fewer at the end. */
type Read = (count: number) => Promise<Buffer>;
type OnRecords = (records: readonly StoredRecord[]) => void;

async function verifyContents(
  path: string,
  read: Read,
  onRecords?: OnRecords,
  purpose: Purpose = 'restore',
): Promise<BackupSummary> {
  let bytes = 0;
  const countingRead: Read = async (count) => {
    const part = await read(count);
    bytes += part.length;
    return part;
  };
  const hasher = stateHasher();
  let fileInfo: BackupFileInfo | undefined;
  let header: StreamHeader | undefined;
  let trial: TrialLoad | undefined;
  let records = 0;
  let total = 0;
  for await (const part of readSections(path, countingRead)) {
    if (part.kind === 'fileInfo') fileInfo = part.fileInfo;
    else if (part.kind === 'header') {
      header = part.header;
      const { level = FIRST_LEVEL } = header.meta;
      if (purpose === 'restore') requireKnownLevel(level, path);
      if (level <= NEWEST_LEVEL) trial = new TrialLoad(header.meta, RETAINED_BYTES[purpose]);
    } else if (part.kind === 'end') total = part.total;
    else {
      for (const record of part.records) hasher.add(record);
      records += part.records.length;
      onRecords?.(part.records);
      await trial?.add(part.records);
    }
  }
  if (fileInfo === undefined || header === undefined) {
    throw new CorruptBackupError(path, 'it has no header');
  }
  if (records !== total) {
    throw new CorruptBackupError(path, `it holds ${records} records instead of ${total}`);
  }
  const { hash: expected } = header.meta;
  const hash = hasher.hash(header.meta);
  if (hash !== expected) {
    const detail = `its records have the hash ${hash} instead of ${expected}`;
    throw new CorruptBackupError(path, `${detail}: the state store it was taken from is corrupt`);
  }
  const problem = await trial?.finish();
  if (problem !== undefined)
    throw new CorruptBackupError(path, `a node cannot load it: ${problem}`);
  return { fileInfo, header, records, bytes };
}

function fileReader(file: FileHandle): Read {
  let at = 0;
  return async (count) => {
    const bytes = Buffer.allocUnsafeSlow(count);
    let done = 0;
    while (done < count) {
      const { bytesRead } = await file.read(bytes, done, count - done, at);
      if (bytesRead === 0) break;
      done += bytesRead;
      at += bytesRead;
    }
    return bytes.subarray(0, done);
  };
}

async function* readSections(
  path: string,
  read: Read,
): AsyncGenerator<BackupPart, void, undefined> {
  let isGzip: boolean | undefined;
  try {
    yield* decodeBackup(async (count) => {
      const bytes = await read(count);
      isGzip ??= GZIP_MAGIC.equals(bytes.subarray(0, GZIP_MAGIC.length));
      return bytes;
    });
  } catch (error) {
    if (isGzip === true) throw new CompressedBackupError(path, 'it is gzip-compressed');
    if (error instanceof UnknownFormatError) throw error.in(path);
    if (!(error instanceof SnapshotFormatError)) throw error;
    throw new CorruptBackupError(path, error);
  }
}
