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
import type { Plan } from './plan/plan.ts';
import { withProtectionSetting } from './plan/protection-plan.ts';
import { everything } from './clients/reader.ts';
import { contentOf, putRecord } from './clients/record-text.ts';
import { replayOrder, type ReplayedOrder } from './ledgers/replay-order.ts';
import { runRestored, scheduleBackup } from './run-restored.ts';
import { settle, type StableTime } from './settle.ts';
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

const everyChange = {
  namespace: '*',
  serviceName: '',
  instanceId: '',
  sinceMs: 0,
  view: undefined,
};

export async function runPlan(plan: Plan, options: SimulationOptions = {}): Promise<RunReport> {
  const sim = new Simulation(withProtectionSetting(plan), options);
  const { timeline } = sim;
  const backup = scheduleBackup(sim);
  await sim.runChaos();
  let undecided = 0;
  if (sim.violations.length === 0) undecided = await checkRun(sim, await settle(sim));
  if (sim.violations.length === 0) await runRestored(sim, backup(), options);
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

/** Returns the number of instances that the search could not decide. */
async function checkRun(sim: Simulation, stable: StableTime | undefined): Promise<number> {
  const replayed = replayOrder(sim.ledger.committed, sim.plan.parameters);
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
  for (const counter of replayed.counters) sim.coverage.count(counter);
  return verdict.undecided.length;
}

async function historyOf(
  sim: Simulation,
  { order, forgotten, journalFrom, empty }: ReplayedOrder,
  stable: StableTime | undefined,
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
      kills: sim.registrants.kills(sim.electionsMs),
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
