// Proxy readiness requires at least one bound listener.
import { createServer } from 'node:net';
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { processRuntime } from '../../../../src/client/core/process.ts';
import { listenLocally } from '../../../support/free-ports.ts';
import { proxyFixture } from './proxy-fixture.ts';

test('a proxy whose addresses are all in use becomes ready once it binds one', async () => {
  const other = createServer();
  const port = await listenLocally(other);
  const wake = Promise.withResolvers<void>();
  const runtime = { ...processRuntime, sleep: () => wake.promise };
  const at = { host: '127.0.0.1', port };
  await using env = await proxyFixture(() => undefined, { runtime }, at);
  expect(env.events).toMatchObject([{ kind: 'not-listening', at }]);

  let isReady = false;
  const ready = env.proxy.ready(new AbortController().signal).then(() => {
    isReady = true;
  });
  // Let all work that does not need the address finish.
  for (let tick = 0; tick < 20; tick++) await new Promise((resolve) => setImmediate(resolve));
  expect(isReady).toBe(false);

  other.close();
  await once(other, 'close');
  wake.resolve();
  await ready;
  expect(env.events.at(-1)).toMatchObject({ kind: 'listening', at });
});

test('many services cause no warning about the listeners of the signal', async () => {
  const warnings: string[] = [];
  const onWarning = ({ name }: Error): void => void warnings.push(name);
  await using env = await proxyFixture(() => undefined);
  const services = Array.from({ length: 50 }, (_, at) => `service-${at}`);
  const router = env.proxy.routeByHost('default');
  process.on('warning', onWarning);
  router.update(services.map((name) => ({ namespace: 'default', service_name: name })));
  await env.proxy.ready(new AbortController().signal);
  await new Promise((resolve) => setImmediate(resolve));
  process.off('warning', onWarning);
  expect(warnings).not.toContain('MaxListenersExceededWarning');
});
