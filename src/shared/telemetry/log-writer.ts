// A non-blocking log destination that stops writing once the reading process closes the pipe.
// pino's own destination retries a closed pipe forever on exit, which would keep the node from
// stopping.
import { write as writeAsync, writeSync } from 'node:fs';

/**
 * Pipe writes up to this size are atomic on Linux (PIPE_BUF, pipe(7)), so the final flush cannot
 * interleave with a write in flight.
 */
const CHUNK_BYTES = 4096;
/** Retry delay after EAGAIN on a non-blocking descriptor. */
const RETRY_MS = 50;
/** Total time that flush() waits for a slow reader. */
const FLUSH_TIMEOUT_MS = 500;

export interface LogWriterOptions {
  /** A file descriptor that is open for writing. LogWriter never closes it. */
  readonly descriptor: number;
  /** Buffer limit for a slow reader. Further lines are dropped. */
  readonly maxBufferBytes: number;
  /** Called with the number of dropped lines once the buffer has drained. */
  readonly onDropped: (lines: number) => void;
}

/** A pino destination that writes whole lines in order. */
export class LogWriter {
  readonly #options: LogWriterOptions;
  #buffered: Buffer[] = [];
  #bufferedBytes = 0;
  #dropped = 0;
  /** A write is in flight on the thread pool. Node.js finishes it before the process exits. */
  #writing = false;
  #disabled = false;

  constructor(options: LogWriterOptions) {
    this.#options = options;
  }

  write(line: string): void {
    if (this.#disabled) return;
    const bytes = Buffer.from(line);
    if (this.#bufferedBytes + bytes.length > this.#options.maxBufferBytes) {
      this.#dropped++;
      return;
    }
    this.#buffered.push(bytes);
    this.#bufferedBytes += bytes.length;
    if (!this.#writing) this.#writeNext();
  }

  /**
   * Writes the buffered lines synchronously; a write in flight completes before the process exits.
   * Gives up if the reader is gone or too slow. Never throws.
   */
  flush(): void {
    const retryUntil = performance.now() + FLUSH_TIMEOUT_MS;
    while (this.#buffered.length > 0) {
      const chunk = this.#takeChunk();
      try {
        this.#requeue(chunk.subarray(writeSync(this.#options.descriptor, chunk)));
      } catch (error) {
        if (!isBusy(error) || performance.now() > retryUntil) {
          this.#disable();
          return;
        }
        this.#requeue(chunk);
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
      }
    }
  }

  #writeNext(): void {
    const chunk = this.#takeChunk();
    this.#writing = true;
    writeAsync(this.#options.descriptor, chunk, (error, written) => {
      if (error === null) {
        this.#requeue(chunk.subarray(written));
        this.#onWritten();
      } else if (isBusy(error)) {
        this.#requeue(chunk);
        setTimeout(() => this.#onWritten(), RETRY_MS);
      } else {
        this.#disable();
      }
    });
  }

  #onWritten(): void {
    this.#writing = false;
    if (this.#buffered.length > 0) this.#writeNext();
    else if (this.#dropped > 0) {
      const lines = this.#dropped;
      this.#dropped = 0;
      this.#options.onDropped(lines);
    }
  }

  /** Takes whole lines up to CHUNK_BYTES. A longer line is taken alone. */
  #takeChunk(): Buffer {
    let bytes = 0;
    let count = 0;
    for (const line of this.#buffered) {
      if (count > 0 && bytes + line.length > CHUNK_BYTES) break;
      bytes += line.length;
      count++;
    }
    this.#bufferedBytes -= bytes;
    return Buffer.concat(this.#buffered.splice(0, count), bytes);
  }

  #requeue(rest: Buffer): void {
    if (rest.length === 0 || this.#disabled) return;
    this.#buffered.unshift(rest);
    this.#bufferedBytes += rest.length;
  }

  /** Discards all further output. There is nowhere to report the failure. */
  #disable(): void {
    this.#disabled = true;
    this.#buffered = [];
    this.#bufferedBytes = 0;
  }
}

function isBusy(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'EAGAIN';
}
