// `services`, `namespaces` and `status` agree on which protected services are down, and why.
import { expect, test } from 'vitest';
import { findOutages } from '../../../../src/api/handlers/outages.ts';
import { diagnose } from '../../../../src/core/explain/diagnosis.ts';
import { viewOfScopes } from '../../../../src/core/registry/index.ts';
import { runSteps } from '../../../../src/shared/scheduling/time-slicing.ts';
import { until } from '../../../support/poll.ts';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { record, startMirror, startSite } from '../../integrations/mirror/mirror-fixture.ts';
import { runAt } from './live-cli.ts';

async function start() {
  const site = await startSite();
  await newestLevel(site.node);
  const cli = async (line: string, token = ''): Promise<string> => {
    const { exitCode, out, err } = await runAt(site.address, line, {
      environment: { ROLLCALL_TOKEN: token },
    });
    expect(exitCode, err).toBe(0);
    return `${out}\n${err}`;
  };
  return { ...site, cli };
}

test('a service in its last resort is down, and the JSON still counts it as healthy', async () => {
  await using site = await start();
  const { cli } = site;
  const { registry } = site.node;
  await site.putOwn(record('a', { ttl_ms: 500 }), record('up', { service_name: 'api', port: 1 }));
  await until('the last resort', () => registry.protection.lastResorts().length > 0);
  expect(await cli('services')).toMatch(
    /\npayment +0 +1 .*down, last resort +1 without heartbeats\napi +1 +1/,
  );
  await cli('protect payment');
  expect(await cli('definitions')).toMatch(/payment +0 +1/);
  expect(await cli('definitions payment')).toContain('0 of 1 instance healthy');
  expect(await cli('namespaces')).toMatch(/default +2 +1 +2/);
  expect(await cli('status')).toContain(
    'payment is down: 1 without heartbeats. It uses 1 failed instance as a last resort for',
  );
  expect(JSON.parse(await cli('services --json')).services).toMatchObject([
    { healthy: 1 },
    { healthy: 1 },
  ]);
  expect(JSON.parse(await cli('status --json')).protection.outages).toMatchObject([
    { name: 'payment', last_resorts: 1 },
  ]);
  expect(await site.client.explain({ service_name: 'api' })).toMatchObject({ outage_cause: '' });
});

test('a service without a last resort is down too, and a hidden original reveals no cause', async () => {
  await using site = await start();
  const { cli } = site;
  const { registry } = site.node;
  const metadata = { app: 'pay' };
  await site.put(
    record('a', { metadata, checks: [{ name: 'db', reported: {}, initial_status: 'PASSING' }] }),
  );
  await cli('define pay --select app=pay');
  await cli('report-check a critical --check-name db --message secret');
  expect(await cli('services')).toMatch(/\npay +0 +1 .*down +1 failing db \(secret\)/);
  expect(await cli('status')).toContain('payment is down: 1 failing db (secret). No instance gets');
  expect(await site.client.explain({ service_name: 'pay' })).toMatchObject({
    outage_example_id: 'a',
  });

  const view = viewOfScopes([{ namespace: 'default', service: 'pay' }]);
  expect(runSteps(findOutages(registry, view, 0)).outages).toMatchObject([
    { name: 'pay', cause: '1 unhealthy' },
  ]);
  expect(diagnose(registry, view, 'default', 'payment')).toBeUndefined();
});

test('status lists a protected service that a deployment has emptied', async () => {
  await using site = await start();
  const { cli } = site;
  await cli('define pay --select app=payment');
  expect(await cli('status')).not.toContain('is down');
  await site.put(record('old', { metadata: { app: 'payment' } }), record('new', { port: 1 }));
  await cli('deregister old');
  expect(await cli('status')).toMatch(/pay is down: old@pay .* ago\. It has no instance/);
  await cli('protect pay --off');
  expect(await cli('status')).not.toContain('is down');
});

test('a mirrored last resort is down', async () => {
  await using west = await start();
  await using east = await start();
  await using _ = startMirror(west, east);
  await west.putOwn(record('a', { ttl_ms: 500 }));
  await until(
    'the copy',
    () => east.node.registry.protection.lastResortsIn('default', 'payment-west') > 0,
  );
  expect(await east.cli('status')).toContain(
    'payment-west is down: 1 failing in the source cluster. It uses 1 failed',
  );
});

const failing = (port: number) =>
  record(`p${port}`, { port, checks: [{ reported: { ttl_ms: 500 }, initial_status: 'PASSING' }] });

test('status reports the loss of most instances and an address conflict, only to their tenant', async () => {
  await using site = await start();
  const { cli } = site;
  const { protection } = site.node.registry;
  await site.putOwn(
    record('up'),
    failing(1),
    failing(2),
    record('db-1', { service_name: 'db', host: '127.0.0.9', ttl_ms: 500 }),
  );
  await until(
    'the failures',
    () => protection.degraded().length + protection.lastResorts().length === 2,
  );
  expect(site.node.metrics().degraded).toMatchObject([{ name: 'payment', failed: 2 }]);
  const [admin] = (await cli('token bootstrap')).split('\n');
  const tokenFor = async (line: string) =>
    (await cli(`token create ${line}`, admin)).split('\n')[0];
  const owner = await tokenFor('owner --allow read:default/db --allow read:default/payment');
  const other = await tokenFor('shop --allow register:default/shop');
  await cli('register --service shop --id shop-1 --host 127.0.0.9 --port 8080 --ttl-ms 10m', other);

  const status = await cli('status', owner);
  expect(status).toContain(
    'payment is degraded: 2 failing reported (TTL expired). It has lost most of its instances, and has 1 healthy',
  );
  expect(status).toContain(
    'db uses db-1 as a last resort, but another client has registered its address 127.0.0.9:8080',
  );
  expect(await cli('status --json', owner)).not.toContain('shop');
  expect(JSON.parse(await cli('status --json', other)).protection).toMatchObject({
    outages: [],
    degraded: [],
    address_conflicts: [],
  });
});
