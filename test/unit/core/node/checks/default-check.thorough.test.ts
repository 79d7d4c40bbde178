// The default check of a Consul service on full nodes: it fails only after it has connected once.
import { expect, onTestFinished, test } from 'vitest';
import { withDefaultCheck } from '../../../../../src/integrations/consul/format/merge.ts';
import { registrationOf } from '../../../../../src/integrations/consul/format/registration.ts';
import { readAgentService } from '../../../../../src/integrations/consul/format/service-definition.ts';
import { parseRawJson } from '../../../../../src/shared/input/raw-value.ts';
import { defaultLimits } from '../../../../../src/shared/config/limits.ts';
import { addressOf, type CheckCluster, checkCluster } from './check-cluster.ts';

async function start(): Promise<CheckCluster> {
  const env = await checkCluster();
  onTestFinished(() => env.cluster.stop());
  await env.cluster.clock.advance(1000);
  return env;
}

/** Registers the instance with the checks that the Consul API gives a service without any. */
function add(env: CheckCluster, port: number, instanceId = `i${port}`): Promise<string> {
  const service = readAgentService('', parseRawJson(`{"Name": "web", "Port": ${port}}`));
  const address = `10.0.0.${port - 8000}`;
  const placement = { source: 'consul', namespace: 'default', agent: address, address };
  const { checks } = withDefaultCheck(
    registrationOf(service, placement, defaultLimits),
    { hasDefaultCheck: true, reapAfterMs: 0 },
    defaultLimits,
  );
  return env.add(port, { instanceId, checks: checks.map(({ check }) => check) });
}

test('a port that closes fails and a UDP port does not, also after a restart of every node', async () => {
  const env = await start();
  const { cluster, targets } = env;
  targets.set(addressOf('i8001'), 200);
  const [tcp, udp] = [await add(env, 8001), await add(env, 8002)];
  await cluster.clock.advance(4000);
  const ids = [...cluster.ids];
  for (const id of ids) await cluster.crash(id);
  targets.set(addressOf(tcp), 'gone');
  for (const id of ids) await cluster.startNode(id);
  await cluster.settled();
  await env.until(tcp, /^unhealthy: connection refused/, 25_000);
  await cluster.crash(cluster.leader() ?? '');
  await cluster.settled();
  await cluster.clock.advance(40_000);
  expect([tcp, udp].map((id) => env.record(id)?.status)).toEqual(['unhealthy', 'healthy']);
  targets.set(addressOf(tcp), 200);
  await env.until(tcp, 'healthy', 11_000);
});

test('a registration keeps the result, unless it has another address', async () => {
  const env = await start();
  env.targets.set(addressOf('i8001'), 200);
  const id = await add(env, 8001);
  await env.cluster.clock.advance(4000);
  env.targets.set(addressOf(id), 'gone');
  await env.until(id, /^unhealthy/, 25_000);
  await add(env, 8001);
  expect(env.record(id)?.status).toBe('unhealthy');
  await add(env, 8002, id);
  await env.cluster.clock.advance(40_000);
  expect(env.status(id)).toBe('healthy');
});

test('unreachable services cost one probe per interval, and do not suggest a partition', async () => {
  const env = await start();
  const { cluster, targets } = env;
  for (const port of [8001, 8002, 8003]) {
    targets.set(addressOf(`i${port}`), port === 8003 ? 200 : 'dead');
    await add(env, port);
  }
  await cluster.clock.advance(15_000);
  const fromMs = cluster.clock.now();
  targets.set(addressOf('i8003'), 'dead');
  await cluster.clock.advance(40_000);
  const probes = targets.probes.filter(
    (one) => one.atMs >= fromMs && one.whom === addressOf('i8001'),
  );
  expect(probes).toHaveLength(4);
  expect(env.status('i8003')).toMatch(/^unhealthy: timed out/);
  expect(cluster.ids.flatMap((id) => cluster.node(id).status().problems)).toEqual([]);
});
