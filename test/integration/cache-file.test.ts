// The SDK and the proxy start from a cache file while the registry is down.
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Rollcall, rollcall, type Service } from '../../src/client/sdk.ts';
import { defined } from '../../src/shared/lib/assert.ts';
import { clientFor } from '../support/client-for.ts';
import { freePorts, listenLocally } from '../support/free-ports.ts';
import { runCommands } from '../support/harness/runbook.ts';
import { until } from '../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../support/process-cluster.ts';
import { ProxyProcess } from '../support/proxy-process.ts';
import { startSocketRelay } from '../support/socket-relay.ts';

const FIXED = ['--http', '--service', 'pay', '--listen', '127.0.0.1:0'];
const backend = createServer((_, response) => response.end('paid'));
const warnings: string[] = [];
let cluster: ProcessCluster;
let node: ProcessNode;
let port: number;
let savedByMs: number;

const fileOf = (name: string): string => join(cluster.directory, `${name}.cache`);
const idsOf = ({ instances }: Service): string => instances.map(({ id }) => id).join();

function sdk(name: string, endpoints = cluster.endpoints): Rollcall {
  const logger = { info: () => undefined, warn: (line: string) => warnings.push(line) };
  return rollcall({ endpoints, cacheFile: fileOf(name), logger });
}

const startProxy = (name: string, flags: readonly string[]): Promise<ProxyProcess> =>
  ProxyProcess.start(cluster.endpoints, [...flags, '--cache-file', fileOf(name)]);

async function register(id: string): Promise<void> {
  using client = clientFor(cluster.endpoints, { timeoutMs: 60_000 });
  const instance = { service_name: 'pay', instance_id: id, host: '127.0.0.1', port };
  await client.register({ instance: { ...instance, ttl_ms: 600_000 }, request_id: id });
  await until('a virtual address', async () =>
    (await client.listServices({})).services.some((one) => one.virtual_address !== ''),
  );
}

beforeAll(async () => {
  cluster = await ProcessCluster.start({ nodes: 1 });
  node = defined(cluster.nodes[0], 'there is a node');
  port = await listenLocally(backend, (await freePorts(1))[0]);
  await register('a');
  const client = sdk('sdk');
  await client.service('pay').ready();
  await client.close();
  savedByMs = Date.now();
  const proxies = await Promise.all([startProxy('fixed', FIXED), startProxy('virtual', [])]);
  await Promise.all(proxies.map((proxy) => proxy.end()));
  await node.kill('SIGTERM');
});
afterAll(async () => {
  backend.close();
  await cluster.stop('SIGKILL');
});

test('the SDK serves from the file, and reports its age', async () => {
  await using client = sdk('sdk');
  const pay = client.service('pay');
  await pay.ready();
  expect(await (await pay.fetch('/')).text()).toBe('paid');
  const elapsedMs = Date.now() - savedByMs;
  expect(pay.freshness).toMatchObject({ live: false, revision: '' });
  expect(pay.freshness.ageMs).toBeGreaterThanOrEqual(elapsedMs - 10);
  expect(pay.freshness.ageMs).toBeLessThan(elapsedMs + 60_000);
});

test('the SDK also uses the file if the registry accepts connections but is silent', async () => {
  await using silent = await startSocketRelay(undefined);
  await using client = sdk('sdk', [silent.address]);
  await client.service('pay').ready();
  expect(idsOf(client.service('pay'))).toBe('a');
});

test.each([
  ['fixed', FIXED],
  ['virtual', []],
])('the proxy serves its %s address from the file', async (name, flags) => {
  await using proxy = await startProxy(name, flags);
  expect(await (await fetch(`http://${proxy.addresses[0]}`)).text()).toBe('paid');
});

test('a corrupt file is ignored with a warning, and the client waits for the registry', async () => {
  writeFileSync(fileOf('corrupt'), '{"pay":');
  await using client = sdk('corrupt');
  const pay = client.service('pay');
  await until('a warning', () =>
    warnings.some((line) => line.includes('is ignored: it is corrupt')),
  );
  expect(idsOf(pay)).toBe('');
  node.start();
  await pay.ready();
});

test('a reachable registry takes precedence, and replaces what the file has supplied', async () => {
  await register('b');
  using admin = clientFor(cluster.endpoints, { timeoutMs: 60_000 });
  await admin.deregister({ instance_id: 'a', request_id: 'remove-a' });
  copyFileSync(fileOf('sdk'), fileOf('copy'));
  await using direct = sdk('copy');
  await direct.service('pay').ready();
  expect(idsOf(direct.service('pay'))).toBe('b');

  await using relay = await startSocketRelay(node.clientAddress);
  relay.partition();
  await using client = sdk('sdk', [relay.address]);
  const pay = client.service('pay');
  await pay.ready();
  expect(idsOf(pay)).toBe('a');
  relay.heal();
  await until('the watch to be live', () => pay.freshness.live);
  expect(idsOf(pay)).toBe('b');
});

test('a denial removes the instances from the client and from the file', async () => {
  using admin = clientFor(cluster.endpoints, { timeoutMs: 60_000 });
  await admin.access.bootstrap({ request_id: 'bootstrap' });
  await using relay = await startSocketRelay(node.clientAddress);
  relay.partition();
  const client = sdk('sdk', [relay.address]);
  const pay = client.service('pay');
  await pay.ready();
  relay.heal();
  await until('the list to be dropped', () => idsOf(pay) === '');
  await expect(pay.ready()).rejects.toMatchObject({ status: 'UNAUTHENTICATED' });
  await client.close();
  expect(readFileSync(fileOf('sdk'), 'utf8')).not.toContain('pay');

  const proxy = runCommands(`rollcall proxy --cache-file ${fileOf('virtual')}`, cluster.endpoints);
  await expect(proxy).rejects.toThrow('token');
  expect(readFileSync(fileOf('virtual'), 'utf8')).not.toContain('virtual_address');
});
