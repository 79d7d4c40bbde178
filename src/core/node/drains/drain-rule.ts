// Decides what a drain waits for. If callers have no instance to move to, waiting only lengthens
// the outage, so the drain of a last instance waits only for requests in flight
// (docs/design/watches-and-drains.md).
import type { StateHolder, StateHolders } from '../watches/holders.ts';
import type { DrainSubject } from './drain-subject.ts';

/** How long a connected watcher or member has to report its requests to a last instance. */
export const REPORT_TIMEOUT_MS = 2000;
/** How long the watchers of a disconnected member have to report them to another member. */
export const RECONNECT_TIMEOUT_MS = 300;

export interface Drain {
  /** Undefined until this node has applied the change. */
  readonly subject: DrainSubject | undefined;
  /** REPORT_TIMEOUT_MS has passed since the drain began. */
  readonly isReportOverdue: boolean;
}

/** Whether the holder may still act on a state in which the instance was healthy. */
export const isBehind = ({ subject }: Drain, holder: StateHolder): boolean =>
  subject !== undefined && holder.oldestRevisionInUse < subject.healthyUntil(holder.selector);

export const usesInstance = ({ subject }: Drain, { inUse, selector }: StateHolder): boolean =>
  inUse !== undefined && subject?.isInUse(inUse, selector) === true;

export function mustWaitFor(drain: Drain, holder: StateHolder, holders: StateHolders): boolean {
  if (usesInstance(drain, holder)) return holders.isTracked(holder);
  if (!isBehind(drain, holder) || !holders.isTracked(holder)) return false;
  // A cache, or a watcher whose connection broke, reports no requests.
  const mayReport = holders.isConnected(holder) && !drain.isReportOverdue;
  return mayReport || drain.subject?.isLastFor(holder.selector.services) !== true;
}
