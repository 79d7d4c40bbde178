// A file layer for the state store that copies the real directory at each step, both as a process
// crash would leave it and as a power cut would (without unsynced data and directory entries).
import { cp, mkdtemp, readdir, rm, stat, truncate } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { stateFiles, type StateFiles } from '../../src/core/storage/state/state-files.ts';

export interface CrashCopy {
  /** For example `before rename state.incoming`, with the suffix `, power` for a power cut. */
  readonly label: string;
  /** The test's label for its current phase. */
  readonly phase: string;
  readonly directory: string;
}

export class CrashRecorder implements StateFiles {
  phase = '';
  readonly copies: CrashCopy[] = [];
  readonly #root: string;
  readonly #target: string;
  /** The synced size of each inode, and the inodes whose directory entries were synced. */
  readonly #bytes = new Map<number, number>();
  readonly #names = new Set<number>();
  /** LevelDB keeps its open store durable, so only staged files need an explicit sync. */
  readonly #staged = new Set<number>();

  /** Copies of `root` are written under `target`. */
  constructor(root: string, target: string) {
    this.#root = root;
    this.#target = target;
  }

  makeDirectory(directory: string): Promise<void> {
    return this.#step(`make ${this.#relative(directory)}`, () =>
      stateFiles.makeDirectory(directory),
    );
  }

  list(directory: string): Promise<readonly string[]> {
    return stateFiles.list(directory);
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#step(`rename ${this.#relative(from)}`, () => stateFiles.rename(from, to));
  }

  async remove(path: string): Promise<void> {
    await this.#step(`remove ${this.#relative(path)}`, () => stateFiles.remove(path));
  }

  async write(path: string, bytes: Uint8Array): Promise<void> {
    await this.#step(`write ${this.#relative(path)}`, () => stateFiles.write(path, bytes));
  }

  async syncFile(path: string): Promise<void> {
    await stateFiles.syncFile(path);
    const { ino, size } = await stat(path);
    this.#bytes.set(ino, size);
  }

  async syncDirectory(directory: string): Promise<void> {
    await this.#step(`sync ${this.#relative(directory)}`, () =>
      stateFiles.syncDirectory(directory),
    );
    for (const name of await readdir(directory)) {
      this.#names.add((await stat(join(directory, name))).ino);
    }
  }

  #relative(path: string): string {
    return path === this.#root ? 'parent' : path.slice(this.#root.length + 1);
  }

  /** The state after one step is the state before the next. */
  async #step(step: string, run: () => Promise<void>): Promise<void> {
    await this.keep(`before ${step}`);
    await run();
  }

  /** Copies the current directory contents. */
  async keep(label: string): Promise<void> {
    await this.#trackStaged();
    await this.#copy(label);
    await this.#cutPower(await this.#copy(`${label}, power`));
  }

  async #copy(label: string): Promise<string> {
    for (;;) {
      const directory = await mkdtemp(join(this.#target, 'copy-'));
      try {
        await cp(this.#root, directory, { recursive: true });
        this.copies.push({ label, phase: this.phase, directory });
        return directory;
      } catch (error) {
        // LevelDB deletes obsolete files in the background; retry the copy if it did.
        if (!isNotFound(error)) throw error;
      }
    }
  }

  async #trackStaged(): Promise<void> {
    for (const { path, ino } of await filesBelow(this.#root)) {
      if (dirname(path).endsWith('.incoming')) this.#staged.add(ino);
    }
  }

  async #cutPower(copy: string): Promise<void> {
    for (const { path, ino, size } of await filesBelow(this.#root)) {
      if (!this.#staged.has(ino)) continue;
      const copied = join(copy, path.slice(this.#root.length));
      if (!this.#names.has(ino)) await rm(copied, { force: true });
      else if (this.#bytes.get(ino) !== size) await truncate(copied, 0);
    }
  }
}

interface FileInfo {
  readonly path: string;
  readonly ino: number;
  readonly size: number;
}

async function filesBelow(directory: string): Promise<readonly FileInfo[]> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const found: FileInfo[] = [];
  for (const entry of entries.filter((candidate) => candidate.isFile())) {
    const path = join(entry.parentPath, entry.name);
    try {
      const { ino, size } = await stat(path);
      found.push({ path, ino, size });
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  }
  return found;
}

function isNotFound(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ENOENT';
}
