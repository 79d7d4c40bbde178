// What a server process takes from the integrations while their listeners are off.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TokenSource } from '../../src/client/index.ts';
import { defined } from '../../src/shared/lib/assert.ts';
import { clientFor } from '../support/client-for.ts';
import { tempDir } from '../support/disposable.ts';
import { listenerAddress } from '../support/listener-address.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { repositoryRoot } from '../support/repository-root.ts';

const coverage = tempDir('coverage');
let cluster: ProcessCluster;

beforeAll(async () => {
  const environment = { NODE_V8_COVERAGE: coverage.path };
  const flags = ['--listen-http=127.0.0.1:0'];
  cluster = await ProcessCluster.start({ nodes: 1, flags, environment });
});
afterAll(async () => {
  await cluster.stop('SIGKILL');
  coverage[Symbol.dispose]();
});

const clientWith = (from: string) =>
  clientFor(cluster.endpoints, { token: new TokenSource({ sourceName: 'token', from }, () => 0) });

const onNode = (service: string, address: string) => ({
  service_name: service,
  instance_id: `${service}:db-1`,
  host: address,
  port: 80,
  permanent: true,
  origin: { source: 'consul', agent: 'db-1', details: JSON.stringify({ node: { address } }) },
});

const readJson = (path: string): unknown => JSON.parse(readFileSync(path, 'utf8'));

/** The source files of the bundles that the stopped process has loaded. */
function loadedSources(): readonly string[] {
  return readdirSync(coverage.path)
    .flatMap(
      (name) => (readJson(join(coverage.path, name)) as { result: { url: string }[] }).result,
    )
    .flatMap(({ url }) => (url.startsWith('file:') ? `${fileURLToPath(url)}.map` : []))
    .filter((map) => existsSync(map))
    .flatMap((map) =>
      (readJson(map) as { sources: string[] }).sources.map((source) =>
        relative(repositoryRoot(), resolve(dirname(map), source)),
      ),
    );
}

test('the metrics include those of DNS and xDS', async () => {
  const address = await listenerAddress(defined(cluster.nodes[0], 'a node').logFile, 'http');
  const lines = (await (await fetch(`http://${address}/metrics`)).text()).split('\n');
  expect(lines).toContain('rollcall_dns_truncated_total 0');
  expect(lines).toContain('rollcall_xds_streams 0');
});

test('a token for one service cannot change a Consul node that has another', async () => {
  using anonymous = clientFor(cluster.endpoints);
  using admin = clientWith((await anonymous.access.bootstrap({ request_id: 'first' })).token);
  const grant = { name: 'shop', allow: ['register:default/shop'], request_id: 'shop' };
  using tenant = clientWith((await admin.access.create(grant)).token);
  await admin.register({ instance: onNode('vault', '127.0.0.20') });

  const instance = onNode('shop', '127.0.0.66');
  const denial = /shop has no permission to change the node db-1/;
  await expect(tenant.register({ instance })).rejects.toThrow(denial);
  await expect(tenant.registerBatch({ instances: [instance] })).rejects.toThrow(denial);
  await tenant.register({ instance: onNode('shop', '127.0.0.20') });
});

test('their servers are not loaded', async () => {
  await cluster.stop('SIGTERM');
  const loaded = loadedSources();
  expect(loaded).toContain('src/api/http/server.ts');
  for (const file of [
    'src/integrations/consul/api/server.ts',
    'src/integrations/dns/server.ts',
    'src/integrations/xds/ads-service.ts',
    'src/integrations/mirror/mirror.ts',
    'src/integrations/kubernetes/api-client.ts',
  ]) {
    expect(existsSync(join(repositoryRoot(), file)), file).toBe(true);
    expect(loaded).not.toContain(file);
  }
});
