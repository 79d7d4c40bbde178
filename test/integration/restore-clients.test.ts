// Clients that keep running while the registry is restored from a backup. After the backup, the
// instance `old` was replaced by `new`.
import { rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Rollcall, rollcall } from '../../src/client/sdk.ts';
import { defined } from '../../src/shared/lib/assert.ts';
import { clientFor } from '../support/client-for.ts';
import { freeAddress, freePorts, listenLocally } from '../support/free-ports.ts';
import { runCommands } from '../support/harness/runbook.ts';
import { until } from '../support/poll.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { ProxyProcess } from '../support/proxy-process.ts';

const backend = createServer((_, response) => response.end('new'));
let cluster: ProcessCluster;
let sdk: Rollcall;
let proxy: ProxyProcess;
let consul: string;
let newPort: number;
let indexBeforeRestore: string | null;

const cli = (args: string): Promise<string> => runCommands(`rollcall ${args}`, cluster.endpoints);

async function register(id: string, port: number): Promise<void> {
  using client = clientFor(cluster.endpoints, { timeoutMs: 60_000 });
  const instance = { service_name: 'pay', instance_id: id, host: '127.0.0.1', port };
  await client.register({ instance: { ...instance, ttl_ms: 600_000 }, request_id: id });
}

const health = (query = ''): Promise<Response> =>
  fetch(`http://${consul}/v1/health/service/pay?${query}`);
const watches = async (): Promise<number> => Number((await cluster.nodes[0]?.status())?.watches);
const listed = (): readonly string[] =>
  sdk.service('pay').instances.map(({ id, probation }) => `${id}${probation ? '?' : ''}`);

beforeAll(async () => {
  consul = await freeAddress();
  cluster = await ProcessCluster.start({ nodes: 1, flags: ['--listen-consul', consul] });
  const node = defined(cluster.nodes[0], 'there is a node');
  const file = join(cluster.directory, 'registry.backup');
  await register('old', (await freePorts(1))[0] ?? 0);
  await cli(`snapshot save ${file}`);
  newPort = await listenLocally(backend);
  await register('new', newPort);
  using client = clientFor(cluster.endpoints, { timeoutMs: 60_000 });
  await client.deregister({ instance_id: 'old', request_id: 'remove-old' });
  indexBeforeRestore = (await health()).headers.get('x-consul-index');
  sdk = rollcall({ endpoints: cluster.endpoints });
  await sdk.service('pay').ready();
  const flags = ['--http', '--service', 'pay', '--listen', '127.0.0.1:0'];
  proxy = await ProxyProcess.start(cluster.endpoints, flags);

  await node.kill();
  rmSync(node.dataDir, { recursive: true });
  const addresses = `--listen-client ${node.clientAddress} --listen-peer ${node.peerAddress}`;
  await cli(`snapshot restore ${file} --node-id n1 --data-dir ${node.dataDir} ${addresses}`);
  node.start();
  await until('the SDK to have the restored state', () => listed().includes('old'));
  await until('the proxy too', () =>
    proxy.lines.some(({ msg }) => msg.includes('available again')),
  );
});
afterAll(async () => {
  backend.close();
  await Promise.all([sdk.close(), proxy.end('SIGKILL')]);
  await cluster.stop('SIGKILL');
});

test('a Consul blocking query with an index of the former cluster returns, then blocks', async () => {
  const restored = await health(`index=${indexBeforeRestore}&wait=10m`);
  expect(await restored.json()).toMatchObject([{ Service: { ID: 'old' } }]);
  const abort = new AbortController();
  const url = `http://${consul}/v1/health/service/pay?index=${restored.headers.get('x-consul-index')}`;
  const before = await watches();
  const next = fetch(url, abort).catch(() => 'aborted');
  await until('it to block', async () => (await watches()) === before + 1);
  abort.abort();
  expect(await next).toBe('aborted');
}, 90_000);

test('the SDK and the proxy use a lost instance until it has registered again', async () => {
  expect(listed()).toEqual(['old', 'new?']);
  for (let request = 0; request < 10; request++) {
    const responses = await Promise.all([
      sdk.service('pay').fetch('/', { method: 'POST' }),
      fetch(`http://${proxy.addresses[0]}`, { method: 'POST' }),
    ]);
    for (const response of responses) expect(await response.text()).toBe('new');
  }
  await register('new', newPort);
  // `old` was only a last resort, because it has sent no heartbeat since the restore.
  await until('the end of the probation', () => listed().join() === 'new');
});
