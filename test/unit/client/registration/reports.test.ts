// Reported checks and permanent instances in the SDK, on the in-memory registry.
import { expect, test } from 'vitest';
import type { RegisterOptions } from '../../../../src/client/registration/options.ts';
import { fixed } from '../../../../src/client/sdk.ts';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';

const SERVER = { port: 80, close: () => undefined };
const BASE = { id: 'w1', host: '10.0.0.1', signals: false };
const quiet = { info: () => undefined, warn: () => undefined };

async function start(options: RegisterOptions) {
  const registry = testRegistry();
  const client = registry.client({ logger: quiet });
  const me = await client.register('worker', SERVER, { ...BASE, ...options });
  const status = () => registry.instances[0]?.status;
  return { registry, client, me, status };
}

test('a reported check determines the status, and fails when its TTL expires', async () => {
  const { registry, client, me, status } = await start({
    check: ['tcp', { reported: true, ttlMs: 10_000 }],
  });
  expect(status()).toBe('starting');
  await me.report('warning', { output: 'queue is long' });
  expect(status()).toBe('healthy');
  await registry.advance(8000);
  await me.report('warning');
  await registry.advance(8000);
  expect(status()).toBe('healthy');
  await registry.advance(3000);
  expect(status()).toBe('unhealthy');
  expect(JSON.stringify(await client.explain('w1'))).toContain('TTL expired');
  await me.report('passing');
  expect(status()).toBe('healthy');
});

test('after an outage, only the latest report is applied', async () => {
  const { registry, me, status } = await start({
    check: { reported: true, initialStatus: 'critical' },
  });
  const [before] = registry.instances;
  registry.goAway();
  const first = me.report('passing');
  await registry.advance(1500);
  const second = me.report('critical');
  registry.comeBack();
  await registry.advance(2000);
  await Promise.all([first, second]);
  expect([status(), registry.instances[0]?.revision]).toEqual(['unhealthy', before?.revision]);
});

test('a lost registration gets its reported status back', async () => {
  const { registry, me, status } = await start({ check: 'reported' });
  await me.report('passing');
  registry.remove('w1');
  await registry.advance(11_000);
  expect(status()).toBe('healthy');
});

test('a report does not affect the process that took over the id', async () => {
  const { registry, me, status } = await start({ check: 'reported' });
  registry.put('worker', { id: 'w1', host: '10.0.0.2', port: 80, check: 'reported' });
  const outcome = me.report('passing').catch((error: Error) => error.message);
  await registry.advance(12_000);
  expect([await outcome, status()]).toEqual(['another process has registered w1', 'starting']);
});

test('a report needs a valid status, and a name if there are several reported checks', async () => {
  const { me, status } = await start({ check: ['reported', 'reported', 'tcp'] });
  const problem = 'check: must name a reported check: reported, reported-2';
  await expect(me.report('passing')).rejects.toThrow(problem);
  await expect(me.report('passing', { check: 'tcp' })).rejects.toThrow(problem);
  await expect(me.report('ok' as never, { check: 'reported' })).rejects.toThrow('use passing');
  await me.report('passing', { check: 'reported-2' });
  expect(status()).toBe('starting');
  await me.report('passing', { check: 'reported' });
  expect(status()).toBe('healthy');
});

test('a permanent instance has no TTL, and closing the client deregisters it', async () => {
  const { registry, client } = await start({ permanent: true });
  expect(JSON.stringify(await client.explain('w1'))).toContain('It is permanent');
  const closed = client.close();
  await registry.advance(2000);
  await closed;
  expect(registry.instances).toEqual([]);
});

test('a client with fixed addresses accepts registrations and reports', async () => {
  await using client = fixed({});
  const me = await client.register('worker', SERVER, { ...BASE, check: 'reported' });
  await expect(me.report('passing')).resolves.toBeUndefined();
});

test('waitHealthy resolves once callers can use the instance, which is later than register', async () => {
  const { registry, me, status } = await start({ check: { reported: true } });
  const healthy = me.waitHealthy().then((isHealthy) => [isHealthy, status()]);
  await registry.advance(1000);
  await me.report('passing');
  expect(await healthy).toEqual([true, 'healthy']);
  await me.status('draining');
  expect(await me.waitHealthy()).toBe(false);
});

test('waitHealthy rejects with the reason of its signal', async () => {
  const { me } = await start({ check: { reported: true } });
  const waiting = me.waitHealthy({ signal: AbortSignal.timeout(1) });
  await expect(waiting).rejects.toMatchObject({ name: 'TimeoutError' });
});
