// Options of single checks: address, warnings, initial status, long timeouts and removal timeouts.
import { expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { type CommandBody, EMPTY_HTTP_TARGET } from '../../../../../src/core/registry/index.ts';
import { register, registerBatch, report, reportedCheck } from '../../registry/fixtures.ts';
import { type CheckCluster, checkCluster } from './check-cluster.ts';

const send = ({ cluster }: CheckCluster, body: CommandBody): Promise<unknown> =>
  cluster.finish(cluster.write(defined(cluster.leader(), 'a leader'), body));

test('a check probes its own address, soon after a critical start, and records a warning', async () => {
  const env = await checkCluster();
  env.targets.set('10.0.9.9:8080', 429);
  const target = { ...EMPTY_HTTP_TARGET, warningStatuses: '429' };
  const check = { target, address: '10.0.9.9', initialStatus: 'unhealthy' } as const;
  const id = await env.add(8080, {}, { ...check, intervalMs: 20_000, successesToHealthy: 1 });
  expect(env.status(id)).toMatch(/^unhealthy/);
  expect(await env.until(id, 'healthy')).toBeLessThan(3000);
  const status = (): unknown => env.record(id)?.health?.checks[0]?.result?.status;
  expect(status()).toBe('warning');
  env.targets.set('10.0.9.9:8080', 200);
  await env.cluster.clock.advance(21_000);
  expect(status()).toBe('healthy');
});

test('probes with a timeout above their interval neither overlap nor count as overdue', async () => {
  const env = await checkCluster();
  env.targets.set('10.0.0.80:8080', 'hangs');
  const id = await env.add(8080, {}, { intervalMs: 1000, timeoutMs: 8000, failuresToUnhealthy: 2 });
  await env.until(id, /^unhealthy: timed out after 8000 ms/);
  // Other nodes confirm the failure at the same time.
  for (const name of env.cluster.ids) {
    const startsMs = env.targets.probes.filter(({ by }) => by === name).map(({ atMs }) => atMs);
    expect(startsMs.filter((atMs, at) => atMs < (startsMs[at - 1] ?? -Infinity) + 8000)).toEqual(
      [],
    );
  }
  for (const name of env.cluster.ids) expect(env.cluster.node(name).status().problems).toEqual([]);
});

test.for([
  [9, 5000],
  [10, 125_000],
] as const)('%i failing instances are removed after %i ms', async ([count, expectedMs]) => {
  const env = await checkCluster();
  const checks = [reportedCheck('up', 0, { initialStatus: 'unhealthy', deregisterAfterMs: 5000 })];
  const items = Array.from({ length: count }, (_, n) => ({
    instanceId: `i${n}`,
    ttlMs: 0,
    checks,
  }));
  // These have no removal timeout, so they do not count.
  const others = items.map(({ instanceId }) => ({
    instanceId: `other-${instanceId}`,
    checks: [reportedCheck('up')],
  }));
  await send(env, registerBatch(...items, ...others.map((one) => ({ ...one, ttlMs: 0 }))));
  await env.cluster.clock.advance(expectedMs - 500);
  expect(env.status('i0')).toMatch(/^unhealthy/);
  expect(await env.until('i0', 'gone')).toBeLessThan(3000);
});

const timed = { initialStatus: 'unhealthy', deregisterAfterMs: 60_000 } as const;

test('a client has its TTL to report after an outage, before its instance is removed', async () => {
  const env = await checkCluster();
  const { cluster } = env;
  await send(env, register({ ttlMs: 0, checks: [reportedCheck('up', 30_000, timed)] }));
  await cluster.clock.advance(57_000);
  const down = cluster.followers();
  for (const name of down) await cluster.crash(name);
  await cluster.clock.advance(20_000);
  for (const name of down) await cluster.startNode(name);
  await cluster.settled();
  expect(await env.until('a', 'gone')).toBeGreaterThan(29_000);
});

test('an unchanged registration restarts the removal timeouts of all checks', async () => {
  const env = await checkCluster();
  const { clock } = env.cluster;
  const second = reportedCheck('second', 0, { ...timed, initialStatus: 'healthy' });
  const registration = register({ ttlMs: 0, checks: [reportedCheck('first', 0, timed), second] });
  await send(env, registration);
  await clock.advance(5000);
  await send(env, report('a', 'second', 'unhealthy'));
  await clock.advance(50_000);
  await send(env, registration);
  await send(env, report('a', 'first', 'healthy'));
  expect(await env.until('a', 'gone', 70_000)).toBeGreaterThan(59_000);
});

test('a body that never repeats is stored with backoff, and delays no other change', async () => {
  const env = await checkCluster();
  env.targets.set('10.0.0.80:8080', 503);
  const target = { ...EMPTY_HTTP_TARGET, failureBodyBytes: 100 };
  const id = await env.add(8080, {}, { target, intervalMs: 1000, failuresToUnhealthy: 1 });
  await env.until(id, /^unhealthy: 503/);
  const body = (): unknown => env.record(id)?.health?.checks[0]?.result?.body;
  expect(body()).toMatch(/^request/);
  const revision = env.record(id)?.revision ?? 0;
  await env.cluster.clock.advance(120_000);
  // After 10, 20, 40 and 80 s.
  expect(env.record(id)?.revision).toBe(revision + 4);
  env.targets.set('10.0.0.80:8080', 500);
  expect(await env.until(id, /^unhealthy: 500/)).toBeLessThan(3000);
  env.targets.set('10.0.0.80:8080', 200);
  await env.until(id, 'healthy');
  expect(body()).toBeUndefined();
});
