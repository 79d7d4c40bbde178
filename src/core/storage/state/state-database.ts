// Opens the LevelDB directory of a state store and verifies all of its contents before use.
import { setTimeout as delay } from 'node:timers/promises';
import { ClassicLevel } from 'classic-level';
import { assert, InvariantError } from '../../../shared/lib/assert.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import type { StoredState } from '../../ports/ports.ts';
import type { StoredRecord } from '../../registry/index.ts';
import { resourceErrorOf, isOutOfSpace } from '../errors.ts';
import { decodeMeta, metaKey, registryKey, type StateMeta } from './keys.ts';
import { DATA_FILE_PATTERN, type StateFiles } from './state-files.ts';
import {
  type ContentBuilder,
  contentBuilder,
  type ContentOptions,
  type FoundState,
  validateState,
  FOREIGN_REASON,
  describeError,
} from './state-validation.ts';

export type Database = ClassicLevel<string, Uint8Array>;

// Iterator buffer size. The default of 16 KiB makes a scan several times slower.
const scanBlockBytes = 1024 * 1024;
const scanRows = 4096;
/** A killed process keeps the lock until its pending disk I/O completes. */
const lockTimeoutMs = 30_000;
const lockPollMs = 50;

export type OpenResult =
  | { readonly kind: 'verified'; readonly database: Database; readonly atOpen: StoredState }
  | {
      readonly kind: 'unusable';
      readonly reason: string;
      /**
       * The state is intact, but this node neither wrote it nor received it as a snapshot. It may
       * be another node's only copy.
       */
      readonly foreign?: boolean;
    };

export interface VerifyOptions extends ContentOptions {
  /** This node's incarnation. A state written by another incarnation is foreign. */
  readonly owner: string;
  readonly files: StateFiles;
  /** Reads the directory in a child process first, and describes the crash if there is one. */
  readonly detectCrash: (directory: string) => Promise<string | undefined>;
}

/**
 * The directory must exist.
 * @throws UnknownFormatError
 */
export async function openVerified(directory: string, options: VerifyOptions): Promise<OpenResult> {
  const names = await options.files.list(directory);
  // Without CURRENT, LevelDB would create a new database and delete the existing tables.
  if (!names.includes('CURRENT') && names.some((name) => DATA_FILE_PATTERN.test(name))) {
    return { kind: 'unusable', reason: 'its CURRENT file is missing' };
  }
  const crash = names.length === 0 ? undefined : await options.detectCrash(directory);
  if (crash !== undefined) return { kind: 'unusable', reason: crash };
  const database = databaseAt(directory);
  try {
    await openWhenUnlocked(database);
    const found = await scan(database, contentBuilder(options));
    const outcome = found.kind === 'invalid' ? found.reason : validateState(found, options);
    if (typeof outcome === 'object') return { kind: 'verified', database, atOpen: outcome };
    await database.close();
    return { kind: 'unusable', reason: outcome, foreign: outcome === FOREIGN_REASON };
  } catch (error) {
    if (error instanceof InvariantError) throw error;
    await database.close().catch(() => undefined);
    if (error instanceof UnknownFormatError) throw error.in(`the state store in ${directory}`);
    // A lack of disk space, file descriptors or permissions does not indicate corruption.
    if (isOutOfSpace(error) || resourceErrorOf(error) !== undefined) throw error;
    return { kind: 'unusable', reason: `LevelDB failed: ${describeError(error)}` };
  }
}

export function databaseAt(directory: string): Database {
  return new ClassicLevel(directory, { keyEncoding: 'utf8', valueEncoding: 'view' });
}

/**
 * Waits for LevelDB's lock. A locked directory is healthy and in use, so it is never discarded. The
 * holder may be the child process (state-probe.ts) of a killed node, which is about to exit.
 */
async function openWhenUnlocked(database: Database): Promise<void> {
  const deadline = performance.now() + lockTimeoutMs;
  for (;;) {
    try {
      await database.open();
      return;
    } catch (error) {
      const reason = describeError(error);
      if (!reason.includes('LEVEL_LOCKED')) throw error;
      const heldBySelf = reason.includes('already held by process');
      assert(!heldBySelf && performance.now() < deadline, 'the state store is already open');
      await delay(lockPollMs);
    }
  }
}

type ScanResult =
  | { readonly kind: 'invalid'; readonly reason: string }
  | (FoundState & { readonly kind: 'records' });

async function scan(database: Database, content: ContentBuilder): Promise<ScanResult> {
  let state: StateMeta | 'damaged' | undefined;
  let hasUnknownKey = false;
  let count = 0;
  const iterator = database.iterator({ highWaterMarkBytes: scanBlockBytes });
  try {
    let rows = await iterator.nextv(scanRows);
    while (rows.length > 0) {
      // Prefetch: LevelDB reads the next rows on another thread while these are processed.
      const following = iterator.nextv(scanRows);
      // If decoding throws below (on rows from a later version), the prefetch is never awaited and
      // must not become an unhandled rejection.
      following.catch(() => undefined);
      const records: StoredRecord[] = [];
      for (const [key, value] of rows) {
        const storedKey = registryKey(key);
        if (key === metaKey) state = decodeMeta(value) ?? 'damaged';
        else if (storedKey === undefined) hasUnknownKey = true;
        else records.push({ key: storedKey, value });
      }
      content.add(records);
      count += records.length;
      rows = await following;
    }
  } finally {
    await iterator.close();
  }
  if (hasUnknownKey) return invalid('it contains an unknown key');
  if (state === 'damaged') return invalid('its metadata does not match its checksum');
  if (state === undefined && count > 0) return invalid('it holds records without metadata');
  return { kind: 'records', state, content };
}

function invalid(reason: string): ScanResult {
  return { kind: 'invalid', reason };
}
