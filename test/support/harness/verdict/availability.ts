// Checks G15 for a chaos run: derives from the fault records when a majority was definitely healthy
// and connected, and requires successful calls in those intervals only.
import {
  checkAvailability,
  combinations,
  type HealthyInterval,
} from '../../checkers/availability-checker.ts';
import type { Violation } from '../../checkers/history.ts';
import { consequences } from '../faults/consequences.ts';
import type { FaultRecord } from './evidence.ts';
import { hostStalls } from './host-stalls.ts';
import type { LoadedRun } from './load-history.ts';
import { without, type Interval } from './times.ts';

/** A fault may take effect shortly before it is recorded. */
const BEFORE_FAULT_MS = 500;
/** The time after healing for the affected nodes to respond, find a leader and catch up. */
const AFTER_HEAL_MS = 3000;
/** The window of G15. Shorter intervals are ignored. */
const MIN_INTERVAL_MS = 5000;

/** Whether the fault prevents all writes while it lasts. */
export const blocksWrites = ({ kind }: FaultRecord): boolean =>
  consequences[kind].reach === 'outage';
const isHarmless = ({ kind }: FaultRecord): boolean => consequences[kind].reach === 'none';

/** The intervals without any disturbance. */
export function faultFreeTimes(loaded: LoadedRun): readonly Interval[] {
  const { faults, beganAtMs: fromMs, endedAtMs: toMs } = loaded.run;
  const affected = faults.filter((fault) => !isHarmless(fault)).map(impactOf);
  return without({ fromMs, toMs }, [...affected, ...hostStalls(loaded)]);
}

export function checkHealthyTimes(loaded: LoadedRun): readonly Violation[] {
  const writes = loaded.writes
    .filter(({ outcome }) => outcome === 'acknowledged')
    .map(({ returnedAtMs }) => returnedAtMs);
  const reads = loaded.reads
    .filter(({ consistency }) => consistency === 'linearizable')
    .map(({ returnedAtMs }) => returnedAtMs);
  const hasReads = reads.length > 0 || loaded.failedReads.length > 0;
  const successes = { writes: ascending(writes), reads: ascending(reads) };
  const required = hasReads ? successes : { ...successes, readsBegun: [] };
  const found = checkAvailability(healthyTimes(loaded), required);
  return found.map((violation) => ({ ...violation, checker: 'availability' }));
}

/** The intervals during which the same majority was healthy and connected. */
function healthyTimes(loaded: LoadedRun): readonly HealthyInterval[] {
  const { run } = loaded;
  const chaos = { fromMs: run.beganAtMs, toMs: run.healedAtMs };
  const common = [...run.faults.filter(hitsAll).map(impactOf), ...hostStalls(loaded)];
  const nodes = membersOf(run.nodes);
  const found = combinations(nodes, (nodes.length >>> 1) + 1).flatMap((group) => {
    const own = run.faults.filter((fault) => fault.nodes.some((node) => group.includes(node)));
    const affected = own.filter((fault) => !isHarmless(fault)).map(impactOf);
    const who = group.join(', ');
    return without(chaos, [...common, ...affected]).map((time) => ({ ...time, who }));
  });
  return found.filter(({ fromMs, toMs }) => toMs - fromMs >= MIN_INTERVAL_MS);
}

const hitsAll = (fault: FaultRecord): boolean =>
  blocksWrites(fault) ||
  consequences[fault.kind].reach === 'all' ||
  (fault.nodes.length === 0 && !isHarmless(fault));

/** The interval in which a fault's nodes may be unhealthy. */
export const impactOf = ({ atMs, healedAtMs }: FaultRecord): Interval => ({
  fromMs: atMs - BEFORE_FAULT_MS,
  toMs: healedAtMs + AFTER_HEAL_MS,
});

/** The names of a testbed's initial members. */
const membersOf = (nodes: number): readonly string[] =>
  Array.from({ length: nodes }, (_, at) => `n${at + 1}`);

const ascending = (times: readonly number[]): readonly number[] =>
  Array.from(Float64Array.from(times).toSorted());
