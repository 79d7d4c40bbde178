// The default check on a server process without options, as a Consul client sees it.
import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { HealthEntry } from '../../../../../src/integrations/consul/format/entry-types.ts';
import { clientFor } from '../../../../support/client-for.ts';
import { freeAddress, freePorts, listenLocally } from '../../../../support/free-ports.ts';
import { ProcessCluster } from '../../../../support/process-cluster.ts';

const POLL = { timeout: 40_000, interval: 200 };

test('only a port that has closed becomes critical', { timeout: 120_000 }, async () => {
  const address = await freeAddress();
  const cluster = await ProcessCluster.start({ nodes: 1, flags: [`--listen-consul=${address}`] });
  onTestFinished(() => cluster.stop());
  using client = clientFor(cluster.endpoints);
  const server = createServer((socket) => socket.destroy());
  onTestFinished(() => void server.close());
  const ports = { tcp: await listenLocally(server), udp: (await freePorts(1))[0] };
  for (const [ID, Port] of Object.entries(ports).toReversed()) {
    const body = JSON.stringify({ Name: 'web', ID, Address: '127.0.0.1', Port });
    const url = `http://${address}/v1/agent/service/register`;
    await expect
      .poll(async () => (await fetch(url, { method: 'PUT', body })).status, POLL)
      .toBe(200);
  }
  const checks = async (): Promise<readonly string[]> => {
    const response = await fetch(`http://${address}/v1/health/service/web`);
    return ((await response.json()) as readonly HealthEntry[]).flatMap(({ Checks }) =>
      Checks.filter((one) => one.ServiceID !== '').map((one) => `${one.CheckID} ${one.Status}`),
    );
  };
  const native = async () =>
    JSON.stringify(await client.getInstance({ instance_id: 'tcp:127.0.0.1' }));
  await expect.poll(native, POLL).toContain('connected');
  expect(await checks()).toEqual([]);
  await once(server.close(), 'close');
  await expect.poll(checks, POLL).toEqual(['_default_tcp:tcp critical']);
});
