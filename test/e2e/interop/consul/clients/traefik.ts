// Traefik routes requests to the instances that its consulCatalog provider finds.
import assert from 'node:assert/strict';
import { freeAddress } from '../../../../support/free-ports.ts';
import { SpawnedProgram } from '../../../../support/spawned-program.ts';
import { Cluster, startBackend } from '../cluster.ts';
import { condaProgram } from '../../install.ts';
import { eventually } from '../../eventually.ts';
import type { Scenario } from '../scenario.ts';

const VERSION = '3.7.1';
const TAGS = ['traefik.enable=true', 'traefik.http.routers.web.rule=PathPrefix(`/shop`)'];
const MODES = {
  polling: ['refreshInterval=500ms'],
  // The interval exceeds the test's timeouts, so only the watch can deliver a change.
  watch: ['refreshInterval=1h', 'watch=true'],
} as const;

async function run(cluster: Cluster, binary: string, mode: readonly string[]): Promise<string> {
  using a = await startBackend('a');
  using b = await startBackend('b');
  using c = await startBackend('c');
  await cluster.register('web', 'a', a.port, { Tags: TAGS });
  await cluster.register('web', 'c', c.port, { Tags: TAGS, Check: { TTL: '1h' } });
  const address = await freeAddress();
  const provider = [`endpoint.address=${cluster.addresses[1]}`, 'exposedByDefault=false', ...mode];
  using traefik = new SpawnedProgram([
    binary,
    `--entryPoints.web.address=${address}`,
    '--global.checkNewVersion=false',
    '--global.sendAnonymousUsage=false',
    '--providers.providersThrottleDuration=100ms',
    ...provider.map((setting) => `--providers.consulCatalog.${setting}`),
  ]);
  const everReached = new Set<string>();
  const reached = async (): Promise<readonly string[]> => {
    const results = new Set<string>();
    for (let count = 0; count < 12; count++) {
      const response = await fetch(`http://${address}/shop`);
      const body = await response.text();
      results.add(response.ok ? body : String(response.status));
    }
    for (const result of results) everReached.add(result);
    return [...results].toSorted();
  };
  const routed = (...expected: string[]) => eventually('the responses', reached, expected, traefik);

  await routed('a');
  const Check = { HTTP: `http://127.0.0.1:${b.port}/health`, Interval: '500ms' };
  await cluster.register('web', 'b', b.port, { Tags: TAGS, Check });
  await routed('a', 'b');
  b.health = 503;
  await routed('a');
  b.health = 200;
  await routed('a', 'b');
  await cluster.put('agent/service/maintenance/a?enable=true');
  await routed('b');
  assert.ok(!everReached.has('c'), 'a request reached the critical instance');
  await cluster.put('agent/check/pass/service:c');
  await routed('b', 'c');
  for (const id of ['a', 'b', 'c']) await cluster.put(`agent/service/deregister/${id}`);
  await routed('404');
  return `Traefik ${VERSION}: routes by tags, and not to critical instances or those in maintenance`;
}

export const traefikScenarios: readonly Scenario[] = Object.entries(MODES).map(([name, mode]) => ({
  name: `traefik-${name}`,
  async prepare() {
    const binary = await condaProgram('traefik', VERSION);
    return (cluster) => run(cluster, binary, mode);
  },
}));
