// A fault that affects one node neither fails nor removes an instance that other nodes pass.
import { expect, test } from 'vitest';
import { addressOf, type CheckCluster, checkCluster } from './check-cluster.ts';

const CHECK = { intervalMs: 1000, timeoutMs: 500, failuresToUnhealthy: 2 };
const REMOVAL = { deregisterAfterMs: 3000 };
const isInSubnet = (address: string): boolean => Number(address.split(':')[1]) % 2 === 0;

async function addHealthy(checks: CheckCluster, check = CHECK): Promise<readonly string[]> {
  const ids: string[] = [];
  for (let port = 8001; port <= 8016; port++) {
    checks.targets.set(addressOf(`i${port}`), 200);
    ids.push(await checks.add(port, REMOVAL, check));
  }
  for (const id of ids) await checks.until(id, 'healthy');
  return ids;
}

const problemsOf = ({ cluster }: CheckCluster, id: string): string =>
  cluster.node(id).status().problems.join();

test.for([
  ['drops packets to one subnet', ['n3'], 'dead', isInSubnet, /cannot (connect|reach)/],
  ['rejects all probes', ['n3'], 'gone', () => true, /other members take over/],
  ['returns 403 to one node', ['n3'], 403, () => true, /fails \d+ checks .* \(403\)/],
  ['of two nodes rejects one subnet', ['n2', 'n3'], 'gone', isInSubnet, /cannot (connect|reach)/],
] as const)(
  'G26: a firewall that %s changes no instance',
  async ([, nodes, how, hits, problem]) => {
    const checks = await checkCluster();
    const { cluster, targets } = checks;
    const ids = await addHealthy(checks, { ...CHECK, failuresToUnhealthy: 1 });
    const { revision } = cluster.node('n1').registry;
    targets.fault = (by, address) =>
      nodes.some((id) => id === by) && hits(address) ? how : undefined;
    await cluster.clock.advance(7000);
    expect(cluster.node('n1').registry.revision).toBe(revision);
    expect(problemsOf(checks, 'n3')).toMatch(problem);
    expect(problemsOf(checks, 'n1')).toBe('');
    // Instances behind the fault are still checked.
    const dying = ids.slice(0, 8);
    for (const id of dying) targets.set(addressOf(id), 'gone');
    for (const id of dying) await checks.until(id, 'gone', 8000);
    targets.fault = () => undefined;
    await cluster.clock.advance(4000);
    expect(problemsOf(checks, 'n3')).toBe('');
  },
);

test.for([
  ['three nodes', undefined, ''],
  ['a single node', ['n1'], ''],
  ['a node down', undefined, 'down'],
] as const)('with %s, dead instances are detected in time', async ([, nodes, change]) => {
  const checks = await checkCluster(nodes === undefined ? {} : { ids: nodes });
  const { cluster, targets } = checks;
  if (change === 'down') await cluster.crash(cluster.followers()[0] ?? '');
  const dying = (await addHealthy(checks)).slice(0, 6);
  for (const id of dying) targets.set(addressOf(id), 'dead');
  await cluster.clock.advance(2 * CHECK.intervalMs + CHECK.timeoutMs + 200);
  for (const id of dying) expect(checks.status(id)).toMatch(/^unhealthy: timed out/);
});

test('G26: an instance recovers although the node that checks it gets only 403', async () => {
  const checks = await checkCluster();
  const { cluster, targets } = checks;
  targets.set(addressOf('i8001'), 503);
  const id = await checks.add(8001, {}, CHECK);
  await checks.until(id, /^unhealthy: 503/);
  const owner = checks.status(id).split(' by ')[1];
  targets.fault = (by) => (by === owner ? 403 : undefined);
  await cluster.clock.advance(3 * CHECK.intervalMs);
  expect(checks.status(id)).toMatch(/^unhealthy/);
  targets.set(addressOf(id), 200);
  await checks.until(id, 'healthy', 4 * CHECK.intervalMs);
});
