// Segment preallocation and recycling. Keeps the next segment, zeroed in advance, and one freed
// segment for reuse. Preparation runs in the background so that a rollover need not wait.
import type { Logger } from 'pino';
import { toError } from '../../../shared/lib/errors.ts';
import {
  prepareSegment,
  segmentPath,
  unfinishedSuffix,
  type Preparation,
  type Segment,
} from './segment.ts';
import { isShortage } from '../errors.ts';
import { sectorBytes } from './frame.ts';
import type { WalFiles } from './wal-files.ts';

export interface SpareSettings {
  readonly directory: string;
  readonly segmentBytes: number;
  readonly files: WalFiles;
  readonly log: Logger | undefined;
}

/** The next segment, ready or being zeroed. */
interface Spare {
  readonly id: number;
  settled: boolean;
  /** Preparation failed for lack of disk space, file descriptors or memory. */
  outOfSpace: boolean;
  /** Never rejects; resolves with the error, if any. */
  readonly failure: Promise<Error | undefined>;
}

export class SpareSegments {
  readonly #settings: SpareSettings;
  #spare: Spare | undefined;
  /**
   * Path of a freed segment file of the current size. Its rename is durable, but it still has its
   * old contents.
   */
  #recycled: string | undefined;
  /** Aborts the preparation of a segment that is no longer needed. */
  #cancelled = false;
  /** The log is closing, so a rollover fails instead of waiting for disk space. */
  #isClosing = false;
  /** Set while a rollover is waiting for disk space; resolves when it should retry. */
  #spaceFreed: PromiseWithResolvers<void> | undefined;
  #reused = 0;

  /** `ready` is the id of the next segment if it already exists and is zeroed. */
  constructor(settings: SpareSettings, ready: number | undefined) {
    this.#settings = settings;
    if (ready === undefined) return;
    const failure = Promise.resolve(undefined);
    this.#spare = { id: ready, failure, settled: true, outOfSpace: false };
  }

  /** The disk space of the spare and the recycled segment, counted at full size. */
  get bytes(): number {
    const count = (this.#spare === undefined ? 0 : 1) + (this.#recycled === undefined ? 0 : 1);
    return count * this.#settings.segmentBytes;
  }

  /** Number of recycled segments. */
  get reused(): number {
    return this.#reused;
  }

  /**
   * Starts preparing segment `id` unless already started. A failure surfaces only when the segment
   * is needed.
   */
  prepare(id: number): void {
    this.#spare ??= this.#startPreparing(id);
  }

  /**
   * What a lack of disk space is holding up. `spare`: the next segment could not be prepared.
   * `appends`: the active segment is full as well, so appends wait for the next one.
   */
  get outOfSpace(): 'no' | 'spare' | 'appends' {
    if (this.#spaceFreed !== undefined) return 'appends';
    return this.#spare?.outOfSpace === true ? 'spare' : 'no';
  }

  /** Retries a preparation that ran out of space. */
  resume(): void {
    if (this.#spaceFreed !== undefined) this.#spaceFreed.resolve();
    else if (this.#spare?.outOfSpace === true) this.#spare = this.#startPreparing(this.#spare.id);
  }

  /**
   * Resolves once segment `id` is ready for writing, with true if the caller had to wait. Rejects
   * if it cannot be created. On a resource shortage such as a full disk it waits for `resume`
   * instead, which is safe because the pending write has not started.
   */
  async take(id: number): Promise<boolean> {
    for (let waited = false; ;) {
      const spare = (this.#spare ??= this.#startPreparing(id));
      const wasSettled = spare.settled;
      waited ||= !wasSettled;
      const failure = await spare.failure;
      this.#spare = undefined;
      if (failure === undefined) return waited;
      // After any other failure the disk cannot be trusted.
      if (!isShortage(failure)) throw failure;
      // The failure predates this call and space may be available now, so retry at once.
      if (wasSettled) continue;
      if (!this.#isClosing) await this.#waitForSpace();
      if (this.#isClosing) throw failure;
    }
  }

  /**
   * Deletes a segment or keeps its file for recycling. The removal of its name is durable when this
   * resolves. Segments must be freed oldest first, or a crash could leave a gap that looks like
   * data loss.
   */
  async free({ path, sectors }: Segment): Promise<void> {
    const { directory, files, segmentBytes } = this.#settings;
    const recycle = this.#recycled === undefined && sectors * sectorBytes === segmentBytes;
    const recycledPath = path + unfinishedSuffix;
    if (recycle) await files.rename(path, recycledPath);
    else await files.remove(path);
    // The file may be zeroed only after this sync. Until then, a power failure restores the old
    // name.
    await files.syncDirectory(directory);
    if (recycle) this.#recycled = recycledPath;
  }

  /** Makes current and future calls of `take` fail instead of waiting for disk space. */
  stopWaiting(): void {
    this.#isClosing = true;
    this.#spaceFreed?.resolve();
  }

  /** Resolves once no preparation is in flight. */
  async close(): Promise<void> {
    this.#cancelled = true;
    await this.#spare?.failure;
  }

  async #waitForSpace(): Promise<void> {
    this.#spaceFreed = Promise.withResolvers<void>();
    await this.#spaceFreed.promise;
    this.#spaceFreed = undefined;
  }

  #startPreparing(id: number): Spare {
    const { files, directory, segmentBytes: bytes, log } = this.#settings;
    const recycled = this.#recycled;
    const preparation: Preparation = { id, bytes, recycled };
    if (recycled !== undefined) this.#reused++;
    this.#recycled = undefined;
    const spare: Spare = {
      id,
      settled: false,
      outOfSpace: false,
      failure: prepareSegment(files, directory, preparation, () => this.#cancelled)
        .then(
          () => undefined,
          (error: unknown) => {
            const file = segmentPath(directory, id);
            log?.error({ err: error, file }, 'the next log segment cannot be prepared');
            spare.outOfSpace = isShortage(error);
            // Keep the recycled file; the retry zeroes it from the start.
            if (spare.outOfSpace) this.#recycled ??= recycled;
            return toError(error);
          },
        )
        .finally(() => (spare.settled = true)),
    };
    return spare;
  }
}
