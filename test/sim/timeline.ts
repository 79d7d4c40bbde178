// The discrete-event scheduler: one event queue for the whole simulation. Each event and all the
// work it triggers complete before the next event starts, so a run depends only on its plan.
//
// The code under test waits only on promises, since clock, network and disk are simulated, so an
// event triggers only microtasks. Node runs process.nextTick callbacks exactly when the microtask
// queue is empty. A promise resolved from a tick therefore signals completion, however long the
// promise chains are.
import { crc32 } from 'node:zlib';

/**
 * A simulated process. Its events are deferred while it is paused and dropped when it is killed.
 */
export interface Process {
  readonly name: string;
  alive: boolean;
  /** Simulated time until which the process is paused. */
  pausedUntilMs: number;
  /** Simulated time until which the process is busy with its last event. */
  busyUntilMs?: number;
}

interface Event {
  readonly atMs: number;
  readonly sequence: number;
  readonly process: Process | undefined;
  readonly what: string;
  readonly run: () => void;
  cancelled: boolean;
}

const drainMicrotasks = (): Promise<void> => new Promise((resolve) => process.nextTick(resolve));
/** Yields to the real event loop occasionally, so that a run can be interrupted. */
const yieldToHost = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const EVENTS_PER_YIELD = 4096;

export class Timeline {
  #nowMs = 0;
  #sequence = 0;
  #hash = 0x811c9dc5;
  #events = 0;
  #isInEvent = false;
  readonly #heap: Event[] = [];
  readonly #digests = new Map<string, number>();
  /** Called for each event, for tracing. */
  observe: ((atMs: number, what: string) => void) | undefined;
  /** Called after each event, once its microtasks have drained. */
  settled: (process: Process | undefined, what: string) => void = () => undefined;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Whether an event or its microtasks are running. Otherwise, nothing may wait for time to pass. */
  get isInEvent(): boolean {
    return this.#isInEvent;
  }

  /** Number of events run so far. */
  get events(): number {
    return this.#events;
  }

  /** Hash of all events and notes so far, as 8 hex digits. Identical runs have the same hash. */
  get hash(): string {
    return (this.#hash >>> 0).toString(16).padStart(8, '0');
  }

  /** Adds data to the hash beyond the event's name. */
  note(what: string | Uint8Array): void {
    this.#mix(crc32(what));
  }

  /** Schedules `run` at `atMs`, or after the events already due. Returns a cancel function. */
  at(atMs: number, process: Process | undefined, what: string, run: () => void): () => void {
    const dueMs = Math.max(atMs, this.#nowMs);
    const event: Event = {
      atMs: dueMs,
      sequence: ++this.#sequence,
      process,
      what,
      run,
      cancelled: false,
    };
    push(this.#heap, event);
    return () => {
      event.cancelled = true;
    };
  }

  after(delayMs: number, process: Process | undefined, what: string, run: () => void): () => void {
    return this.at(this.#nowMs + delayMs, process, what, run);
  }

  /** Resolves after `delayMs`, or never if the process dies first. */
  sleep(delayMs: number, process: Process | undefined, what: string): Promise<void> {
    return new Promise((resolve) => {
      this.after(delayMs, process, what, resolve);
    });
  }

  /** Runs events up to `untilMs`, or until `done` holds. */
  async run(untilMs: number, done: () => boolean = () => false): Promise<void> {
    await drainMicrotasks();
    while (!done()) {
      const next = this.#heap[0];
      if (next === undefined || next.atMs > untilMs) {
        this.#nowMs = Math.max(this.#nowMs, untilMs);
        return;
      }
      pop(this.#heap);
      if (next.cancelled || next.process?.alive === false) continue;
      this.#nowMs = next.atMs;
      const freeAtMs = next.process === undefined ? 0 : freeFrom(next.process);
      if (freeAtMs > next.atMs) {
        this.#postpone(next, freeAtMs);
        continue;
      }
      this.#begin(next);
      this.#isInEvent = true;
      next.run();
      await drainMicrotasks();
      this.#isInEvent = false;
      this.settled(next.process, next.what);
      if (this.#events % EVENTS_PER_YIELD === 0) await yieldToHost();
    }
  }

  #begin(event: Event): void {
    this.#events++;
    this.#mix(Math.round(event.atMs * 1e3) | 0);
    this.#mix(this.#digest(event.what));
    this.observe?.(event.atMs, event.what);
  }

  /** Cached, because a few event names repeat. */
  #digest(what: string): number {
    let digest = this.#digests.get(what);
    if (digest === undefined) {
      digest = crc32(what);
      this.#digests.set(what, digest);
    }
    return digest;
  }

  /** Defers a paused process's event, preserving order. The event can still be cancelled. */
  #postpone(event: Event, untilMs: number): void {
    const { process, what } = event;
    const later: Event = {
      atMs: untilMs,
      sequence: ++this.#sequence,
      process,
      what,
      run() {
        if (!event.cancelled) event.run();
      },
      cancelled: false,
    };
    push(this.#heap, later);
  }

  #mix(value: number): void {
    this.#hash = Math.imul(this.#hash ^ (value | 0), 0x01000193);
    this.#hash ^= this.#hash >>> 15;
  }
}

const freeFrom = ({ pausedUntilMs, busyUntilMs = 0 }: Process): number =>
  Math.max(pausedUntilMs, busyUntilMs);

const before = (a: Event, b: Event): boolean =>
  a.atMs < b.atMs || (a.atMs === b.atMs && a.sequence < b.sequence);

function push(heap: Event[], event: Event): void {
  let at = heap.length;
  heap.push(event);
  while (at > 0) {
    const parent = (at - 1) >>> 1;
    const above = heap[parent];
    if (above === undefined || !before(event, above)) break;
    heap[at] = above;
    at = parent;
  }
  heap[at] = event;
}

function pop(heap: Event[]): void {
  const last = heap.pop();
  if (last === undefined || heap.length === 0) return;
  let at = 0;
  for (;;) {
    let child = 2 * at + 1;
    let min = heap[child];
    if (min === undefined) break;
    const right = heap[child + 1];
    if (right !== undefined && before(right, min)) {
      min = right;
      child++;
    }
    if (!before(min, last)) break;
    heap[at] = min;
    at = child;
  }
  heap[at] = last;
}
