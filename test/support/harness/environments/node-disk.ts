// One node's disk. If the host allows it, this is a loop-mounted ext4 image that supports power
// cuts, which keep only durable data. Otherwise it is a plain directory.
import {
  closeSync,
  existsSync,
  fsyncSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { rm, statfs } from 'node:fs/promises';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { pollUntil } from '../../poll.ts';
import type { TestbedNode, NodeDisk } from './testbed.ts';
import { run, whyNoProgram } from './command.ts';
import type { ControlPage } from './control-page.ts';
import { compile } from './native-code.ts';

/** The image is sparse and uses only the space that was ever written. */
const imageBytes = 1024 ** 3;
// By default ext4 syncs a file that is renamed over another and commits its journal every 5 s. Both
// would hide a missing sync.
const mountOptions = 'loop,noatime,noauto_da_alloc,commit=60';

/** Appends until no block is free. */
const fillArgs = ['if=/dev/zero', 'bs=4096', 'oflag=append', 'conv=notrunc', 'status=none'];

/** An ext4 image, mounted at its node's data directory. */
export class Volume {
  readonly directory: string;
  readonly #image: string;
  readonly #powerCut: string;

  private constructor(directory: string, powerCut: string) {
    this.directory = directory;
    this.#image = `${directory}.img`;
    this.#powerCut = powerCut;
  }

  static async create(directory: string, powerCut: string): Promise<Volume> {
    const volume = new Volume(directory, powerCut);
    const file = openSync(volume.#image, 'wx');
    ftruncateSync(file, imageBytes);
    closeSync(file);
    // Initialize everything now, so that the kernel does no lazy initialization during a run.
    const layout = ['-N', '16384', '-m', '0', '-J', 'size=32'];
    layout.push('-E', 'lazy_itable_init=0,lazy_journal_init=0,nodiscard');
    await run('mkfs.ext4', ['-q', '-F', ...layout, volume.#image]);
    mkdirSync(directory);
    await volume.#mount();
    return volume;
  }

  #mount(): Promise<string> {
    return run('mount', ['-t', 'ext4', '-o', mountOptions, this.#image, this.directory]);
  }

  /** All processes that write to the volume must have exited. */
  async cutPower(): Promise<void> {
    await run(this.#powerCut, [this.directory]);
    await this.#unmount();
    await this.#mount();
  }

  /** Allocates blocks without writing them, which is instant and uses no space on the host. */
  async fill(leaveBytes: number): Promise<void> {
    await this.clear();
    const { bavail, bsize } = await statfs(this.directory);
    const bytes = bavail * bsize - leaveBytes;
    if (bytes <= 0) return;
    // The file system needs a few blocks for the file's metadata.
    const overhead = 64 * bsize;
    await run('fallocate', ['-l', String(Math.max(bsize, bytes - overhead)), this.#filler]);
    if (leaveBytes === 0)
      await run('dd', [...fillArgs, `of=${this.#filler}`]).catch(() => undefined);
  }

  async clear(): Promise<void> {
    await rm(this.#filler, { force: true });
  }

  get #filler(): string {
    return join(this.directory, 'filler');
  }

  async remove(): Promise<void> {
    await this.#unmount();
    rmSync(this.#image);
  }

  async #unmount(): Promise<void> {
    const busyMs = 10_000;
    await pollUntil(() => run('umount', [this.directory]).then(() => true), {
      what: `${this.directory} to be unmounted`,
      timeoutMs: busyMs,
      everyMs: 20,
    });
    // A starting container briefly holds a copy of all mounts, which keeps the file system in use.
    // Mounting it again then would return the instance that was shut down.
    await pollUntil(async () => (await run('losetup', ['--associated', this.#image])) === '', {
      what: `the last mount of ${this.#image} to go`,
      timeoutMs: busyMs,
      everyMs: 20,
    });
  }
}

/** Compiles the power cut helper and tests it on a volume. Rejects with the reason if it fails. */
export async function preparePowerCut(directory: string): Promise<string> {
  if (process.getuid?.() !== 0) throw new Error('mounting needs root');
  const missing = ['mkfs.ext4', 'mount', 'umount', 'losetup', 'fallocate']
    .map(whyNoProgram)
    .find(Boolean);
  if (missing !== undefined) throw new Error(missing);
  const powerCut = await compile('power-cut.c', directory);
  const volume = await Volume.create(join(directory, 'probe'), powerCut);
  try {
    const synced = join(volume.directory, 'synced');
    writeFileSync(synced, 'stays', { flush: true });
    const lost = await losesUnsynced(volume, () => volume.cutPower());
    if (!lost) throw new Error('unsynced data survived a power cut');
    if (readFileSync(synced, 'utf8') !== 'stays') throw new Error('synced data was lost');
    return powerCut;
  } finally {
    await volume.remove();
  }
}

/** Whether `cut` loses a file, or its contents, that was written without a sync just before. */
async function losesUnsynced(volume: Volume, cut: () => Promise<void>): Promise<boolean> {
  const file = join(volume.directory, 'unsynced');
  const bytes = randomBytes(64 * 1024);
  writeFileSync(file, bytes);
  await cut();
  const left = existsSync(file) ? readFileSync(file) : Buffer.alloc(0);
  rmSync(file, { force: true });
  return !left.equals(bytes);
}

/** Creates the directory durably before a server uses it, as host provisioning would. */
export function makeDataDir(dataDir: string): void {
  mkdirSync(dataDir, { recursive: true });
  syncDirectory(join(dataDir, '..'));
}

function syncDirectory(directory: string): void {
  const file = openSync(directory, 'r');
  fsyncSync(file);
  closeSync(file);
}

export interface DiskParts {
  readonly node: TestbedNode;
  readonly volume: Volume | undefined;
  readonly page: ControlPage | undefined;
  /** Why the volume or the control page is unavailable. */
  readonly reasons: { readonly power: string; readonly slowDisk: string };
}

export function createDisk({ node, volume, page, reasons }: DiskParts): NodeDisk {
  return {
    cutPower: async () => {
      if (volume === undefined) throw new Error(reasons.power);
      // First, so that no sync of the node can make the unsynced file durable.
      await node.kill();
      return losesUnsynced(volume, () => volume.cutPower());
    },
    slow: (delayMs) => {
      if (page === undefined) return Promise.reject(new Error(reasons.slowDisk));
      if (!(delayMs >= 0 && delayMs <= 60_000)) {
        return Promise.reject(new RangeError(`a write waits 0 to 60000 ms, not ${delayMs}`));
      }
      page.write('syncDelayUs', Math.round(delayMs * 1000));
      return Promise.resolve();
    },
    fail: (which) => {
      if (page === undefined) return Promise.reject(new Error(reasons.slowDisk));
      page.write('failsWrites', which === 'all' ? -1 : 1);
      return Promise.resolve();
    },
    restore: () => {
      page?.write('syncDelayUs', 0);
      page?.write('failsWrites', 0);
      return Promise.resolve();
    },
    delayed: () => Promise.resolve(page?.read('delayedSyncs') ?? 0),
    failed: () => Promise.resolve(page?.read('failedWrites') ?? 0),
    fill: (leaveBytes) => volume?.fill(leaveBytes) ?? Promise.reject(new Error(reasons.power)),
    clear: () => volume?.clear() ?? Promise.resolve(),
    wipe: () => {
      if (node.running) return Promise.reject(new Error(`${node.id} runs: its disk is in use`));
      for (const name of readdirSync(node.dataDir)) {
        rmSync(join(node.dataDir, name), { recursive: true, force: true });
      }
      // Sync, so that a later power cut does not restore the files.
      syncDirectory(node.dataDir);
      return Promise.resolve();
    },
  };
}
