// One seed of the traffic suite. Each round injects a fault for longer than a drain timeout, and
// meanwhile replaces every instance, so a caller that misses the changes has none left.
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { type Random, seededRandom } from '../../../../../src/shared/lib/random.ts';
import type { TestbedNode } from '../../../../support/harness/environments/testbed.ts';
import { ViolationError } from '../../../../support/harness/faults/fault.ts';
import { monotonicMs } from '../../../../support/monotonic-clock.ts';
import { TrafficCluster } from './cluster.ts';
import { CpuWaits } from './cpu-waits.ts';
import { FAULTS, type FaultName, type TrafficFault } from './faults.ts';
import { judge, summaryOf, type Verdict } from './verdict.ts';
import { type CallerGroup, Workload } from './workload.ts';
import { XdsFrontends } from './xds-frontends.ts';

/** More than the SDK's default drain timeout of 15 s. */
const FAULT_MS = 17_000;
/** How long a fault outlasts the replaced instances at least, so that stale callers fail. */
const AFTER_EXIT_MS = 1500;
const MAX_PLACEMENTS = 10;

export interface SeedOptions {
  readonly seed: number;
  readonly faults: readonly FaultName[];
  /** The program of the build under test. */
  readonly main: string;
  readonly directory: string;
}

interface Fixture {
  readonly cluster: TrafficCluster;
  readonly frontends: XdsFrontends;
  readonly workload: Workload;
  readonly random: Random;
}

/** Rejects only if the harness fails. */
export async function runSeed(options: SeedOptions, log: (line: string) => void): Promise<Verdict> {
  const { seed, faults, main, directory } = options;
  await using cluster = await TrafficCluster.start(main, directory);
  using frontends = await XdsFrontends.start(cluster.nodes);
  await using workload = new Workload(cluster, frontends, main);
  using waits = new CpuWaits(() => [
    ...cluster.nodes.filter(({ running }) => running).map(({ pid }) => pid),
    ...workload.callerPids,
  ]);
  const fixture = { cluster, frontends, workload, random: seededRandom(seed) };
  const judgeSince = (sinceMs: number): Verdict =>
    judge({
      calls: workload.calls.filter(({ endMs }) => endMs >= sinceMs),
      withdrawnAtMs: workload.log.withdrawnAtMs,
      waits: waits.samples,
      nameOf: workload.nameOf,
    });
  const violations = [];
  try {
    await deploy(fixture);
    for (const name of faults) {
      const fault: TrafficFault = FAULTS[name];
      const missing = fault.needsNetwork && cluster.testbed.missing.get('network');
      const startMs = monotonicMs();
      if (missing) log(`skipped: ${name}, as ${missing}`);
      else log(`${name} ${await runRound(fault, fixture)}: ${summaryOf(judgeSince(startMs))}`);
    }
    await workload.finish();
  } catch (error) {
    if (!(error instanceof ViolationError)) throw error;
    violations.push({ guarantee: error.guarantee, evidence: error.message });
  } finally {
    workload.save(directory);
  }
  for (const atMs of workload.log.emptiedAtMs) {
    const evidence = `the service had no healthy instance at ${atMs.toFixed(0)} ms`;
    violations.push({ guarantee: 'G26', evidence });
  }
  const verdict = judgeSince(0);
  return { ...verdict, violations: [...verdict.violations, ...violations] };
}

/** The first group of callers runs throughout, so it also shows the effects on other nodes. */
async function deploy({ cluster, workload, random }: Fixture): Promise<void> {
  workload.log.follow(cluster.nodes);
  await Promise.all(cluster.nodes.slice(0, 2).map((node) => workload.addInstance(node)));
  await cluster.command('split payment v2=40 --force');
  await workload.addCallers(pick(cluster.nodes, random));
}

/** Returns the target and the time of the fault. */
async function runRound(fault: TrafficFault, fixture: Fixture): Promise<string> {
  const { cluster, frontends, workload, random } = fixture;
  const { target, extra } = await targetWithCallers(fault, fixture);
  const heal = await fault.inject(target, cluster);
  const startMs = monotonicMs();
  const anyNode = (): TestbedNode => pick(cluster.nodes, random);
  if (!fault.isOutage) {
    // The first drain begins with the fault, which is the worst case for staleness.
    const first = workload.drainOldest();
    const second = workload
      .addInstance(anyNode())
      .then(() => Promise.all([workload.drainOldest(), workload.addInstance(anyNode())]));
    await Promise.all([first, second]);
  }
  await delay(Math.max(AFTER_EXIT_MS, startMs + FAULT_MS - monotonicMs()));
  const when = `${target.id}, from ${startMs.toFixed(0)} to ${monotonicMs().toFixed(0)} ms`;
  await heal?.();
  if (fault.isOutage) {
    const hadSurvivor = target.running;
    await cluster.repair();
    const added = await workload.addInstance(anyNode());
    // G25 does not cover a drain while the callers are still reconnecting after all nodes were down.
    if (!hadSurvivor) await workload.untilAllUse(added);
    await workload.drainOldest();
  } else {
    const first = pick(
      cluster.voters.filter((node) => node !== target),
      random,
    );
    await Promise.all([cluster.repair(), workload.drainOldest(), workload.addInstance(first)]);
  }
  frontends.update(cluster.nodes);
  workload.log.follow(cluster.nodes);
  if (extra !== undefined) await workload.removeCallers(extra);
  return `(${when})`;
}

/**
 * A fault proves nothing about clients that use another node, so this starts an `extra` group if
 * none is on the target. On a busy host, a new client may pass over its first endpoint.
 */
async function targetWithCallers(
  fault: TrafficFault,
  fixture: Fixture,
): Promise<{ readonly target: TestbedNode; readonly extra?: CallerGroup }> {
  const { workload } = fixture;
  for (let attempt = 0; attempt < MAX_PLACEMENTS; attempt++) {
    const target = await targetOf(fault, fixture);
    if (workload.hasCallersOn(target)) return { target };
    const extra = await workload.addCallers(target);
    if (workload.hasCallersOn(target)) return { target, extra };
    await workload.removeCallers(extra);
  }
  throw new Error('the callers do not connect to their first endpoint');
}

async function targetOf({ target }: TrafficFault, fixture: Fixture): Promise<TestbedNode> {
  const { voters, replicas } = fixture.cluster;
  const leader = await fixture.cluster.leader();
  const follower = voters.filter((node) => node !== leader);
  const candidates = { leader: [leader], follower, voter: voters, replica: replicas };
  return pick(candidates[target], fixture.random);
}

const pick = <T>(items: readonly T[], random: Random): T =>
  defined(items[random.integer(0, items.length)], 'the list is not empty');
