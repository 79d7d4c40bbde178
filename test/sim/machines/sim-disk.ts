// The simulated disk under the real write-ahead log. It wraps a MemoryDisk with latency, errors,
// stalls, a full disk, and torn writes on a crash or power failure. Data that a killed process was
// writing is in the page cache, and is certain to be durable only after it is written again.
import { DamagedLogError, DiskError } from '../../../src/core/storage/errors.ts';
import type { Random } from '../../../src/shared/lib/random.ts';
import { type DiskCall, MemoryDisk } from '../../support/memory-disk.ts';
import {
  type DamagedDisk,
  damageLog,
  type LogDamage,
  type LogPosition,
} from '../faults/log-damage.ts';
import type { Process, Timeline } from '../timeline.ts';

export interface DiskOptions {
  readonly timeline: Timeline;
  readonly random: Random;
  /** A write or sync takes between one and four times this long. */
  readonly writeMs: number;
  readonly torn: () => void;
}

/** Called with the position of a log read. */
type ReadFault = (position: LogPosition) => void;

const SECTOR = 512;
const READ_MS = 0.1;
const CAPACITY_BYTES = 1 << 30;

/** The polling interval of core/node/disk/disk-reserve.ts, plus time to write the backlog. */
const SPACE_SEEN_MS = 1250;

/** A read error while opening the log is reported as corruption. */
export const isDiskError = (error: unknown): boolean =>
  error instanceof DiskError || error instanceof DamagedLogError;

export class SimDisk {
  #files = new MemoryDisk();
  readonly #options: DiskOptions;
  readonly #inFlight = new Set<DiskCall>();
  /** The fault to inject during the next write. */
  #writeFault: (() => void) | undefined;
  /**
   * The fault to inject at the next read of entries. It is armed in two steps: the read request,
   * then its first bytes.
   */
  #entriesFault: ReadFault | undefined;
  #readFault: ReadFault | undefined;
  /** Minimum duration of a durable write. */
  syncMs = 0;
  /** No call completes before this time. */
  stalledUntilMs = 0;
  /**
   * Until this time a call may still be blocked by a stall or a full disk, even if the fault has
   * been healed.
   */
  heldUntilMs = 0;
  /** Number of upcoming calls of each kind that fail. */
  failWrites = 0;
  failReads = 0;
  /** Files whose reads fail. */
  readonly unreadable = new Set<string>();
  /** Files cannot grow, so no segment can be preallocated. */
  full = false;
  /** Number of injected errors. After one, the process may legitimately exit with a disk error. */
  failed = 0;
  /**
   * Number of calls that found the disk full. This may prevent a start, but must not end a process.
   */
  foundFull = 0;

  constructor(options: DiskOptions) {
    this.#options = options;
  }

  get files(): MemoryDisk {
    return this.#files;
  }

  /** Simulates statfs on a file system that is large enough for any run. */
  async freeSpace(process: Process): Promise<number> {
    await this.#options.timeline.sleep(READ_MS, process, `disk ${process.name} statfs`);
    if (this.full) return 0;
    const used = this.files.paths().reduce((sum, path) => sum + this.files.bytesOf(path).length, 0);
    return Math.max(0, CAPACITY_BYTES - used);
  }

  /** Whether an upcoming call will fail. */
  get fails(): boolean {
    return this.failWrites > 0 || this.failReads > 0;
  }

  /** Ends errors and stalls. Corruption remains. */
  heal(): void {
    this.syncMs = 0;
    this.stalledUntilMs = 0;
    this.failWrites = 0;
    this.failReads = 0;
    this.endFull();
  }

  /**
   * A node checks for free space once a second. Its log stays blocked until then, which can still
   * cost it the leadership.
   */
  endFull(): void {
    if (this.full) {
      this.heldUntilMs = Math.max(this.heldUntilMs, this.#options.timeline.nowMs + SPACE_SEEN_MS);
    }
    this.full = false;
  }

  /**
   * Resets the injected errors after a process has exited, so that they do not excuse the next one.
   */
  resetErrors(): void {
    this.failed = 0;
    this.foundFull = 0;
  }

  /** Runs `inject` just before the next entries are read back. */
  armRead(inject: ReadFault | undefined): void {
    this.#entriesFault = inject;
  }

  /** Entries are about to be read back. */
  entriesRead(): void {
    this.#readFault ??= this.#entriesFault;
    this.#entriesFault = undefined;
  }

  /** Replaces the disk with an empty one. */
  replace(): void {
    this.#files = new MemoryDisk();
    this.unreadable.clear();
    this.#inFlight.clear();
    this.#writeFault = undefined;
  }

  /** Attributes subsequent calls to this process. */
  attach(process: Process): void {
    this.files.fault = async (call) => {
      // The call list is only needed by tests that count calls.
      this.files.calls.length = 0;
      this.#inFlight.add(call);
      await this.#delay(call, process);
      this.#inFlight.delete(call);
      if (call.action === 'read') this.#injectAtRead(call);
      this.#failIfDue(call);
    };
  }

  /** Runs `inject` while the next write is in flight. */
  armWrite(inject: () => void): void {
    this.#writeFault = inject;
  }

  /** Drops the writes in flight. A partial write would reveal that the one before it was lost. */
  dropWrites(): void {
    this.#inFlight.clear();
  }

  /**
   * Simulates a crash. Any subset of the sectors in flight reaches the page cache and the medium. A
   * power failure also loses unsynced data, except for a random part.
   */
  crash(power: boolean): void {
    const { random, torn } = this.#options;
    const writes = [...this.#inFlight].filter(({ action }) => action === 'write');
    this.#inFlight.clear();
    this.#readFault = undefined;
    for (const { path, bytes, position } of writes) {
      if (bytes === undefined || position === undefined || !this.files.paths().includes(path)) {
        continue;
      }
      const cached = this.files.bytesOf(path);
      if (position + bytes.length > cached.length) continue;
      const share = random.next();
      const synced = random.next() < 0.5;
      for (let at = 0; at < bytes.length; at += SECTOR) {
        // A quarter of the writes are lost, a quarter complete, and half are torn.
        const written = share < 1 / 4 ? false : share < 1 / 2 || random.next() < 0.5;
        if (!written) continue;
        const sector = bytes.subarray(at, at + SECTOR);
        if (synced) this.files.tearWrite(path, position + at, sector);
        else cached.set(sector, position + at);
      }
      if (share >= 1 / 2 && bytes.length > SECTOR && bytes[0] !== 0) torn();
    }
    if (!power) return;
    const survival = random.next() < 0.5 ? 0 : random.next();
    this.files.cutPower(() => random.next() < survival);
  }

  /** Returns a description of the corruption, or undefined if this kind is not applicable. */
  damageLog(how: LogDamage, from: Omit<DamagedDisk, 'files' | 'unreadable'>): string | undefined {
    const { files, unreadable } = this;
    return damageLog(how, { ...from, files, unreadable }, this.#options.random);
  }

  #injectAtRead({ path, position = 0 }: DiskCall): void {
    const inject = this.#readFault;
    this.#readFault = undefined;
    inject?.({ path, position });
  }

  async #delay(call: DiskCall, process: Process): Promise<void> {
    const { timeline, random, writeMs } = this.#options;
    const reads = call.action === 'read' || call.action === 'open';
    const drawnMs = reads ? READ_MS : writeMs * (1 + 3 * random.next() ** 3);
    // Segments are preallocated in the background, so nothing waits for those writes.
    const waitedFor = call.action === 'write' && !isBlank(call);
    const durationMs = drawnMs + (waitedFor ? this.syncMs : 0);
    const endMs = Math.max(timeline.nowMs + durationMs, this.stalledUntilMs);
    this.heldUntilMs = Math.max(this.heldUntilMs, this.stalledUntilMs);
    if (this.#writeFault !== undefined && this.#isTearable(call)) {
      timeline.after(
        (endMs - timeline.nowMs) * random.next(),
        undefined,
        'inject',
        this.#writeFault,
      );
      this.#writeFault = undefined;
    }
    await timeline.sleep(endMs - timeline.nowMs, process, `disk ${process.name} ${call.action}`);
    // A stall that began in the meantime delays this call too.
    if (this.stalledUntilMs > timeline.nowMs) {
      this.heldUntilMs = Math.max(this.heldUntilMs, this.stalledUntilMs);
      const restMs = this.stalledUntilMs - timeline.nowMs;
      await timeline.sleep(restMs, process, `disk ${process.name} stall`);
    }
  }

  /**
   * Skips preallocated zeros, which are never read, and single-sector writes, which cannot tear.
   */
  #isTearable(call: DiskCall): boolean {
    const { bytes } = call;
    if (bytes === undefined || isBlank(call)) return false;
    return bytes.length > SECTOR || this.#options.random.next() < 0.3;
  }

  #failIfDue({ action, path, bytes, position }: DiskCall): void {
    const writes = action === 'write' || action === 'sync';
    if (this.full && action === 'write') {
      const end = (position ?? 0) + (bytes?.length ?? 0);
      if (end > this.files.bytesOf(path).length) {
        this.foundFull++;
        throw Object.assign(new Error('ENOSPC: the simulated disk is full'), { code: 'ENOSPC' });
      }
    }
    if (writes && this.failWrites > 0) {
      this.failWrites--;
      this.failed++;
      throw Object.assign(new Error('EIO: simulated write error'), { code: 'EIO' });
    }
    if (action === 'read' && (this.failReads > 0 || this.unreadable.has(path))) {
      if (!this.unreadable.has(path)) this.failReads--;
      this.failed++;
      throw Object.assign(new Error('EIO: simulated read error'), { code: 'EIO' });
    }
  }
}

/** Preallocation writes only zeros. */
function isBlank({ bytes }: DiskCall): boolean {
  return bytes?.every((byte) => byte === 0) ?? false;
}
