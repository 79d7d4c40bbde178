// vmagent selects targets by node metadata and labels them by node name, while an application moves
// from a real Consul agent to Rollcall.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { installConsul, startConsul } from '../../../../support/consul-agent.ts';
import { cliCommand } from '../../../../support/deployment/deployment.ts';
import { freeAddress } from '../../../../support/free-ports.ts';
import { SpawnedProgram } from '../../../../support/spawned-program.ts';
import { eventually } from '../../eventually.ts';
import { build, cached } from '../../install.ts';
import { type Cluster, startBackend } from '../cluster.ts';
import type { Scenario } from '../scenario.ts';

const VERSION = '1.151.0';

interface Target {
  readonly labels: Readonly<Record<string, string>>;
  readonly health: string;
}

const settingsFor = (server: string): string => `
scrape_configs:
  - job_name: consul
    scrape_interval: 1s
    consul_sd_configs: [{ server: '${server}', node_meta: { env: prod } }]
    relabel_configs:
      - { source_labels: [__meta_consul_node], target_label: instance }
      - { source_labels: [__meta_consul_service_metadata_phase], target_label: phase }
`;

async function run(cluster: Cluster, binary: string): Promise<string> {
  using backend = await startBackend('orders_total 7\n');
  const service = { name: 'app', port: backend.port, meta: { phase: 'copied' } };
  const config = { node_meta: { env: 'prod' }, service };
  await using consul = await startConsul({ binary: installConsul(), config });
  const endpoints = cluster.processes.endpoints.join();
  using mirror = new SpawnedProgram(
    cliCommand('mirror consul', consul.url, '--endpoints', endpoints),
  );
  writeFileSync(join(cluster.directory, 'vmagent.yml'), settingsFor(cluster.addresses[1]));
  const address = await freeAddress();
  const flags = [
    `-httpListenAddr=${address}`,
    '-promscrape.config=vmagent.yml',
    '-promscrape.consulSDCheckInterval=1s',
    `-remoteWrite.url=http://127.0.0.1:${backend.port}/write`,
  ];
  using server = new SpawnedProgram([binary, ...flags], { cwd: cluster.directory });
  const targets = async (): Promise<readonly string[]> => {
    const response = await fetch(`http://${address}/api/v1/targets`);
    const { data } = (await response.json()) as { data: { activeTargets: readonly Target[] } };
    return data.activeTargets.map(
      ({ labels, health }) => `${labels['instance']} ${labels['phase']} ${health}`,
    );
  };
  const shows = (phase: string) =>
    eventually('the targets', targets, [`consul-1 ${phase} up`], server);
  const register = (phase: string) =>
    cluster.register('app', 'app', backend.port, { Meta: { phase } });

  await shows('copied');
  await register('moved');
  await shows('moved');
  mirror.kill('SIGTERM');
  await mirror.exited();
  await cluster.rollcall('mirror consul', consul.url, '--remove');
  await register('alone');
  await shows('alone');
  return `vmagent ${VERSION}: the same target and node label before and after the move and --remove`;
}

export const vmagent: Scenario = {
  name: 'vmagent',
  async prepare() {
    const module = `github.com/VictoriaMetrics/VictoriaMetrics/app/vmagent@v${VERSION}`;
    const directory = await cached(`vmagent-${VERSION}`, (cwd) =>
      build(cwd, ['go', 'install', module], { GOBIN: cwd, CGO_ENABLED: '0' }),
    );
    return (cluster) => run(cluster, join(directory, 'vmagent'));
  },
};
