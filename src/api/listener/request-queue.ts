// Limits the requests that a listener starts in one event loop iteration, so that replication and
// heartbeats, which are not queued, go on under any load (docs/design/overload.md).
import type { Abort, FairQueue } from '../../shared/scheduling/fair-queue.ts';
import type { Slicer } from '../../shared/scheduling/time-slicing.ts';
import { WORK_CLASSES } from '../../shared/scheduling/work-classes.ts';
import { type ServiceName, serviceNames } from '../../shared/schema/service-names.ts';

/**
 * `urgent` requests never wait. Each `probe` and `administration` route has its own queue, so that
 * it waits only for requests to the same route. The `normal` requests of a listener share one.
 */
export type Priority = 'urgent' | 'probe' | 'administration' | 'normal';

/** Heartbeats keep instances in rotation, and operators need the other services most under load. */
export function priorityOf(service: ServiceName, rpc: string): Priority {
  if (service === serviceNames.registry)
    return rpc === 'Heartbeat' || rpc === 'ReportCheck' ? 'urgent' : 'normal';
  return service === serviceNames.health || rpc === 'Status' ? 'probe' : 'administration';
}

type RequestClass = 'request' | 'probe' | 'administration' | 'scrape';

/** Counts requests, because most of their work follows an `await`, where no timer sees it. */
export class RequestQueue {
  readonly waiting: FairQueue;
  readonly #slicer: Slicer;
  readonly #class: RequestClass;

  constructor(slicer: Slicer, name: RequestClass = 'request') {
    this.waiting = slicer.createQueue(name);
    this.#slicer = slicer;
    this.#class = name;
  }

  /**
   * Whether a request may start at once. Normal requests also wait while slices do, so that the
   * writes of short connections share a log write.
   */
  tryStart(): boolean {
    if (this.#class === 'request' && this.#slicer.isPostponed) return false;
    return this.waiting.size() === 0 && this.waiting.spent++ < WORK_CLASSES[this.#class].limit;
  }

  /** Starts the request at once, or queues it. */
  admit(connection: object, start: () => void, abort?: Abort): void {
    if (!this.tryStart()) this.add(connection, start, abort);
    else if (abort?.() !== true) start();
  }

  /** Connections take turns. `abort` is called once, when the request is due. */
  add(connection: object, start: () => void, abort?: Abort): void {
    const step = (): void => {
      this.waiting.spent++;
      start();
    };
    this.waiting.add(step, abort, connection);
  }
}
