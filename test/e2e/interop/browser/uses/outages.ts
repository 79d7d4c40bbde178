// Console scenario: a service in its last resort, and a host that died before the page was opened.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { CAMPAIGN_KEY, STANDBY_KEY } from '../../../../../src/shared/model/election/election.ts';
import { connectAs } from '../../../../support/own-connection.ts';
import { until } from '../../../../support/poll.ts';
import { ConsoleFixture } from '../console-fixture.ts';
import type { UseCase } from '../use-case.ts';

const BODY = '{"db":"connection pool exhausted"}';
const BILLING = { service_name: 'billing', host: '127.0.0.4', ttl_ms: 600_000 };

export const outages: UseCase = {
  name: 'a last resort and a dead host',
  async run() {
    let status = 200;
    await using server = createServer((_, response) => response.writeHead(status).end(BODY));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    await using env = await ConsoleFixture.start(1);
    const reads = (path: string, text: string) =>
      until(text, async () => JSON.stringify(await env.call('GET', path)).includes(text));
    await until('protection', () =>
      env.call('PUT', '/protection', { protect: true }).then(
        () => true,
        () => false,
      ),
    );
    const checks = [
      { http: { path: '/healthz', failure_body_bytes: 100 }, interval_ms: 1000, timeout_ms: 900 },
    ];
    await env.register([
      { service_name: 'fraud', instance_id: 'fraud-1', host: '127.0.0.1', port, checks },
      { service_name: 'cart', instance_id: 'cart-1', host: '127.0.0.1', port: 1 },
      { service_name: 'cart', instance_id: 'cart-2', host: '127.0.0.2', port: 1 },
      { service_name: 'cart', instance_id: 'cart-3', host: '127.0.0.3', port: 1, ttl_ms: 2000 },
      { ...BILLING, instance_id: 'billing:active', port: 2, metadata: { [CAMPAIGN_KEY]: '1' } },
      {
        ...BILLING,
        instance_id: 'b',
        port: 3,
        status: 'starting',
        metadata: { [STANDBY_KEY]: 'b' },
      },
    ]);
    using _ = await connectAs('fraud-1', env.cluster.endpoints[0] ?? '');
    await reads('/instances/fraud-1', '"status":"healthy"');
    status = 503;
    await reads('/instances/fraud-1', 'last_resort');
    await reads('/history', 'ttl_expired');

    await using page = await env.open('');
    await page.getByRole('row', { name: /fraud.*down.*1 as last resort/ }).waitFor();
    await page.getByRole('row', { name: /cart.*1 expired.*2 healthy/ }).waitFor();
    await page.getByRole('row', { name: /billing.*1 active.*1 standby/ }).waitFor();
    await using billing = await env.open('#/services/billing');
    await billing.getByText(/^127\.0\.0\.4:2 is active, with fencing token \d+\.$/).waitFor();
    await using hosts = await env.open('#/hosts');
    await hosts.getByRole('row', { name: /127\.0\.0\.3.*1 expired/ }).waitFor();
    await using fraud = await env.open('#/services/fraud');
    await fraud.locator('.title').getByText('Down: 1 failing /healthz (503)').waitFor();
    await fraud.locator('.title').getByText(BODY).waitFor();
    await fraud.getByRole('row', { name: /^its check .*503/ }).waitFor();
    return 'the lists show both, and the page leads with the cause';
  },
};
