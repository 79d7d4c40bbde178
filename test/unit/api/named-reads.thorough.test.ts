// A missing permission is an error, never an empty list, in each read that names a service.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TokenSource } from '../../../src/client/index.ts';
import { ServiceTracker } from '../../../src/programs/proxy/discovery/service-tracker.ts';
import { systemRuntime } from '../../../src/programs/server/system-clock.ts';
import { clientFor } from '../../support/client-for.ts';
import { tempDirForEach } from '../../support/hooks.ts';
import { until } from '../../support/poll.ts';
import { startAccessFixture } from '../integrations/consul/api/access-fixture.ts';
import { runAt } from '../programs/cli/live-cli.ts';

const directory = tempDirForEach('named-reads');
const DENIAL = /lb has no permission to read (?:default|\*)\/pay/;

let fixture: Awaited<ReturnType<typeof startAccessFixture>>;
const tokenOf = (name: string) => ({
  token: new TokenSource({ sourceName: name, from: fixture.tokens.get(name) ?? '' }, Date.now),
});
const register = (service_name: string) =>
  fixture.native('admin', 'POST', 'register', {
    service_name,
    instance_id: `${service_name}-1`,
    host: '127.0.0.1',
    port: 1,
    permanent: true,
  });
beforeAll(async () => {
  fixture = await startAccessFixture({ lb: 'read:default/cart', proxy: 'read:default/*' });
  for (const name of ['pay', 'cart']) await register(name);
});
afterAll(() => fixture[Symbol.asyncDispose]());

test.for(['services/pay/instances', 'services/pay/watch', 'prometheus/sd?service=pay'])(
  '%s is denied, whether or not the service exists',
  async (path) => {
    const { status, text } = await fixture.native('lb', 'GET', path);
    expect([status, text]).toEqual([403, expect.stringMatching(DENIAL)]);
    const absent = await fixture.native('lb', 'GET', path.replace('pay', 'xyz'));
    expect(absent.text).toBe(text.replaceAll('pay', 'xyz'));
  },
);

test.for(['health/service', 'health/checks', 'catalog/service', 'agent/health/service/name'])(
  "Consul's %s is denied, also without a token",
  async (path) => {
    const { status, text } = await fixture.get('lb', `${path}/pay`);
    expect([status, text]).toEqual([403, expect.stringMatching(DENIAL)]);
    expect((await fixture.api.fetch(`/v1/${path}/pay`)).status).toBe(403);
  },
);

test('the CLI fails, and runs no program with a shortened list', async () => {
  const output = join(directory, 'list');
  const environment = { ROLLCALL_TOKEN: fixture.tokens.get('lb') ?? '' };
  for (const line of [
    ['instances', 'pay'],
    ['watch', 'pay', 'cart', '--exec', `tee ${output}`],
  ]) {
    const { exitCode, err } = await runAt(fixture.api.env.address, line, { environment });
    expect([exitCode === 0, err]).toEqual([false, expect.stringMatching(DENIAL)]);
  }
  expect(existsSync(output) && readFileSync(output, 'utf8')).toBe(false);
});

test('the proxy keeps the addresses of a named service, and follows the others', async () => {
  using registry = clientFor([fixture.api.env.address], tokenOf('proxy'));
  let listed = '';
  const stop = new AbortController();
  const running = new ServiceTracker({
    registry,
    runtime: systemRuntime,
    namespace: 'default',
    services: ['cart', 'mail', 'pay'],
    onList: (services) => {
      listed = services
        .map((one) => one.service_name)
        .toSorted()
        .join();
    },
    onOutage: () => undefined,
  }).run(stop.signal);
  await until('the first list', () => listed === 'cart,pay');
  using admin = clientFor([fixture.api.env.address], tokenOf('admin'));
  await admin.access.change({ name: 'proxy', allow: ['read:default/cart', 'read:default/mail'] });
  await register('mail');
  await until('the new service', () => listed.includes('mail'));
  stop.abort();
  await running;
  expect(listed).toBe('cart,mail,pay');
});
