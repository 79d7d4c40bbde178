// Limits the time that a server's connections together spend on their input in one event loop
// iteration. The rest stays in their sockets, which then take turns.
import { getDefaultHighWaterMark, type Readable } from 'node:stream';

/** Short reads add up to this fraction of a slice before a callback is scheduled to end it. */
const SHORT_FRACTION = 0.2;
/** Fewer sockets soon get their turns, so a long wait among them is a process pause. */
const MIN_OVERLOAD_SOCKETS = 32;
/**
 * A paused socket goes on reading until its buffer is full, with one system call for each small
 * frame. A waiting socket is therefore filled up with this, and its input collects in the kernel.
 */
const FILLER = Buffer.alloc(getDefaultHighWaterMark(false));

/** Handles at least one frame, continues until `isOver`, and returns how many bytes it has used. */
type Consume = (chunk: Buffer, isOver: () => boolean) => number;

export class ReadSlice {
  readonly #lengthMs: number;
  readonly #now: () => number;
  readonly #onBacklog: (waitedMs: number) => void;
  /** The sockets in the order of their turns, each with the time at which it began to wait. */
  readonly #waiting = new Map<Readable, number>();
  /** The socket whose turn has begun, until its first chunk is handled. */
  #next: Readable | undefined;
  /** When the slice would have begun if its reads had followed each other without a gap. */
  #startMs = 0;
  #spentMs = 0;
  #isEndScheduled = false;

  /**
   * `onBacklog` is called after each slice that leaves several sockets waiting. It gets their longest
   * wait, or 0 if they are few.
   */
  constructor(lengthMs: number, now: () => number, onBacklog: (waitedMs: number) => void) {
    this.#lengthMs = lengthMs;
    this.#now = now;
    this.#onBacklog = onBacklog;
  }

  /** Call for each `data` event. Unused bytes are emitted again later. */
  read(socket: Readable, chunk: Buffer, consume: Consume): void {
    // Only the filler is emitted while a socket waits.
    if (this.#waiting.has(socket)) return;
    // Within one iteration the gaps count too, because they hold the work that the reads caused.
    if (!this.#isEndScheduled) this.#startMs = this.#now() - this.#spentMs;
    const mayRead = socket === this.#next || !this.#isOver();
    this.#next = undefined;
    const used = mayRead ? consume(chunk, this.#isOver) : 0;
    this.#spentMs = this.#now() - this.#startMs;
    if (this.#spentMs >= SHORT_FRACTION * this.#lengthMs) this.#scheduleEnd();
    if (used === chunk.length) return;
    this.#waiting.set(socket.pause(), this.#startMs + this.#spentMs);
    socket.unshift(used === 0 ? chunk : chunk.subarray(used));
    socket.unshift(FILLER);
  }

  readonly #isOver = (): boolean => this.#now() - this.#startMs >= this.#lengthMs;

  #scheduleEnd(): void {
    if (!this.#isEndScheduled) setImmediate(this.#beginNext);
    this.#isEndScheduled = true;
  }

  readonly #beginNext = (): void => {
    this.#isEndScheduled = false;
    this.#spentMs = 0;
    if (this.#waiting.size === 0) return;
    this.#scheduleEnd();
    this.#startMs = this.#now();
    for (const socket of this.#waiting.keys()) {
      socket.read(FILLER.length);
      this.#waiting.delete(socket);
      this.#next = socket;
      while (!this.#waiting.has(socket) && socket.read() !== null);
      if (!this.#waiting.has(socket)) socket.resume();
      if (this.#isOver()) break;
    }
    const [oldestMs = 0] = this.#waiting.values();
    const { size } = this.#waiting;
    if (size > 1) this.#onBacklog(size < MIN_OVERLOAD_SOCKETS ? 0 : this.#now() - oldestMs);
  };
}
