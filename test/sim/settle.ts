// The end of a run: all faults end, and the cluster must converge, serve and stay stable.
import { DETECTION_MS } from './clients/registrants.ts';
import { verifyAddresses } from './ledgers/addresses.ts';
import { LAST_RESORT_MS } from './plan/incident-plan.ts';
import type { Plan } from './plan/plan.ts';
import type { Simulation } from './simulation.ts';

/** A period without faults and with one leader. */
export interface StableTime {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Until it has converged, the cluster must make progress at least this often (G6). */
const STALL_MS = 5000;
/** Ends a run that makes progress without converging, such as one that repeats a snapshot. */
const MAX_CONVERGENCE_MS = 60_000;
/** Maximum wait for calls in flight. */
const TIMEOUT_MS = 6000;
/**
 * The longest lease plus grace period and margin. Instances without heartbeats must be gone after
 * this (G8).
 */
const SILENCE_MS = 3400;
const ALLOCATION_MS = 1000;
const POLL_MS = 20;

export async function settle(sim: Simulation): Promise<StableTime | undefined> {
  const { timeline } = sim;
  sim.heal();
  await converge(sim, 'after the faults');
  if (await timesOut(sim, TIMEOUT_MS, () => sim.idle))
    report(sim, 'G6', `a client has no outcome after ${TIMEOUT_MS} ms`);
  await sim.checkLiveness();
  const fromMs = Math.max(timeline.nowMs, sim.leaderSinceMs);
  const { highestTerm } = sim;
  const { doubleRetransmits } = sim.network.counts;
  const transfers = sim.coverage.of('transfersStarted');
  sim.registrants.killAll();
  await timeline.run(timeline.nowMs + DETECTION_MS);
  if (sim.leaderSinceMs <= fromMs) sim.violations.push(...sim.registrants.checkDetection());
  await timeline.run(timeline.nowMs + SILENCE_MS - DETECTION_MS);
  // No instance fails after the silence, so every last resort has begun.
  const isOverdue = await timesOut(sim, LAST_RESORT_MS, () => !hasShortLastResort(sim));
  await converge(sim, 'at the end');
  // A leader that was elected just now may still be replicating its own range of addresses.
  if (verifyAddresses(sim.members).length > 0) {
    await timesOut(sim, ALLOCATION_MS, () => verifyAddresses(sim.members).length === 0);
    await converge(sim, 'after the allocation');
  }
  const hadLongDelay = sim.network.counts.doubleRetransmits > doubleRetransmits;
  // The leader may wait for the target of a transfer after the operator has given up.
  const wasRequested = hasTransfer(sim.plan) && sim.coverage.of('transfersStarted') > transfers;
  if (sim.highestTerm !== highestTerm && !hadLongDelay && !wasRequested) {
    const evidence = `the term rose from ${highestTerm} to ${sim.highestTerm} while nothing was wrong`;
    sim.violations.push({ guarantee: 'G16', evidence });
  }
  if (sim.leaderSinceMs > fromMs) return undefined;
  sim.violations.push(...sim.registrants.checkDisconnection());
  if (isOverdue) report(sim, 'G27', 'a last resort outlasts its time limit');
  return { fromMs, toMs: timeline.nowMs };
}

const hasTransfer = ({ actions }: Plan): boolean =>
  actions.some(({ action }) => action.kind === 'operate' && action.operation.kind === 'transfer');

const hasShortLastResort = ({ voters }: Simulation): boolean =>
  voters.some(
    ({ node }) =>
      node?.registry.protection.lastResortMs === LAST_RESORT_MS &&
      node.registry.protection.lastResorts().length > 0,
  );

async function converge(sim: Simulation, when: string): Promise<void> {
  const byMs = sim.timeline.nowMs + MAX_CONVERGENCE_MS;
  while (!sim.converged && sim.violations.length === 0) {
    if (sim.timeline.nowMs >= byMs)
      return report(sim, 'G6', `no convergence ${when} within ${MAX_CONVERGENCE_MS} ms`);
    const before = positionsOf(sim);
    if (await timesOut(sim, STALL_MS, () => sim.converged || positionsOf(sim) !== before))
      return report(sim, 'G6', `no progress ${when} for ${STALL_MS} ms`);
  }
}

/** Changes when a node appends, applies or receives a snapshot chunk, or a watcher advances. */
const positionsOf = ({ machines, watchers }: Simulation): string =>
  String([
    machines.map(({ node, state }) => {
      const { lastIndex, appliedIndex } = node?.status() ?? {};
      return [lastIndex, appliedIndex, state.chunks];
    }),
    watchers.map(({ revision }) => revision),
  ]);

/** Runs until the condition holds, a violation is found or the time has passed. */
async function timesOut(sim: Simulation, withinMs: number, holds: () => boolean): Promise<boolean> {
  const byMs = sim.timeline.nowMs + withinMs;
  while (!holds() && sim.violations.length === 0) {
    if (sim.timeline.nowMs >= byMs) return true;
    sim.startAll();
    await sim.timeline.run(sim.timeline.nowMs + POLL_MS);
  }
  return false;
}

function report(sim: Simulation, guarantee: string, what: string): void {
  sim.violations.push({ guarantee, evidence: `${what}: ${sim.summary()}` });
}
