// Checks that a killed instance is marked as crashed in time, if the cluster is undisturbed (G30).
// lease-checker.ts checks that no other instance is marked.
import type { KillRecord, Violation } from './history.ts';
import type { RevisionOrder } from './revision-order.ts';

export interface CrashHistory {
  /** Each instance had been reached by the node that had its connection. */
  readonly kills: readonly KillRecord[];
  readonly order: RevisionOrder;
  /** When a client first observed each revision (index r - 1 for revision r). */
  readonly appliedAtMs: readonly number[];
  /** The intervals without a fault of the cluster or a stall of the host. */
  readonly calm: readonly { readonly fromMs: number; readonly toMs: number }[];
}

export interface CrashVerdict {
  readonly violations: readonly Violation[];
  /** The killed instances that were marked as crashed. */
  readonly crashes: number;
  /** The kills to which the time limit applied. */
  readonly timedCrashes: number;
}

/** G30, plus a margin for delivery to watchers. */
const DETECTION_MS = 1100;
/** For the report of the connection to reach a new leader. */
const BEFORE_MS = 500;

export function checkCrashDetection(history: CrashHistory): CrashVerdict {
  const markedMs = firstMarks(history);
  const timed = history.kills.filter(({ atMs }) =>
    history.calm.some(
      ({ fromMs, toMs }) => fromMs <= atMs - BEFORE_MS && atMs + DETECTION_MS <= toMs,
    ),
  );
  const violations = timed.flatMap(({ instanceId, atMs }) => {
    const tookMs = (markedMs.get(instanceId) ?? Infinity) - atMs;
    if (tookMs <= DETECTION_MS) return [];
    const when = tookMs === Infinity ? 'never' : `only ${tookMs.toFixed(0)} ms later`;
    const evidence = `${instanceId} was killed at ${atMs.toFixed(1)} ms, and ${when} left rotation as crashed`;
    return [{ guarantee: 'G30', evidence, checker: 'crashes' }];
  });
  return { violations, crashes: markedMs.size, timedCrashes: timed.length };
}

function firstMarks({ order, appliedAtMs }: CrashHistory): ReadonlyMap<string, number> {
  const markedMs = new Map<string, number>();
  for (const [at, atMs] of appliedAtMs.entries()) {
    for (const { instanceId, mark, content } of order.get(at + 1) ?? []) {
      const hasLeft = mark === 'crashed' && content.includes(' UNHEALTHY ');
      if (hasLeft && !markedMs.has(instanceId)) markedMs.set(instanceId, atMs);
    }
  }
  return markedMs;
}
