// Kills the leader under load. No acknowledged registration may be lost, no TTL check that is being
// passed may turn critical, and no client's index may go backwards.
import assert from 'node:assert/strict';
import type { Cluster } from './cluster.ts';
import { eventually, TIMEOUT_MS } from '../eventually.ts';
import type { Scenario } from './scenario.ts';
import { Workload } from './workload.ts';

const NODES = [0, 1, 2];
const BEATING = ['beating-1', 'beating-2', 'beating-3'];
const TTL_CHECK = { Check: { TTL: '5s', Status: 'passing' } };

interface Check {
  readonly ServiceID: string;
  readonly Output: string;
}

/** What the watchers have seen, to show that they can detect a violation. */
interface Observed {
  /** The sizes of the service that is emptied repeatedly. */
  readonly sizes: Set<number>;
  /** The IDs of the control instances that turned critical. */
  readonly expired: Set<string>;
}

function startWatchers(workload: Workload): Observed {
  const observed = { sizes: new Set<number>(), expired: new Set<string>() };
  const findCritical = (result: unknown): string | undefined => {
    for (const { ServiceID, Output } of result as readonly Check[]) {
      if (BEATING.includes(ServiceID)) return `${ServiceID} is critical: ${Output}`;
      observed.expired.add(ServiceID);
    }
    return undefined;
  };
  const noteSize = (result: unknown): undefined =>
    void observed.sizes.add((result as readonly unknown[]).length);
  for (const node of NODES) {
    workload.watch({ path: 'health/state/critical?', node, inspect: findCritical });
    workload.watch({ path: 'health/service/emptied?stale', node, inspect: noteSize });
  }
  for (const mode of ['', 'stale']) {
    let size = 0;
    const findLoss = (result: unknown): string | undefined => {
      const before = size;
      size = (result as readonly unknown[]).length;
      return size < before ? `${size} instances after ${before}` : undefined;
    };
    workload.watch({ path: `catalog/service/growing?${mode}`, inspect: findLoss });
    workload.watch({ path: `health/service/emptied?${mode}`, inspect: noteSize });
    workload.watch({ path: `health/service/absent?${mode}` });
    workload.watch({ path: `health/service/beating?${mode}` });
    workload.watch({ path: `catalog/services?${mode}` });
  }
  workload.watch({ path: 'health/service/emptied?', polls: true });
  workload.watch({ path: 'health/service/absent?', polls: true });
  return observed;
}

/**
 * Waits for the expiry of a check that is never passed. This shows that the leader's timers run,
 * and that the other checks have outlived a whole TTL. Every client must make progress meanwhile.
 */
async function outlastTtl(cluster: Cluster, workload: Workload, observed: Observed): Promise<void> {
  const { watchers, acknowledged } = workload;
  const responses = watchers.map((watcher) => watcher.responses);
  const registrations = acknowledged.length;
  const id = `control-${observed.expired.size}`;
  const register = () => cluster.register('control', id, 8000, TTL_CHECK).then(() => 'registered');
  await eventually(id, register, 'registered');
  await eventually(`the expiry of ${id}`, () => observed.expired.has(id), true);
  const stalled = (): readonly string[] =>
    watchers.filter((one, at) => one.responses === responses[at]).map(({ name }) => name);
  await eventually('the stalled clients', stalled, []);
  assert.ok(acknowledged.length > registrations, 'no registration was acknowledged');
}

async function killLeader(cluster: Cluster, workload: Workload): Promise<void> {
  const { processes, addresses } = cluster;
  const leader = await processes.waitForLeader(TIMEOUT_MS);
  const position = processes.nodes.indexOf(leader);
  await workload.without(position, async () => {
    // Passes that wait for the election renew their checks at once. This check instead depends on
    // the new leader's grace period.
    await workload.withoutPasses(`service:${BEATING[0]}`, async () => {
      await leader.kill('SIGKILL');
      await processes.waitForLeader(TIMEOUT_MS);
    });
    leader.start();
    await cluster.ready(addresses[position] ?? '');
  });
}

async function checkHistory(cluster: Cluster, controls: number): Promise<void> {
  const changesOf = async (service: string): Promise<readonly string[]> =>
    (await cluster.rollcall(`history --service ${service}`)).trim().split('\n').slice(1);
  const [beating, control] = await Promise.all([changesOf('beating'), changesOf('control')]);
  const expiries = control.filter((line) => line.includes('TTL expired'));
  assert.equal(expiries.length, controls, `the controls' history:\n${control.join('\n')}`);
  // The registrations must be the only changes.
  assert.equal(beating.length, BEATING.length, `a TTL check changed:\n${beating.join('\n')}`);
}

async function run(cluster: Cluster, kills: number): Promise<string> {
  await using workload = new Workload(cluster.addresses);
  for (const [at, id] of BEATING.entries()) {
    await cluster.register('beating', id, 8000, TTL_CHECK);
    workload.pass(`service:${id}`, at);
  }
  for (const node of NODES) workload.register('growing', node);
  workload.flap('emptied');
  const observed = startWatchers(workload);

  // A new leader that counted a TTL from the registration would now fail every check at once.
  await outlastTtl(cluster, workload, observed);
  for (let kill = 0; kill < kills; kill++) {
    await killLeader(cluster, workload);
    await outlastTtl(cluster, workload, observed);
  }
  await eventually('the sizes of the emptied service', () => observed.sizes.size, 2);
  // The checks are still being passed, and would expire once the workload has stopped.
  await checkHistory(cluster, kills + 1);
  const violations = [...workload.violations];
  await workload[Symbol.asyncDispose]();
  assert.equal(violations.length, 0, violations.slice(0, 20).join('\n'));

  const { acknowledged, survivors, watchers } = workload;
  for (const address of cluster.addresses) {
    const path = 'catalog/service/growing?consistent';
    const listed = await cluster.get<readonly { ServiceID: string }[]>(path, address);
    const ids = new Set(listed.map(({ ServiceID }) => ServiceID));
    const lost = acknowledged.filter((id) => !ids.has(id));
    assert.equal(lost.length, 0, `${address} has lost ${lost.join(', ')}`);
  }
  const responses = watchers.reduce((sum, watcher) => sum + watcher.responses, 0);
  const causes = [...new Set(survivors.failures)].map((cause) => ` (${cause})`).join('');
  return [
    `leader kills: ${kills}`,
    `${acknowledged.length} registrations kept`,
    'no passed TTL check turned critical',
    `${responses} indexes in order`,
    `${survivors.failures.length} of ${survivors.requests} requests to surviving nodes failed${causes}`,
  ].join('; ');
}

export const leaderKill = (name: string, kills: number): Scenario => ({
  name,
  prepare: async () => (cluster) => run(cluster, kills),
});
