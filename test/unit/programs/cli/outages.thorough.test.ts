// `services`, `namespaces` and `status` agree on which protected services are down, and why.
import { expect, test } from 'vitest';
import { causeOfOutage, findOutages, NO_OUTAGE } from '../../../../src/api/handlers/outages.ts';
import { viewOfScopes } from '../../../../src/core/registry/index.ts';
import { runSteps } from '../../../../src/shared/lib/time-slicing.ts';
import { until } from '../../../support/poll.ts';
import { record, startSite } from '../../integrations/mirror/mirror-fixture.ts';
import { runAt } from './live-cli.ts';

async function start() {
  const site = await startSite();
  await site.client.definitions.setProtection({ protect: 'ON' });
  const cli = async (line: string): Promise<string> => {
    const { exitCode, out, err } = await runAt(site.address, line);
    expect(exitCode, err).toBe(0);
    return `${out}\n${err}`;
  };
  return { ...site, cli, registry: site.node.registry };
}

test('a service in its last resort is down, and the JSON still counts it as healthy', async () => {
  await using site = await start();
  const { cli, registry } = site;
  await site.put(record('a', { ttl_ms: 500 }), record('up', { service_name: 'api', port: 1 }));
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
  const { cli, registry } = site;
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
  expect(causeOfOutage(registry, view, 'default', 'payment')).toEqual(NO_OUTAGE);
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
