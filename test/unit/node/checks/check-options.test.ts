// Options of single checks: address, warnings, initial status, long timeouts and removal timeouts.
import { expect, test } from 'vitest';
import { defined } from '../../../../src/lib/assert.ts';
import { EMPTY_HTTP_TARGET } from '../../../../src/registry/index.ts';
import { registerBatch, reportedCheck } from '../../registry/fixtures.ts';
import { checkCluster } from './check-cluster.ts';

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
  expect(env.targets.overlaps).toBe(0);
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
  const { cluster } = env;
  await cluster.finish(
    cluster.write(defined(cluster.leader(), 'a leader'), registerBatch(...items)),
  );
  await cluster.clock.advance(expectedMs - 500);
  expect(env.status('i0')).toMatch(/^unhealthy/);
  expect(await env.until('i0', 'gone')).toBeLessThan(3000);
});
