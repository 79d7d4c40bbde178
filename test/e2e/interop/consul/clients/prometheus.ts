// Prometheus finds its scrape targets with consul_sd.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freeAddress } from '../../../../support/free-ports.ts';
import { SpawnedProgram } from '../../../../support/spawned-program.ts';
import { Cluster, startBackend } from '../cluster.ts';
import { condaProgram } from '../../install.ts';
import { eventually } from '../../eventually.ts';
import type { Scenario } from '../scenario.ts';

const VERSION = '2.34.0';

interface Target {
  readonly labels: Readonly<Record<string, string>>;
  readonly health: string;
}

const settingsFor = (server: string): string => `
global: { scrape_interval: 1s }
scrape_configs:
  - job_name: consul
    consul_sd_configs: [{ server: '${server}', tags: [metrics], refresh_interval: 1s }]
    relabel_configs:
      - { source_labels: [__meta_consul_service_id], target_label: id }
      - { source_labels: [__meta_consul_service_metadata_zone], target_label: zone }
      - { source_labels: [__meta_consul_health], target_label: status }
`;

async function run(cluster: Cluster, binary: string): Promise<string> {
  using backend = await startBackend('orders_total 7\n');
  const register = (name: string, id: string, Tags = ['metrics']) =>
    cluster.register(name, id, backend.port, { Tags, Meta: { zone: 'a' } });
  await register('web', 'web-1');
  await register('web', 'untagged', []);
  writeFileSync(join(cluster.directory, 'prometheus.yml'), settingsFor(cluster.addresses[1]));
  const address = await freeAddress();
  using server = new SpawnedProgram([binary, `--web.listen-address=${address}`], {
    cwd: cluster.directory,
  });
  const read = async <T>(path: string): Promise<T> =>
    ((await (await fetch(`http://${address}/api/v1/${path}`)).json()) as { data: T }).data;
  const scraped = async (): Promise<readonly string[]> => {
    const { activeTargets } = await read<{ activeTargets: readonly Target[] }>('targets');
    return activeTargets
      .map(({ labels, health }) => `${labels['id']} ${labels['status']} ${health}`)
      .toSorted();
  };
  const targets = (...expected: string[]) => eventually('the targets', scraped, expected, server);

  await targets('web-1 passing up');
  const sample = async (): Promise<string | undefined> => {
    const query = `query?query=${encodeURIComponent('orders_total{id="web-1",zone="a"}')}`;
    return (await read<{ result: { value: [number, string] }[] }>(query)).result[0]?.value[1];
  };
  await eventually('the scraped sample', sample, '7', server);

  await register('web', 'web-2');
  await register('worker', 'worker-1');
  await targets('web-1 passing up', 'web-2 passing up', 'worker-1 passing up');
  await cluster.put('agent/check/fail/service:web-1');
  await cluster.put('agent/service/maintenance/web-2?enable=true');
  await cluster.put('agent/service/deregister/worker-1');
  await targets('web-1 critical up', 'web-2 maintenance up');
  const metrics = await (await fetch(`http://${address}/metrics`)).text();
  assert.match(metrics, /^prometheus_sd_consul_rpc_failures_total 0$/m, server.output);
  return `Prometheus ${VERSION}: scrapes by tag; follows new services, health and removal`;
}

export const prometheus: Scenario = {
  name: 'prometheus',
  async prepare() {
    const binary = await condaProgram('prometheus', VERSION);
    return (cluster) => run(cluster, binary);
  },
};
