// A drain also waits for clients that resolved the instance through DNS. Runs in real time, as
// resolver caches do.
import { expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { deregister } from '../../core/registry/fixtures.ts';
import { startDnsFixture } from './dns-fixture.ts';

const dns = disposeAfterAll(await startDnsFixture());

/** Drains the instance and returns how many milliseconds that took. */
async function drain(instanceId: string): Promise<number> {
  const { node } = dns.env;
  const options = { requestId: '', actor: '', from: '' };
  const { revision } = await node.writes.execute(deregister(instanceId), options);
  const startMs = performance.now();
  const departure = { namespace: 'default', instanceId, revision };
  const pending = await node.drains.wait(departure, { untilMs: startMs + 15_000 });
  expect(pending).toBe(0);
  return performance.now() - startMs;
}

test('a drain waits only for the expiry of answers that listed the instance', async () => {
  await dns.register('asked', { host: '10.0.0.1' });
  await dns.register('other', { serviceName: 'other', host: '10.0.0.2' });
  await dns.register('other-peer', { serviceName: 'other', host: '10.0.0.3' });
  const queriedMs = performance.now();
  const { answers } = await dns.query('payment.default.svc.cluster.local', 'A');
  expect(answers).toMatchObject([{ ttl: 5, data: '10.0.0.1' }]);
  // This query is for the service's name, but its answer lists no instances.
  await dns.query('other.default.svc.cluster.local', 'TXT');
  await dns.register('successor', { host: '10.0.0.4' });

  expect(await drain('other')).toBeLessThan(3000);
  await drain('asked');
  expect(performance.now() - queriedMs).toBeGreaterThanOrEqual(6000);
});

test('the drain of a last instance does not wait for their expiry', async () => {
  await dns.register('only', { serviceName: 'only', host: '10.0.0.5' });
  expect((await dns.query('only.default.svc.cluster.local', 'A')).answers).toHaveLength(1);
  expect(await drain('only')).toBeLessThan(3000);
});
