// The scheduled backups of one node in a directory that may hold other files. They are ordered by a
// sequence number, so that a wrong clock cannot make the newest look like the oldest.
import { randomBytes } from 'node:crypto';
import { mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  type BackupSummary,
  CorruptBackupError,
  verifyBackup,
  writeBackup,
} from './backup-file.ts';

/**
 * A restored or recreated cluster has a new uuid and so starts a new series. An empty cluster
 * therefore never rotates away the backups of its predecessor.
 */
export interface SeriesOwner {
  readonly clusterId: string;
  readonly clusterUuid: string;
  readonly nodeId: string;
}

export interface StoredBackup extends BackupSummary {
  readonly path: string;
}

interface SeriesFile {
  readonly path: string;
  readonly sequence: number;
  /** The temporary file of an interrupted backup. */
  readonly isPartial: boolean;
}

/** What follows the owner in a file name. Ids are DNS labels, so they contain no underscore. */
const NAME_SUFFIX = /^(\d{6,15})_\d{8}T\d{6}Z\.backup(\.[0-9a-f]{8}\.partial)?$/;

export class BackupSeries {
  readonly #directory: string;
  readonly #prefix: string;
  readonly #corrupt = new Set<string>();
  /** Continues the numbering if an archiving job moves all files away. */
  #lastSequence = 0;

  constructor(directory: string, { clusterId, clusterUuid, nodeId }: SeriesOwner) {
    this.#directory = directory;
    this.#prefix = `${clusterId}_${clusterUuid.slice(0, 8)}_${nodeId}_`;
  }

  /**
   * Returns the newest backup that passes verification, and calls `onInvalid` for each newer one.
   */
  async newest(
    onInvalid: (error: unknown) => void,
    signal: AbortSignal,
  ): Promise<StoredBackup | undefined> {
    for (const { path } of (await this.#list()).filter(({ isPartial }) => !isPartial)) {
      try {
        return { ...(await verifyBackup(path, signal, 'save')), path };
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof CorruptBackupError) this.#corrupt.add(path);
        onInvalid(error);
      }
    }
    return undefined;
  }

  /** Creates the directory if it is missing, and deletes the temporary files of this series. */
  async prepare(): Promise<void> {
    for (const { path, sequence, isPartial } of await this.#list()) {
      if (isPartial) await rm(path, { force: true });
      else this.#lastSequence = Math.max(this.#lastSequence, sequence);
    }
  }

  /** Writes and verifies the next backup. Call `prepare` first. */
  async add(
    parts: AsyncIterable<Uint8Array>,
    unixMs: number,
    signal: AbortSignal,
  ): Promise<StoredBackup> {
    const sequence = String(this.#lastSequence + 1).padStart(6, '0');
    const time = new Date(unixMs).toISOString().replaceAll(/[-:]|\.\d+/g, '');
    const path = join(this.#directory, `${this.#prefix}${sequence}_${time}.backup`);
    const summary = await writeBackup(path, parts, randomBytes(4).toString('hex'), signal);
    this.#lastSequence += 1;
    return { ...summary, path };
  }

  /** Deletes all but `keep` backups: first those known to be corrupt, then the oldest. */
  async prune(keep: number): Promise<void> {
    const excess = (await this.#list())
      .filter(({ isPartial }) => !isPartial)
      .map(({ path }) => path)
      .toSorted((one, other) => Number(this.#corrupt.has(one)) - Number(this.#corrupt.has(other)))
      .slice(keep);
    // A file that cannot be deleted must not keep the others.
    const results = await Promise.allSettled(excess.map((path) => rm(path, { force: true })));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }

  /** Newest first. */
  async #list(): Promise<readonly SeriesFile[]> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    const files = (await readdir(this.#directory)).flatMap((name) => {
      if (!name.startsWith(this.#prefix)) return [];
      const [, sequence, partial] = NAME_SUFFIX.exec(name.slice(this.#prefix.length)) ?? [];
      if (sequence === undefined) return [];
      const path = join(this.#directory, name);
      return { path, sequence: Number(sequence), isPartial: partial !== undefined };
    });
    return files.toSorted((one, other) => other.sequence - one.sequence);
  }
}
