// Limits the requests that a listener starts in one event loop iteration, so that replication and
// heartbeats, which are not queued, go on under any load (docs/adr/0072).
import type { SlicedTask, Slicer } from '../../shared/lib/time-slicing.ts';
import { type ServiceName, serviceNames } from '../../shared/schema/service-names.ts';

/** Most of a request's work follows its quorum round, where a slice's timer does not see it. */
const REQUESTS_PER_SLICE = 128;
/** The responses to the requests of one turn share a socket write. */
const REQUESTS_PER_TURN = 16;

/** Heartbeats keep instances in rotation, and operators need the other services most under load. */
export const isUrgentRpc = (service: ServiceName, rpc: string): boolean =>
  service !== serviceNames.registry || rpc === 'Heartbeat' || rpc === 'ReportCheck';

/** Starts a request. Returns false if it was dropped instead. */
type Start = () => boolean;

/** Connections take turns, so one with many requests delays only its own. */
export class RequestQueue {
  readonly #slicer: Slicer;
  readonly #waiting = new Map<object, Start[]>();
  #started = 0;

  constructor(slicer: Slicer) {
    this.#slicer = slicer;
  }

  /**
   * Whether a request may start at once. Requests also wait while slices do, so that the
   * writes of short connections share a log write.
   */
  tryStart(): boolean {
    if (this.#waiting.size > 0 || this.#slicer.isPostponed) return false;
    return this.#started++ < REQUESTS_PER_SLICE;
  }

  has(connection: object): boolean {
    return this.#waiting.has(connection);
  }

  /** The requests of a connection start in order, and never synchronously. */
  add(connection: object, start: Start): void {
    const starts = this.#waiting.get(connection) ?? [];
    if (starts.push(start) === 1) this.#waiting.set(connection, starts);
    this.#slicer.schedule(this.#run);
  }

  readonly #run: SlicedTask = (isSliceOver) => {
    this.#started = 0;
    for (const [connection, starts] of this.#waiting) {
      this.#waiting.delete(connection);
      for (let left = Math.min(starts.length, REQUESTS_PER_TURN); left > 0; left--) {
        if (starts.shift()?.() === true) this.#started++;
        if (isSliceOver()) break;
      }
      if (starts.length > 0) this.#waiting.set(connection, starts);
      if (this.#started >= REQUESTS_PER_SLICE || isSliceOver()) break;
    }
    return this.#waiting.size > 0;
  };
}
