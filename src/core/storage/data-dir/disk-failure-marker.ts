// The marker file that a node leaves after a disk failure. The next start verifies all data before
// serving, logs the verification and removes the marker. The marker takes effect even if its
// contents are corrupt, because it is written to a failing disk.
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errorCode } from '../../../shared/lib/errors.ts';
import { DiskError } from '../errors.ts';
import type { Identity } from './identity.ts';
import { diskFiles } from '../wal/wal-files.ts';

export const FAILURE_MARKER = 'disk-error.json';

const maxReasonCharacters = 4096;

export interface FailureMarker {
  readonly reason: string;
  readonly unixTimeMs: number;
  /** The incarnation whose log appears intact but has lost entries, according to other members. */
  readonly lostIncarnation?: string | undefined;
}

/** Writes the marker durably. Rejects if the disk cannot take this write either. */
export async function writeFailureMarker(
  directory: string,
  { reason, unixTimeMs, lostIncarnation }: FailureMarker,
): Promise<void> {
  const path = join(directory, FAILURE_MARKER);
  await diskFiles.remove(path);
  const file = await diskFiles.open(path, 'create');
  try {
    const at = new Date(unixTimeMs).toISOString();
    const text = JSON.stringify({
      at,
      reason: reason.slice(0, maxReasonCharacters),
      ...(lostIncarnation === undefined ? {} : { lost_log_of: lostIncarnation }),
    });
    await file.write(Buffer.from(`${text}\n`), 0);
    await file.sync();
  } finally {
    await file.close();
  }
  await diskFiles.syncDirectory(directory);
}

/** Returns the marker's text, or undefined if there is no marker. */
export async function readFailureMarker(directory: string): Promise<string | undefined> {
  try {
    const text = await readFile(join(directory, FAILURE_MARKER), 'utf8');
    return text.slice(0, 2 * maxReasonCharacters).trim();
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined;
    return 'the marker file cannot be read';
  }
}

/**
 * Returns the reason if the marker records that this incarnation's log is lost, otherwise
 * undefined.
 */
export async function lostLogReason(
  directory: string,
  { incarnation }: Pick<Identity, 'incarnation'>,
): Promise<string | undefined> {
  try {
    const text = await readFile(join(directory, FAILURE_MARKER), 'utf8');
    const marker = (JSON.parse(text) ?? {}) as Readonly<Record<string, unknown>>;
    return marker['lost_log_of'] === incarnation ? String(marker['reason']) : undefined;
  } catch {
    // The marker may be corrupt. Members that know of the loss will report it again.
    return undefined;
  }
}

/**
 * Durable when it resolves.
 * @throws DiskError (exit code 10)
 */
export async function removeFailureMarker(directory: string): Promise<void> {
  try {
    await rm(join(directory, FAILURE_MARKER), { force: true });
    await diskFiles.syncDirectory(directory);
  } catch (error) {
    throw new DiskError(`Removing ${join(directory, FAILURE_MARKER)}`, error);
  }
}
