// The write-ahead log (docs/design/storage.md), with group commit: one write is in flight at a
// time, and batches that arrive meanwhile form the next group (one frame, one device write, one
// sync). Segments below the compaction point are freed in the background.
import { assert, InvariantError, defined } from '../../../shared/lib/assert.ts';
import { toError } from '../../../shared/lib/errors.ts';
import type { LogIndex } from '../../../shared/lib/ids.ts';
import type { StoredLog, LogStore } from '../../ports/ports.ts';
import type { HardState, LogEntry, CompactionPoint, PersistBatch } from '../../raft/index.ts';
import { DiskError } from '../errors.ts';
import { encodePiece, pieceSize, splitBatch, type BatchPiece } from './batch-codec.ts';
import type { EntryMap } from './entry-map.ts';
import { bodyCapacity, encodeFrame, sectorBytes, sectorCount, type FrameType } from './frame.ts';
import { readEntries } from './reader.ts';
import { encodeSegmentHeader, segmentPath, type Segment } from './segment.ts';
import { SpareSegments, type SpareSettings } from './spare-segments.ts';
import { TermRuns } from './term-runs.ts';
import type { WalFile } from './wal-files.ts';

/** Counters since open. */
export interface WalStats {
  /** Frame writes, each with one sync. */
  readonly writes: number;
  /** Batches made durable. */
  readonly batches: number;
  readonly bytes: number;
  /** Segments currently in the log. */
  readonly segments: number;
  /** Rollovers to a new segment. */
  readonly rolls: number;
  /** Segments freed by compaction. */
  readonly freed: number;
  /** Segments recycled from freed ones. */
  readonly reused: number;
  /** Rollovers that had to wait until the next segment was zeroed. */
  readonly stalls: number;
}

export interface WalSettings extends SpareSettings {
  /** The node's incarnation, written into each segment header. */
  readonly owner: string;
  readonly maxFrameBytes: number;
}

/** The position at which the writer resumes, as found by recovery. */
export interface WriterStart {
  readonly atOpen: StoredLog;
  readonly entries: EntryMap;
  /** The last segment is the active one. */
  readonly segments: readonly Segment[];
  readonly file: WalFile;
  /** Sector within the last segment; 0 if its header has not been written yet. */
  readonly nextSector: number;
  readonly sequence: number;
  readonly previousCrc: number;
  /** The segment whose frame records the newest compaction point, if any. */
  readonly compactionSegment: Segment | undefined;
  /** True if the next segment already exists and is zeroed. */
  readonly spareReady: boolean;
}

interface QueuedPiece {
  readonly piece: BatchPiece;
  readonly bytes: number;
  /** Set only on the last piece of a batch. */
  readonly done: PromiseWithResolvers<void> | undefined;
}

const maxBatchesPerFrame = 0xffff;

/** The maximum frame body size: a segment minus its header sector and its seal sector. */
export function largestBody(segmentBytes: number): number {
  return bodyCapacity(segmentBytes / sectorBytes - 2);
}

/** A segmented LogStore. The queue is bounded by Raft's limit on uncommitted bytes. */
export class WriteAheadLog implements LogStore {
  readonly atOpen: StoredLog;
  readonly #settings: WalSettings;
  readonly #entries: EntryMap;
  readonly #segments: Segment[];
  readonly #spares: SpareSegments;
  #file: WalFile;
  #nextSector: number;
  #sequence: number;
  #previousCrc: number;
  #queue: QueuedPiece[] = [];
  /** The log as it will be once the queue is written. New batches are validated against it. */
  readonly #planned: TermRuns;
  #plannedState: HardState;
  #writing: Promise<void> | undefined;
  #body = Buffer.allocUnsafeSlow(64 * 1024);
  #frames = Buffer.allocUnsafeSlow(64 * 1024);
  #compactionSegment: Segment | undefined;
  #freeing: Promise<void> | undefined;
  /** Reads in flight. Segments are freed only after these finish. */
  readonly #reads = new Set<Promise<unknown>>();
  #closed = false;
  #failure: Error | undefined;
  #stats = { writes: 0, batches: 0, bytes: 0, rolls: 0, freed: 0, stalls: 0 };

  /** Use openWal. */
  constructor(settings: WalSettings, start: WriterStart) {
    this.atOpen = start.atOpen;
    this.#settings = settings;
    this.#entries = start.entries;
    this.#segments = [...start.segments];
    this.#file = start.file;
    this.#nextSector = start.nextSector;
    this.#sequence = start.sequence;
    this.#previousCrc = start.previousCrc;
    const { compacted, runs, lastIndex, hardState } = start.atOpen;
    this.#planned = new TermRuns(compacted, runs, lastIndex);
    this.#plannedState = hardState;
    this.#spares = new SpareSegments(settings, start.spareReady ? this.#active.id + 1 : undefined);
    this.#compactionSegment = start.compactionSegment;
    // Free any segments that a crash left behind.
    this.#freeUnneeded();
  }

  append(batch: PersistBatch): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#closed) return Promise.reject(new Error('the log is closed'));
    try {
      this.#enqueue(batch);
    } catch (error) {
      this.#fail(error);
      return Promise.reject(error);
    }
    const done = defined(this.#queue.at(-1)?.done, 'the last piece has a promise');
    this.#writing ??= this.#write();
    return done.promise;
  }

  get outOfSpace(): LogStore['outOfSpace'] {
    return this.#spares.outOfSpace;
  }

  resume(): void {
    this.#spares.resume();
  }

  async read(from: LogIndex, to: LogIndex, maxBytes: number): Promise<readonly LogEntry[]> {
    assert(!this.#closed, 'cannot read a closed log');
    const { files } = this.#settings;
    const source = { files, entries: this.#entries, segments: this.#segments };
    const reading = readEntries(source, from, to, maxBytes);
    this.#reads.add(reading);
    try {
      return await reading;
    } finally {
      this.#reads.delete(reading);
    }
  }

  /** Flushes the queue, then closes the files. Later calls reject. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#spares.stopWaiting();
    await this.#writing;
    await this.#freeing;
    await this.#spares.close();
    await this.#file.close();
  }

  get bytes(): number {
    return this.sealedBytes + this.#active.sectors * sectorBytes + this.#spares.bytes;
  }

  get sealedBytes(): number {
    return this.#segments.slice(0, -1).reduce((sum, { sectors }) => sum + sectors, 0) * sectorBytes;
  }

  stats(): WalStats {
    return { ...this.#stats, segments: this.#segments.length, reused: this.#spares.reused };
  }

  #enqueue(batch: PersistBatch): void {
    const resetsLog = this.#validateBatch(batch);
    const { segmentBytes, maxFrameBytes } = this.#settings;
    const pieces = splitBatch(resetsLog ? { ...batch, resetsLog } : batch, maxFrameBytes);
    pieces.forEach((piece, at) => {
      const bytes = pieceSize(piece);
      const limit = largestBody(segmentBytes);
      assert(bytes <= limit, `an entry fits into a segment: ${bytes} bytes, limit ${limit}`);
      const done = at === pieces.length - 1 ? Promise.withResolvers<void>() : undefined;
      this.#queue.push({ piece, bytes, done });
    });
  }

  // Validates a batch before writing it, because the next open would reject a log that breaks these
  // invariants. Returns true if the batch's compaction point replaces the whole log.
  #validateBatch({ hardState, truncateAfter, compacted, entries }: PersistBatch): boolean {
    const before = this.#plannedState;
    assert(hardState.term >= before.term, 'the term never decreases');
    if (truncateAfter !== undefined) {
      assert(truncateAfter >= before.commitIndex, 'committed entries are never truncated');
      this.#planned.truncate(truncateAfter);
    }
    const resetsLog = compacted !== undefined && this.#checkCompaction(compacted, hardState);
    for (const entry of entries) this.#planned.append(entry.index, entry.term);
    assert(hardState.commitIndex <= this.#planned.lastIndex, 'committed <= last');
    this.#plannedState = hardState;
    return resetsLog;
  }

  #checkCompaction(compacted: CompactionPoint, { commitIndex }: HardState): boolean {
    assert(
      compacted.index >= Math.max(1, this.#planned.compacted.index),
      'compaction never moves back',
    );
    assert(compacted.index <= commitIndex, 'compacted <= committed');
    if (this.#planned.has(compacted)) {
      this.#planned.compact(compacted);
      return false;
    }
    assert(compacted.index > this.#plannedState.commitIndex, 'committed entries are kept');
    this.#planned.restart(compacted);
    return true;
  }

  /** The writer loop. Starts in a later microtask so that synchronous appends form one group. */
  async #write(): Promise<void> {
    try {
      await Promise.resolve();
      while (this.#queue.length > 0) await this.#writeGroup();
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#writing = undefined;
    }
  }

  async #writeGroup(): Promise<void> {
    const group = this.#takeGroup();
    try {
      const bytes = group.reduce((sum, queued) => sum + queued.bytes, 0);
      if (this.#body.length < bytes) this.#body = Buffer.allocUnsafeSlow(bytes * 2);
      let end = 0;
      for (const queued of group) end = encodePiece(this.#body, end, queued.piece);
      assert(end === bytes, 'encoded size must match pieceSize');
      const sectors = sectorCount(end);
      // One sector stays free for the seal.
      if (this.#nextSector + sectors + 1 > this.#active.sectors) await this.#roll();
      const sector = await this.#writeFrame('batches', group.length, this.#body.subarray(0, end));
      this.#indexGroup(group, sector, sectors);
      // Start zeroing the next segment when this one is half full, so that it is ready in time.
      if (this.#nextSector * 2 > this.#active.sectors) this.#spares.prepare(this.#active.id + 1);
    } catch (error) {
      const failure =
        error instanceof InvariantError ? error : new DiskError('Writing the log', error);
      for (const queued of group) queued.done?.reject(failure);
      throw failure;
    }
  }

  #takeGroup(): readonly QueuedPiece[] {
    let bytes = 0;
    let count = 0;
    for (const queued of this.#queue) {
      bytes += queued.bytes;
      const full = bytes > this.#settings.maxFrameBytes || count === maxBatchesPerFrame;
      if (full && count > 0) break;
      count++;
    }
    return this.#queue.splice(0, count);
  }

  /**
   * Writes one frame, preceded by the segment header if that is not written yet. Returns the
   * frame's sector within the segment.
   */
  async #writeFrame(type: FrameType, batchCount: number, body: Buffer): Promise<number> {
    const segment = this.#active;
    const headerSectors = this.#nextSector === 0 ? 1 : 0;
    const sectors = headerSectors + sectorCount(body.length);
    const length = sectors * sectorBytes;
    if (this.#frames.length < length) this.#frames = Buffer.allocUnsafeSlow(length * 2);
    if (headerSectors === 1) {
      this.#previousCrc = encodeSegmentHeader(this.#frames, {
        segmentId: segment.id,
        segmentBytes: segment.sectors * sectorBytes,
        previousCrc: this.#previousCrc,
        sequence: this.#sequence,
        firstIndex: this.#entries.lastIndex + 1,
        owner: this.#settings.owner,
      });
    }
    const frame = this.#frames.subarray(headerSectors * sectorBytes, length);
    const { id: segmentId } = segment;
    const header = {
      type,
      segmentId,
      sequence: this.#sequence,
      previousCrc: this.#previousCrc,
      batchCount,
    };
    const crc = encodeFrame(frame, header, body);
    await this.#file.write(this.#frames.subarray(0, length), this.#nextSector * sectorBytes);
    const at = this.#nextSector + headerSectors;
    this.#previousCrc = crc;
    this.#sequence++;
    this.#nextSector += sectors;
    this.#stats.writes++;
    this.#stats.bytes += length;
    return at;
  }

  /** Adds a written group to the in-memory index and resolves its appends. */
  #indexGroup(group: readonly QueuedPiece[], sector: number, sectors: number): void {
    const ref = { sector: this.#active.baseSector + sector, sectors };
    for (const { piece, done } of group) {
      if (piece.truncateAfter !== undefined) this.#entries.truncate(piece.truncateAfter);
      if (piece.compacted !== undefined)
        this.#applyCompaction(piece.compacted, piece.resetsLog ?? false);
      for (const entry of piece.entries) this.#entries.append(entry.index, entry.term, ref);
      if (done !== undefined) this.#stats.batches++;
      done?.resolve();
    }
  }

  #applyCompaction(compacted: CompactionPoint, resetsLog: boolean): void {
    if (resetsLog) this.#entries.restart(compacted);
    else this.#entries.compact(compacted);
    this.#compactionSegment = this.#active;
    this.#freeUnneeded();
  }

  /** Starts freeing unneeded segments asynchronously. */
  #freeUnneeded(): void {
    this.#freeing ??= this.#free();
  }

  async #free(): Promise<void> {
    try {
      await Promise.resolve();
      // The compaction point may advance while segments are being freed.
      while (!this.#closed && this.#oldest.baseSector < this.#firstNeededSector()) {
        const needed = this.#firstNeededSector();
        // Reads that start later cannot touch sectors before `needed`.
        await Promise.allSettled(this.#reads);
        while (!this.#closed && this.#oldest.baseSector < needed) {
          await this.#spares.free(this.#oldest);
          this.#segments.shift();
          this.#stats.freed++;
        }
      }
    } catch (error) {
      this.#fail(new DiskError('Freeing log segments', error));
    } finally {
      this.#freeing = undefined;
    }
  }

  /**
   * The first sector of the oldest segment to keep. The log needs both the frame that records the
   * compaction point and the frame with the first entry after that point.
   */
  #firstNeededSector(): number {
    const compactionSector = this.#compactionSegment?.baseSector ?? 0;
    const needed = Math.min(compactionSector, this.#entries.firstSector ?? compactionSector);
    const segment = this.#segments.findLast(({ baseSector }) => baseSector <= needed);
    return defined(segment, 'a sector of the log lies in a segment').baseSector;
  }

  /**
   * Seals the segment and rolls over to the next. The seal records that a next segment exists, so
   * its loss is detectable.
   */
  async #roll(): Promise<void> {
    const before = this.#active;
    const id = before.id + 1;
    if (await this.#spares.take(id)) this.#stats.stalls++;
    const next: Segment = {
      id,
      path: segmentPath(this.#settings.directory, id),
      baseSector: before.baseSector + before.sectors,
      sectors: this.#settings.segmentBytes / sectorBytes,
    };
    // Open before sealing, so that a failed open leaves the log unchanged.
    const file = await this.#settings.files.open(next.path, 'durable');
    await this.#writeFrame('seal', 0, Buffer.alloc(0));
    const sealed = this.#file;
    this.#file = file;
    this.#segments.push(next);
    this.#nextSector = 0;
    this.#stats.rolls++;
    await sealed.close();
  }

  get #oldest(): Segment {
    return defined(this.#segments[0], 'the log has a segment');
  }

  get #active(): Segment {
    return defined(this.#segments.at(-1), 'the log has a segment');
  }

  /** Failure is permanent: the disk contents are unknown after a failed write or sync. */
  #fail(error: unknown): void {
    this.#failure ??= toError(error);
    for (const queued of this.#queue.splice(0)) queued.done?.reject(this.#failure);
  }
}
