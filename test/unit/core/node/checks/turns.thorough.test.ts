// On full nodes, the failing checks of one namespace or service delay no other's.
import { expect, onTestFinished, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { type HealthCheck, isLastResort } from '../../../../../src/core/registry/index.ts';
import type { Condition } from '../../../../support/instance-fixture.ts';
import type { MemoryClusterOptions } from '../../../../support/memory-cluster.ts';
import { checkOf, type ItemFields, registerBatch } from '../../registry/fixtures.ts';
import { addressOf, type CheckCluster, checkCluster } from './check-cluster.ts';

const CHECK = { intervalMs: 2000, timeoutMs: 500, failuresToUnhealthy: 2, successesToHealthy: 1 };
const HUNG = { ...CHECK, intervalMs: 30_000, timeoutMs: 30_000 };
const BROKEN_HOST = '10.1.0.1';

async function start(options: MemoryClusterOptions = {}): Promise<CheckCluster> {
  const env = await checkCluster(options);
  onTestFinished(() => env.cluster.stop());
  await env.cluster.clock.advance(1000);
  return env;
}

async function breakMany(
  { cluster, targets }: CheckCluster,
  count: number,
  condition: Condition,
  fields: ItemFields,
): Promise<void> {
  targets.fault = (_, address) => (address.startsWith(BROKEN_HOST) ? condition : undefined);
  for (let from = 0; from < count; from += 1000) {
    const items = Array.from({ length: Math.min(1000, count - from) }, (_, at) => ({
      namespace: 'shop',
      serviceName: 'cart',
      instanceId: `m${from + at}`,
      host: BROKEN_HOST,
      port: 1 + from + at,
      ttlMs: 0,
      ...fields,
    }));
    await cluster.finish(cluster.write('n1', registerBatch(...items)));
  }
}

async function addHealthy(env: CheckCluster, port: number, check: Partial<HealthCheck> = CHECK) {
  env.targets.set(addressOf(`i${port}`), 200);
  const id = await env.add(port, {}, check);
  return { id, startMs: await env.until(id, 'healthy') };
}

test.for(['shop', 'default'])('hung checks in %s delay no other service', async (namespace) => {
  const env = await start();
  await breakMany(env, 4500, 'hangs', { namespace, checks: [checkOf('http', HUNG)] });
  await env.cluster.clock.advance(4000);
  const { id, startMs } = await addHealthy(env, 8001);
  expect(startMs).toBeLessThan(1200);
  env.targets.set(addressOf(id), 'gone');
  expect(await env.until(id, /^unhealthy/)).toBeLessThan(2 * CHECK.intervalMs + 200);
});

test('status names the delay and its source, and any node knows which check is overdue', async () => {
  const env = await start();
  const { cluster } = env;
  const { id } = await addHealthy(env, 8001);
  await breakMany(env, 4500, 'hangs', { checks: [checkOf('http', { ...HUNG, intervalMs: 1000 })] });
  await cluster.clock.advance(10_000);
  for (const node of cluster.ids.map((one) => cluster.node(one))) {
    expect(node.status().problems).toContainEqual(
      expect.stringMatching(/overdue, by up to (9|10) s\. The namespace shop .* for cart$/),
    );
    const records = [
      env.record(id),
      ...Array.from({ length: 60 }, (_, at) => node.registry.get('shop', `m${4440 + at}`)),
    ];
    const [own, ...others] = await cluster.finish(
      Promise.all(records.map((one) => node.checkOverdueMs(defined(one, 'it is registered')))),
    );
    const probed = new Set(env.targets.probes.map(({ whom }) => whom));
    const unprobed = others.map((_, at) => !probed.has(`${BROKEN_HOST}:${4441 + at}`));
    expect([own, unprobed.includes(true)]).toEqual([0, true]);
    expect(others.map((ms) => ms > 8000)).toEqual(unprobed);
  }
});

test('the candidates of one namespace delay no last resort of another', async () => {
  const env = await start();
  await breakMany(env, 4000, 'dead', { ttlMs: 2000 });
  env.targets.set(addressOf('i8001'), 200);
  await env.cluster.clock.advance(3000);
  const id = await env.add(8001, { ttlMs: 2000, checks: [] });
  await env.connect(id);
  await env.cluster.clock.advance(4000);
  expect(isLastResort(defined(env.record(id), 'it is kept'))).toBe(true);
  env.targets.set(addressOf(id), 'gone');
  await env.cluster.clock.advance(2000);
  expect(isLastResort(defined(env.record(id), 'it is kept'))).toBe(false);
});

test.for([
  [
    'fail at once',
    40,
    'gone',
    { checks: [checkOf('http', { ...CHECK, deregisterAfterMs: 60_000 })] },
  ],
  [
    'hang',
    1500,
    'hangs',
    { checks: [checkOf('http', { ...HUNG, initialStatus: 'unhealthy' })], deregisterAfterMs: 1000 },
  ],
] as const)(
  'checks that %s delay no removal in another namespace',
  async ([, count, condition, fields]) => {
    const env = await start();
    await breakMany(env, count, condition, fields);
    await env.cluster.clock.advance(3000);
    const { id } = await addHealthy(env, 8001, { ...CHECK, deregisterAfterMs: 5000 });
    env.targets.set(addressOf(id), 'gone');
    await env.until(id, /^unhealthy/);
    expect(await env.until(id, 'gone', 200_000)).toBeLessThan(6000);
  },
);
