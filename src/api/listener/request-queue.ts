// Limits the requests that a listener starts in one event loop iteration, so that replication and
// heartbeats, which are not queued, go on under any load (docs/adr/0072).
import type { SlicedTask, Slicer } from '../../shared/lib/time-slicing.ts';
import { type ServiceName, serviceNames } from '../../shared/schema/service-names.ts';

/**
 * `urgent` requests never wait. Each `probe` and `administration` route has its own queue, so that
 * it waits only for requests to the same route. The `normal` requests of a listener share one.
 */
export type Priority = 'urgent' | 'probe' | 'administration' | 'normal';

/** Most of a request's work follows an `await`, where a slice's timer does not see it. */
const REQUESTS_PER_SLICE = {
  probe: 128,
  administration: 16,
  normal: 128,
  largeResponse: 4,
} as const;
type QueueKind = keyof typeof REQUESTS_PER_SLICE;
/** The responses to the requests of one turn share a socket write. */
const REQUESTS_PER_TURN = 16;

/** Heartbeats keep instances in rotation, and operators need the other services most under load. */
export function priorityOf(service: ServiceName, rpc: string): Priority {
  if (service === serviceNames.registry)
    return rpc === 'Heartbeat' || rpc === 'ReportCheck' ? 'urgent' : 'normal';
  return service === serviceNames.health || rpc === 'Status' ? 'probe' : 'administration';
}

/** Starts a request. Returns false if it was dropped instead. */
type Start = () => boolean;

/** Connections take turns, so one with many requests delays only its own. */
export class RequestQueue {
  readonly #slicer: Slicer;
  readonly #kind: QueueKind;
  readonly #waiting = new Map<object, Start[]>();
  #started = 0;

  constructor(slicer: Slicer, kind: QueueKind = 'normal') {
    this.#slicer = slicer;
    this.#kind = kind;
  }

  /**
   * Whether a request may start at once. Normal requests also wait while slices do, so that the
   * writes of short connections share a log write.
   */
  tryStart(): boolean {
    if (this.#kind === 'normal' && this.#slicer.isPostponed) return false;
    return this.#waiting.size === 0 && this.#started++ < REQUESTS_PER_SLICE[this.#kind];
  }

  /** Starts the request at once, or queues it. */
  admit(connection: object, start: Start): void {
    if (this.tryStart()) start();
    else this.add(connection, start);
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
      if (this.#started >= REQUESTS_PER_SLICE[this.#kind] || isSliceOver()) break;
    }
    return this.#waiting.size > 0;
  };
}
