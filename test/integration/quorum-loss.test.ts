// Clients that start while the only running node has no quorum, and has had none since its restart.
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { clientFor } from '../support/client-for.ts';
import { freeAddress, freePorts, listenLocally } from '../support/free-ports.ts';
import { runCommands } from '../support/harness/runbook.ts';
import { until } from '../support/poll.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { ProxyProcess } from '../support/proxy-process.ts';

const backend = createServer((_, response) => response.end('pay-1'));
let cluster: ProcessCluster;
let survivor: string;
let http: string;
let consul: string;
let port: number;
let virtualAddress: string;

const cli = (args: string): Promise<string> => runCommands(`rollcall ${args}`, cluster.endpoints);

beforeAll(async () => {
  [http, consul] = [await freeAddress(), await freeAddress()];
  const listeners = ['--listen-http', http, '--listen-consul', consul];
  cluster = await ProcessCluster.start({ ownFlags: (id) => (id === 'n1' ? listeners : []) });
  survivor = cluster.endpoints[0] ?? '';
  port = await listenLocally(backend, (await freePorts(1))[0]);
  using client = clientFor([survivor], { timeoutMs: 60_000 });
  const instance = { service_name: 'pay', instance_id: 'pay-1', host: '127.0.0.1', port };
  await client.register({ instance: { ...instance, ttl_ms: 600_000 }, request_id: 'pay-1' });
  await until('a virtual address', async () => {
    const [service] = (await client.listServices({})).services;
    virtualAddress = `${service?.virtual_address}:${service?.virtual_port}`;
    return Boolean(service?.virtual_address);
  });
  await Promise.all(cluster.nodes.slice(1).map((node) => node.kill()));
  await cluster.nodes[0]?.kill('SIGTERM');
  cluster.nodes[0]?.start();
  await until('the survivor to be ready', async () => (await fetch(`http://${http}/readyz`)).ok);
});
afterAll(async () => {
  backend.close();
  await cluster.stop('SIGKILL');
});

test('the proxy listens on the virtual addresses', async () => {
  await using proxy = await ProxyProcess.start([survivor], []);
  expect(proxy.addresses).toEqual([virtualAddress]);
  expect(await (await fetch(`http://${virtualAddress}`)).text()).toBe('pay-1');
});

test('Prometheus gets targets if it accepts stale ones', async () => {
  const url = `http://${http}/v1/prometheus/sd`;
  const [stale, usual] = await Promise.all([fetch(`${url}?consistency=stale`), fetch(url)]);
  expect(await stale.json()).toMatchObject([{ targets: [`127.0.0.1:${port}`] }]);
  expect(usual.status).toBe(503);
});

test('a Consul client gets the instances with a stale read', async () => {
  const url = `http://${consul}/v1/health/service/pay`;
  const [stale, usual] = await Promise.all([fetch(`${url}?stale`), fetch(url)]);
  expect([stale.status, stale.headers.get('x-consul-knownleader')]).toEqual([200, 'false']);
  expect(await stale.json()).toMatchObject([{ Service: { ID: 'pay-1' } }]);
  expect(usual.status).toBe(500);
});

test("snapshot save --stale saves the survivor's state", async () => {
  const file = join(cluster.directory, 'survivor.backup');
  const save = `snapshot save ${file} --endpoints ${survivor}`;
  await expect(cli(save)).rejects.toThrow('no_quorum');
  await cli(`${save} --stale`);
  expect(JSON.parse(await cli(`snapshot inspect ${file} --json`))).toMatchObject({
    instances: '1',
  });
});
