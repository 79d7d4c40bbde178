// Verifies active health checks. Without faults, a watcher sees a service fail or recover within
// the documented time. No instance is removed before it has been down for its configured time.
import type { UpDownRecord, Violation, WatchMessageRecord } from './history.ts';

interface Interval {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface CheckedHistory {
  /** When each service went up and down, in order. */
  readonly served: readonly UpDownRecord[];
  /** The messages of one unfiltered watcher. */
  readonly messages: readonly WatchMessageRecord[];
  /** Intervals in which all nodes could run checks and report the results. */
  readonly calm: readonly Interval[];
  /** How long a service must be down before it is removed. */
  readonly removedAfterMs: number;
}

/** With a 500 ms interval: three failures of up to 500 ms each, plus 2 s to commit and deliver. */
const DETECTION_MS = 5000;
const REMOVED = 'removed';

interface StatusReport {
  readonly atMs: number;
  readonly status: string;
}

export function checkHealthReports(history: CheckedHistory): readonly Violation[] {
  const { served, messages } = history;
  const ids = new Set(served.map(({ instanceId }) => instanceId));
  const reports = reportsOf(messages, ids);
  return [...ids].flatMap((id) => {
    const removedMs = reports.get(id)?.find(({ status }) => status === REMOVED)?.atMs ?? Infinity;
    // A removed instance is not registered again.
    const own = served.filter(({ instanceId, atMs }) => instanceId === id && atMs <= removedMs);
    return own.flatMap(({ atMs, up }, at) => {
      const phase = { fromMs: atMs, toMs: own[at + 1]?.atMs ?? Infinity };
      const isDetected = isDetectable(history, { fromMs: atMs, toMs: removedMs });
      const removableMs =
        up && (at === 0 || isDetected)
          ? Infinity
          : downSinceMs(history, own, up ? at - 1 : at) + history.removedAfterMs;
      const wrong = checkPhase(history, { ...phase, up, removableMs }, reports.get(id) ?? []);
      if (wrong === undefined) return [];
      const evidence = `${id} was ${up ? 'up' : 'down'} since ${atMs.toFixed(0)} ms, but ${wrong.status} at ${wrong.atMs.toFixed(0)} ms`;
      return [{ guarantee: 'checks', evidence }];
    });
  });
}

/**
 * A service counts as continuously down if it was up only while checks may not have run or their
 * results could not be committed.
 */
function downSinceMs(
  history: CheckedHistory,
  own: readonly UpDownRecord[],
  position: number,
): number {
  let since = position;
  while (since >= 2) {
    const [fromMs, toMs] = [own[since - 1]?.atMs ?? 0, own[since]?.atMs ?? 0];
    if (isDetectable(history, { fromMs, toMs })) break;
    since -= 2;
  }
  return own[since]?.atMs ?? 0;
}

const isDetectable = ({ calm }: CheckedHistory, { fromMs, toMs }: Interval): boolean =>
  calm.some((time) => Math.min(toMs, time.toMs) - Math.max(fromMs, time.fromMs) >= DETECTION_MS);

interface Phase extends Interval {
  readonly up: boolean;
  /** The earliest time at which the instance may be removed. */
  readonly removableMs: number;
}

/** Returns a reported status that was wrong, if any. */
function checkPhase(
  { calm }: CheckedHistory,
  phase: Phase,
  reports: readonly StatusReport[],
): StatusReport | undefined {
  const { up, removableMs: removable } = phase;
  const removed = reports.find(
    ({ atMs, status }) => status === REMOVED && atMs >= phase.fromMs && atMs < phase.toMs,
  );
  if (removed !== undefined && removed.atMs < removable) return removed;
  const first = reports[0]?.atMs ?? Infinity;
  for (const time of calm) {
    const fromMs = Math.max(phase.fromMs, time.fromMs, first) + DETECTION_MS;
    const toMs = Math.min(phase.toMs, time.toMs, removable);
    if (fromMs >= toMs) continue;
    const before = reports.findLast(({ atMs }) => atMs <= fromMs);
    const during = reports.filter(({ atMs }) => atMs > fromMs && atMs < toMs);
    const initial = before === undefined ? [] : [{ ...before, atMs: fromMs }];
    const wrong = [...initial, ...during].find(
      ({ status }) => status !== (up ? 'HEALTHY' : 'UNHEALTHY'),
    );
    if (wrong !== undefined) return wrong;
  }
  return undefined;
}

function reportsOf(
  messages: readonly WatchMessageRecord[],
  ids: ReadonlySet<string>,
): ReadonlyMap<string, readonly StatusReport[]> {
  const reports = new Map<string, StatusReport[]>([...ids].map((id) => [id, []]));
  // The known instances that the current full state has not listed yet.
  const omitted = new Set<string>();
  for (const { atMs, reset, more, changes } of messages) {
    if (reset) for (const [id, own] of reports) if (own.length > 0) omitted.add(id);
    for (const { kind, instanceId, content } of changes) {
      const status = kind === 'remove' ? REMOVED : (content.split(' ', 2)[1] ?? '');
      reports.get(instanceId)?.push({ atMs, status });
      omitted.delete(instanceId);
    }
    if (more) continue;
    for (const id of omitted) reports.get(id)?.push({ atMs, status: REMOVED });
    omitted.clear();
  }
  return reports;
}
