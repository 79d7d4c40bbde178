// Runs one plan through its phases: faults, healing, convergence and checking.
import type { RegistryNode } from '../../src/core/ports/registry-node.ts';
import { entryCommand } from '../../src/core/ports/entry-content.ts';
import { levelOfCommand, requiredLevel } from '../../src/core/registry/commands/command-table.ts';
import { checkAccess } from '../support/checkers/access-checker.ts';
import { checkAvailability, type Successes } from '../support/checkers/availability-checker.ts';
import { checkHistory } from '../support/checkers/check-history.ts';
import { checkDrains, withoutLastInstances } from '../support/checkers/drain-checker.ts';
import type { FinalList, History, JournalRecord, Violation } from '../support/checkers/history.ts';
import { removeRecord } from '../support/checkers/instance-text.ts';
import { verifyAddresses } from './ledgers/addresses.ts';
import { verifyChecks } from './clients/checked.ts';
import type { Coverage } from './coverage.ts';
import { hasAgents, type Plan } from './plan/plan.ts';
import { everything } from './clients/reader.ts';
import { contentOf, putRecord } from './clients/record-text.ts';
import { replayOrder, type ReplayedOrder } from './ledgers/replay-order.ts';
import { Simulation, type SimulationOptions } from './simulation.ts';

export interface RunReport {
  readonly seed: number;
  readonly violations: readonly Violation[];
  readonly hash: string;
  readonly events: number;
  readonly simulatedMs: number;
  readonly revisions: number;
  /** Number of instances whose history was too complex for the checker's search. */
  readonly undecided: number;
  readonly coverage: Coverage;
  /** The command levels that the committed commands need, with and without their headers. */
  readonly levels: ReadonlySet<number>;
}

/** The cluster must converge within this time after the faults end (G6). */
const CONVERGENCE_MS = 5000;
/** Maximum wait for calls in flight. */
const TIMEOUT_MS = 6000;
/**
 * The longest lease plus grace period and margin. Instances without heartbeats must be gone after
 * this (G8).
 */
const SILENCE_MS = 3400;
const POLL_MS = 20;
const everyChange = {
  namespace: '*',
  serviceName: '',
  instanceId: '',
  sinceMs: 0,
  view: undefined,
};

export async function runPlan(plan: Plan, options: SimulationOptions = {}): Promise<RunReport> {
  const sim = new Simulation(plan, options);
  const { timeline } = sim;
  let undecided = 0;
  await sim.runChaos();
  if (sim.violations.length === 0) {
    sim.heal();
    await converge(sim, 'after the faults');
    if (await timesOut(sim, TIMEOUT_MS, () => sim.idle))
      reportTimeout(sim, TIMEOUT_MS, 'every client has an outcome');
    await sim.checkLiveness();
    const stableFromMs = Math.max(timeline.nowMs, sim.leaderSinceMs);
    const { highestTerm } = sim;
    const { doubleRetransmits } = sim.network.counts;
    const transfers = sim.coverage.of('transfersStarted');
    await timeline.run(timeline.nowMs + SILENCE_MS);
    await converge(sim, 'at the end');
    const toMs = timeline.nowMs;
    const hadLongDelay = sim.network.counts.doubleRetransmits > doubleRetransmits;
    // The leader may wait for the target of a transfer after the operator has given up.
    const wasRequested = hasTransfer(plan) && sim.coverage.of('transfersStarted') > transfers;
    if (sim.highestTerm !== highestTerm && !hadLongDelay && !wasRequested) {
      const evidence = `the term rose from ${highestTerm} to ${sim.highestTerm} while nothing was wrong`;
      sim.violations.push({ guarantee: 'G16', evidence });
    }
    const stable = sim.leaderSinceMs > stableFromMs ? undefined : { fromMs: stableFromMs, toMs };
    const replayed = replayOrder(sim.ledger.committed, plan.parameters.limits);
    const verdict = checkHistory(await historyOf(sim, replayed, stable));
    sim.violations.push(
      ...replayed.violations,
      ...verdict.violations,
      ...checkAvailability(sim.health.readyTimes(), successesOf(sim)),
      ...sim.health.violations,
      ...checkDrains(
        withoutLastInstances(sim.records.drains, replayed.order, sim.appliedAtMs),
        sim.watchers.flatMap(({ acking }) => acking ?? []),
      ),
      ...verifyChecks(sim),
      ...verifyAddresses(sim.members),
      ...(sim.tenants === undefined ? [] : checkAccess(sim.tenants.history)),
    );
    undecided = verdict.undecided.length;
    for (const counter of replayed.counters) sim.coverage.count(counter);
  }
  collectCounts(sim);
  const commands = sim.ledger.committed.flatMap((entry) => entryCommand(entry) ?? []);
  return {
    seed: plan.seed,
    violations: sim.violations,
    hash: timeline.hash,
    events: timeline.events,
    simulatedMs: timeline.nowMs,
    revisions: sim.revision,
    undecided,
    coverage: sim.coverage,
    levels: new Set(commands.flatMap((one) => [levelOfCommand(one), requiredLevel(one.body)])),
  };
}

const hasTransfer = ({ actions }: Plan): boolean =>
  actions.some(({ action }) => action.kind === 'operate' && action.operation.kind === 'transfer');

async function converge(sim: Simulation, when: string): Promise<void> {
  const holds = (): boolean => sim.converged;
  if (!(await timesOut(sim, CONVERGENCE_MS, holds))) return;
  // Measured late, because writes that a partition held reach the log only after it has ended.
  // Measured once, so that a log that keeps growing cannot extend the wait.
  const workMs = applyingMs(sim) + sendingMs(sim) + transferMs(sim);
  if (await timesOut(sim, workMs, holds))
    reportTimeout(sim, CONVERGENCE_MS + workMs, `everything converged ${when}`);
}

/** A node that lost its state reapplies the whole log, using two thirds of its time. */
const applyingMs = ({ plan, ledger }: Simulation): number =>
  1.5 * ledger.committed.length * (plan.parameters.applyMs ?? 0);

/** Definitions and agents lengthen the log, which a window of two messages sends slowly. */
function sendingMs({ plan, ledger, members }: Simulation): number {
  const { definitions, network, raftLimits } = plan.parameters;
  if (raftLimits.maxInflightMessages !== 2 || !(definitions === true || hasAgents(plan))) return 0;
  const lastIndexes = members.map(({ node }) => node?.status().lastIndex ?? 0);
  // Two entries for each round trip between the farthest sites.
  const [farthest = 0, next = 0] = (network.sitesMs ?? []).toSorted((a, b) => b - a);
  return Math.max(ledger.committed.length, ...lastIndexes) * (farthest + next);
}

/** The time that a narrow link needs for a snapshot. A corrupt record shows only at its end. */
function transferMs({ plan, coverage, members }: Simulation): number {
  const { bytesPerMs = Number.POSITIVE_INFINITY } = plan.parameters.network;
  const transfers = coverage.of('chunksGarbled') > 0 ? 2 : 1;
  return (transfers * Math.max(...members.map(({ state }) => state.bytes))) / bytesPerMs;
}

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

function reportTimeout(sim: Simulation, afterMs: number, what: string): void {
  const evidence = `${afterMs} ms timeout waiting until ${what}: ${sim.summary()}`;
  sim.violations.push({ guarantee: 'G6', evidence });
}

async function historyOf(
  sim: Simulation,
  { order, forgotten, journalFrom, empty }: ReplayedOrder,
  stable: { readonly fromMs: number; readonly toMs: number } | undefined,
): Promise<History> {
  const { records, watchers, members, appliedAtMs, plan } = sim;
  return {
    writes: records.writes,
    reads: records.reads,
    watches: watchers.map(({ name, service, messages }) => ({ watcher: name, service, messages })),
    finals: await Promise.all(
      members.flatMap(({ id, node }) => (node === undefined ? [] : [finalOf(id, node)])),
    ),
    leases: {
      beats: records.beats,
      keeps: records.keeps,
      appliedAtMs,
      stable,
      clockDrift: plan.parameters.maxDrift,
    },
    order,
    empty,
    forgotten,
    journalFrom,
  };
}

async function finalOf(id: string, node: RegistryNode): Promise<FinalList> {
  const { revision } = node.registry;
  const found = node.registry.list(everything, undefined, { count: 1000, bytes: 1 << 24 });
  const instances = new Map(found.records.map((one) => [one.instanceId, contentOf(one)]));
  const { changes } = await node.history(everyChange, Infinity, Infinity);
  const journal = changes.toReversed().map((change): JournalRecord => {
    const { revision: at, after, before, reason, actor, from, instanceId } = change;
    const record =
      after === undefined ? removeRecord(instanceId, reason) : putRecord(after, reason);
    return {
      ...record,
      revision: at,
      actor,
      from,
      was: before === undefined ? '' : contentOf(before),
    };
  });
  return { node: id, revision, instances, journal };
}

const ascending = (a: number, b: number): number => a - b;

function successesOf({ records }: Simulation): Successes {
  const writes = records.writes
    .filter(({ outcome }) => outcome === 'acknowledged')
    .map(({ returnedAtMs }) => returnedAtMs);
  const reads = records.reads
    .filter(({ consistency }) => consistency === 'linearizable')
    .map(({ returnedAtMs }) => returnedAtMs);
  const { readsBegun } = records;
  return { writes: writes.toSorted(ascending), reads: reads.toSorted(ascending), readsBegun };
}

function collectCounts(sim: Simulation): void {
  const { coverage, network, ledger, machines, watchers, timeline, health } = sim;
  const { counts } = network;
  coverage.count('healthyTimes', health.healthyTimes().length);
  coverage.count('configurationsCommitted', ledger.membership.changes);
  coverage.count('elections', ledger.elections);
  coverage.count('addresses', sim.addresses.assigned);
  coverage.count('snapshotsResumed', counts.resumed);
  coverage.count('lostMessages', counts.lost);
  coverage.count('repeatedMessages', counts.duplicated);
  coverage.count('responseReplays', counts.replayed);
  coverage.count('retransmissions', counts.retransmitted);
  coverage.count('brokenStreams', counts.broken);
  for (const { disk } of machines) {
    const segments = disk.files.paths().filter((path) => path.endsWith('.wal'));
    coverage.count('segments', Math.max(0, segments.length - 1));
  }
  const [first] = watchers;
  const changes = (first?.messages ?? []).flatMap((message) => message.changes);
  coverage.count('expiries', changes.filter(({ expired }) => expired === true).length);
  timeline.note(coverage.toString());
}
