// consul-template renders a file from the catalog and keeps it up to date.
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SpawnedProgram } from '../../../../support/spawned-program.ts';
import type { Cluster } from '../cluster.ts';
import { cached, build } from '../../install.ts';
import { eventually } from '../../eventually.ts';
import type { Scenario } from '../scenario.ts';

const VERSION = '0.41.1';
const TEMPLATE = `services:{{ range services }} {{ .Name }}{{ end }}
passing:{{ range service "web" }} {{ .Address }}:{{ .Port }}{{ end }}
tagged:{{ range service "v2.web@dc1|any" }} {{ .ID }}={{ .Status }}{{ end }}`;

async function run(cluster: Cluster, binary: string): Promise<string> {
  const cwd = cluster.directory;
  const start = (...args: string[]): SpawnedProgram =>
    new SpawnedProgram([binary, `-consul-addr=${cluster.addresses[1]}`, ...args], { cwd });
  writeFileSync(join(cwd, 'web.tpl'), TEMPLATE);
  using program = start('-template=web.tpl:web.txt');
  const read = (): string => readFileSync(join(cwd, 'web.txt'), 'utf8');
  const rendered = (services: string, ports: readonly number[], tagged: string): Promise<void> => {
    const passing = ports.map((port) => ` 127.0.0.1:${port}`).join('');
    const expected = `services: ${services}\npassing:${passing}\ntagged:${tagged}`;
    return eventually('the file', read, expected, program);
  };

  await rendered('consul', [], '');
  await cluster.register('web', 'web-1', 8001);
  await cluster.register('web', 'web-2', 8002, { Tags: ['v2'] });
  await rendered('consul web', [8001, 8002], ' web-2=passing');
  await cluster.put('agent/service/maintenance/web-2?enable=true');
  await rendered('consul web', [8001], ' web-2=maintenance');
  await cluster.put('agent/service/maintenance/web-2?enable=false');
  const beat = { Name: 'beat', ServiceID: 'web-1', TTL: '2s', Status: 'passing' };
  await cluster.put('agent/check/register', beat);
  await rendered('consul web', [8002], ' web-2=passing');
  for (const id of ['web-1', 'web-2']) await cluster.put(`agent/service/deregister/${id}`);
  await rendered('consul', [], '');
  assert.doesNotMatch(program.output, /\[(?:WARN|ERR)/);

  writeFileSync(join(cwd, 'other.tpl'), '{{ service "web@elsewhere" }}');
  using failing = start('-template=other.tpl:other.txt', '-once', '-consul-retry=false');
  assert.notEqual(await failing.exited(), 0);
  assert.match(failing.output, /No path to datacenter/);

  writeFileSync(join(cwd, 'key.tpl'), '{{ keyOrDefault "web/limit" "10" }}');
  using reading = start('-template=key.tpl:key.txt', '-consul-retry-attempts=1');
  assert.notEqual(await reading.exited(), 0);
  assert.match(reading.output, /501.*has no KV store/);
  assert.ok(!existsSync(join(cwd, 'key.txt')), 'the default value was rendered');
  return `consul-template ${VERSION}: follows registration, maintenance, TTL expiry and removal`;
}

export async function installConsulTemplate(): Promise<string> {
  const directory = await cached(`consul-template-${VERSION}`, (cwd) => {
    const module = `github.com/hashicorp/consul-template@v${VERSION}`;
    return build(cwd, ['go', 'install', module], { GOBIN: cwd });
  });
  return join(directory, 'consul-template');
}

export const consulTemplate: Scenario = {
  name: 'consul-template',
  async prepare() {
    const binary = await installConsulTemplate();
    return (cluster) => run(cluster, binary);
  },
};
