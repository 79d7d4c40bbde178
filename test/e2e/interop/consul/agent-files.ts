// Loads one directory of agent files into Consul and into `rollcall agent`, and compares the results.
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { readConsulConfig } from '../../../../src/programs/agent/consul-files.ts';
import { parseHcl } from '../../../../src/programs/agent/hcl.ts';
import type { RawMap } from '../../../../src/shared/input/raw-value.ts';
import { installConsul, startConsul } from '../../../support/consul-agent.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { freeAddress } from '../../../support/free-ports.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { eventually } from '../eventually.ts';

/** So many results take longer than the test waits. */
const THRESHOLD = 100;
const command = (code: number, fields = ''): string =>
  `check { args = ["sh", "-c", "echo ran; exit ${code}"], interval = "2s", ${fields} }`;

/** Consul 1.7 allows only one `service` block in a file. */
const FILES: Readonly<Record<string, string>> = {
  'order.hcl': `service {
    name = "order"
    check { name = "single", ttl = "1h", status = "passing" }
    checks = [{ name = "first", ttl = "1h", status = "warning" }]
    checks { name = "second", ttl = "1h" }
  }
  check { id = "same", name = "single", ttl = "1h", service_id = "order" }
  checks = [{ id = "same", name = "listed", ttl = "1h", service_id = "order" }]`,
  'results.hcl': `services = [
    { name = "fails", ${command(2, `status = "passing", failures_before_critical = ${THRESHOLD}`)} },
    { name = "passes", ${command(0, `success_before_passing = ${THRESHOLD}`)} },
    { name = "warns", ${command(1, `success_before_passing = ${THRESHOLD}`)} },
  ]`,
  'weights.hcl': `services = [
    { name = "passing", id = "Passing_1", weights { passing = 10 } },
    { name = "warning", weights { warning = 3 } },
    { name = "zero", weights { passing = 2, warning = 0 } },
    { name = "empty", weights {} },
  ]`,
  'literals.hcl': String.raw`services = [
    { name = "hexadecimal", port = 1, port = 0x1F90, meta { a = "1", a = "2" } },
    { name = "octal", port = 010, tags = ["\x41\101\u0041\xc3\xa9"], tags = ["$${'{'}a\"b\"}"] },
    { name = "labelled", tagged_addresses "lan" { address = "127.0.0.1", port = 1 } },
    { name = "heredoc", check { ttl = "1h", notes = <<-END
        a
          b
      END
    } },
    { name = "quotes", check {
      args = ["sh", "-c", "echo ran; test -n ${'$'}{X:-"a"}"], interval = "2s" } },
  ]`,
  'converted.json': JSON.stringify({
    node_meta: [{ rack: '4' }],
    service: [
      {
        name: 'converted',
        weights: [{ passing: 4 }],
        meta: [{ a: 'b' }],
        tagged_addresses: [{ lan: [{ address: '127.0.0.1', port: 1 }] }],
        check: [{ ttl: '1h', status: 'passing' }],
      },
    ],
  }),
  'repeated.json': '{"service": {"name": "repeated", "port": 1, "port": 2, "weights": []}}',
  'objects.json': `{"service": {"name": "objects", "meta": {"a": "1"}, "meta": {"b": "2"},
    "weights": {"passing": 2}, "weights": {"warning": 3}}}`,
};
const SERVICES = 16;
const COMMANDS = 4;

const REPEATED_BLOCKS = [
  'weights { passing = 2 } weights { warning = 3 }',
  'weights = { passing = 2 } weights = { passing = 2 }',
  'meta { a = "1" } meta { b = "2" }',
  'tagged_addresses "lan" { address = "a" } tagged_addresses "wan" { address = "b" }',
  'tagged_addresses { lan { address = "a" } lan { port = 1 } }',
  'check { http = "http://a", interval = "1s", header { a = ["1"] } header { b = ["1"] } }',
]
  .map((blocks) => `service { name = "a", ${blocks} }`)
  .concat('node_meta { a = "1" } node_meta { b = "2" }');

async function compareRepeatedBlocks(file: string): Promise<void> {
  const parsed = await parseHcl(REPEATED_BLOCKS);
  for (const [at, text] of REPEATED_BLOCKS.entries()) {
    writeFileSync(file, text);
    const { stderr } = spawnSync(installConsul(), ['validate', file], { encoding: 'utf8' });
    expect(stderr, text).toContain('more than one element not supported');
    const read = (): unknown => readConsulConfig(file, parsed[at]?.() as RawMap, () => undefined);
    expect(read, text).toThrow('merge the blocks');
  }
}

type Entries = Readonly<Record<string, Readonly<Record<string, unknown>>>>;

async function stateOf(address: string) {
  const read = async (path: string, fields: readonly string[]): Promise<Entries> => {
    const entries = (await (await fetch(`http://${address}/v1/agent/${path}`)).json()) as Entries;
    const pick = (entry: Entries[string]) =>
      Object.fromEntries(fields.map((name) => [name, entry[name]]));
    return Object.fromEntries(Object.entries(entries).map(([id, entry]) => [id, pick(entry)]));
  };
  const outputs = Object.values(await read('checks', ['Output']));
  return {
    commandsRun: outputs.filter(({ Output }) => String(Output).startsWith('ran')).length,
    services: await read('services', [
      'Service',
      'Port',
      'Tags',
      'Meta',
      'Weights',
      'TaggedAddresses',
    ]),
    checks: await read('checks', ['Name', 'ServiceID', 'Status', 'Notes']),
  };
}

export async function compareAgentFiles(): Promise<string> {
  const address = await freeAddress();
  await using cluster = await ProcessCluster.start({
    nodes: 1,
    flags: ['--listen-consul', address],
  });
  await compareRepeatedBlocks(join(cluster.directory, 'rejected.hcl'));
  const configDir = join(cluster.directory, 'consul.d');
  mkdirSync(configDir);
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(configDir, name), text);
  const config = { enable_local_script_checks: true, check_update_interval: '0s' };
  await using consul = await startConsul({ binary: installConsul(), config, configDir });
  using agent = new SpawnedProgram(
    cliCommand('agent --host 127.0.0.1 --enable-command-checks --config-dir', configDir),
    { env: { ROLLCALL_ENDPOINTS: cluster.endpoints.join() } },
  );
  const consulAddress = new URL(consul.url).host;
  for (const one of [consulAddress, address]) {
    const commandsRun = async (): Promise<number> => (await stateOf(one)).commandsRun;
    await eventually(`the first results at ${one}`, commandsRun, COMMANDS, agent);
  }
  const expected = await stateOf(consulAddress);
  expect(Object.keys(expected.services)).toHaveLength(SERVICES);
  expect(await stateOf(address)).toEqual(expected);
  return `${SERVICES} services, ${Object.keys(expected.checks).length} checks`;
}
