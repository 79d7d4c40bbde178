// Judges the calls of a traffic run: none may fail (G25), and none may be routed by a list that is
// older than its client's bound (G24).
import type { Violation } from '../../../../support/checkers/history.ts';
import { type Call, describeFailure, isFailure } from '../../../../support/deployment/calls.ts';
import { CLIENT_KINDS, type ClientKind } from '../../../../support/deployment/protocol.ts';

const BOUND_MS: Readonly<Record<ClientKind, number>> = { SDK: 5000, proxy: 5000, xDS: 10_000 };
/** The SDK's age excludes the time that a message spends on its way. */
const AGE_TOLERANCE_MS = 1000;

/** The longest time that any one process waited for a CPU since the previous sample. */
export interface CpuWait {
  readonly atMs: number;
  readonly waitedMs: number;
}

export interface Evidence {
  readonly calls: readonly Call[];
  /** When the registry withdrew each instance. */
  readonly withdrawnAtMs: ReadonlyMap<string, number>;
  readonly waits: readonly CpuWait[];
  readonly nameOf: (caller: number) => string;
}

export interface Verdict {
  readonly calls: number;
  readonly failed: number;
  /** As measured, including waits for a CPU. */
  readonly stalenessMs: Readonly<Record<ClientKind, number>>;
  readonly violations: readonly Violation[];
}

interface StaleCall extends Call {
  /** How long before the call its instance was withdrawn. */
  readonly staleMs: number;
  /** The same without the waits for a CPU in that time. */
  readonly judgedMs: number;
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
const describeStale = ({ instance, staleMs }: StaleCall): string =>
  `called ${instance} ${seconds(staleMs)} after its withdrawal`;
const perKind = (value: (kind: ClientKind) => number): Verdict['stalenessMs'] => ({
  SDK: value('SDK'),
  proxy: value('proxy'),
  xDS: value('xDS'),
});

export function judge(evidence: Evidence): Verdict {
  const { calls, nameOf } = evidence;
  const stale = staleCalls(evidence);
  const failed = calls.filter(isFailure);
  const violations: Violation[] = [];
  const clientOf = ({ kind, caller }: Call): string => `${kind} of ${nameOf(caller)}`;
  /** Reports one violation for each client among `found`, with its first call. */
  const report = <C extends Call>(
    guarantee: string,
    found: readonly C[],
    describe: (first: C, count: number) => string,
  ): void => {
    for (const client of new Set(found.map(clientOf))) {
      const own = found.filter((call) => clientOf(call) === client);
      if (own[0] !== undefined)
        violations.push({ guarantee, evidence: `${client}: ${describe(own[0], own.length)}` });
    }
  };
  report('G25', failed, (first, count) => `${count} failed, first ${describeFailure(first)}`);
  const late = CLIENT_KINDS.flatMap((kind) =>
    stale.filter((call) => call.kind === kind && call.judgedMs > BOUND_MS[kind]),
  );
  report('G24', late, describeStale);
  report(
    'G24',
    stale.filter(({ ageMs = Infinity, judgedMs }) => judgedMs > ageMs + AGE_TOLERANCE_MS),
    (call) => `${describeStale(call)}, but reported an age of ${seconds(call.ageMs ?? 0)}`,
  );
  const stalenessMs = perKind((kind) => stale.find((call) => call.kind === kind)?.staleMs ?? 0);
  return { calls: calls.length, failed: failed.length, stalenessMs, violations };
}

/** The calls that reached a withdrawn instance, stalest first. */
function staleCalls({ calls, withdrawnAtMs, waits }: Evidence): readonly StaleCall[] {
  return calls
    .flatMap((call) => {
      const sinceMs = withdrawnAtMs.get(call.instance) ?? Infinity;
      const staleMs = call.startMs - sinceMs;
      if (staleMs <= 0) return [];
      const waitedMs = waits
        .filter(({ atMs }) => atMs > sinceMs && atMs <= call.startMs)
        .reduce((sum, wait) => sum + wait.waitedMs, 0);
      return [{ ...call, staleMs, judgedMs: staleMs - waitedMs }];
    })
    .toSorted((one, other) => other.staleMs - one.staleMs);
}

export const combine = (verdicts: readonly Verdict[]): Verdict => ({
  calls: verdicts.reduce((sum, { calls }) => sum + calls, 0),
  failed: verdicts.reduce((sum, { failed }) => sum + failed, 0),
  stalenessMs: perKind((kind) => Math.max(0, ...verdicts.map((one) => one.stalenessMs[kind]))),
  violations: verdicts.flatMap(({ violations }) => violations),
});

export function summaryOf({ calls, failed, stalenessMs }: Verdict): string {
  const staleness = CLIENT_KINDS.map((kind) => `${kind} ${seconds(stalenessMs[kind])}`).join(', ');
  return `${calls} requests, ${failed} failed; longest staleness: ${staleness}`;
}
