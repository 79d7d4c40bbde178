// The agent's configuration directory, in Consul's and Rollcall's formats.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { configAt, readFiles } from '../../../../src/programs/agent/config-dir.ts';

async function load(files: Record<string, string | object>, allowsCommands = true) {
  const configDir = mkdtempSync(join(tmpdir(), 'agent-'));
  onTestFinished(() => rmSync(configDir, { recursive: true }));
  for (const [name, one] of Object.entries(files)) {
    writeFileSync(join(configDir, name), typeof one === 'string' ? one : JSON.stringify(one));
  }
  const warnings: string[] = [];
  const options = {
    configDirs: [configDir],
    allowsCommands,
    namespace: '',
    ttlMs: 30_000,
    warn: (line: string) => warnings.push(line),
  };
  const read = await readFiles(options);
  const config = await configAt(options, read, read.configuredAddress ?? '127.0.0.2');
  return { ...config, warnings: warnings.join('\n') };
}

const withCheck = (check: object) => ({
  service: { name: 'a', check: { interval: '5s', ...check } },
});

test("reads the host's settings, and warns of all that it ignores", async () => {
  const config = await load({
    'a.json': {
      node_name: 'db-01',
      node_meta: { env: 'prod' },
      bind_addr: '0.0.0.0',
      server: false,
    },
    'b.json': { advertise_addr: '127.0.0.9', node_meta: { rack: '4' } },
    'c.json': { service: { name: 'Web_1', port: 80, connect: { sidecar_service: {} } } },
    'd.json': { service: { name: 'proxy', kind: 'connect-proxy' } },
    'c.json.bak': 'ignored',
  });
  expect(config).toMatchObject({
    services: [{ instance: { service_name: 'web-1', host: '127.0.0.9', port: 80 } }],
  });
  expect(JSON.parse(config.nodes[0]?.instance.origin?.details ?? '')).toMatchObject({
    node: { name: 'db-01', meta: { env: 'prod', rack: '4' } },
  });
  expect(config.warnings).toMatch(/a.json.*server\n.*c.json.*connect.*\n.*d.json.*skipped/);
});

test.each([
  [{ tcp: '[::1]:1' }, { host: '::1', port: 1 }],
  [{ tcp: ':2' }, { host: 'localhost', port: 2 }],
  [{ args: ['a', 'b c'] }, { command: ['a', 'b c'], definition: { timeoutMs: 30_000 } }],
  [{ script: 'a | b' }, { command: ['/bin/sh', '-c', 'a | b'] }],
  [{ args: ['a'], docker_container_id: 'c' }, { command: ['docker', 'exec', 'c', 'a'] }],
  [{ http: 'https://localhost' }, { definition: { target: { tlsVerify: true } } }],
  [
    { http: 'https://localhost', tls_skip_verify: true },
    { definition: { target: { tlsVerify: false } } },
  ],
])('runs the check %j', async (check, expected) => {
  expect((await load({ 'a.json': withCheck(check) })).services[0]?.checks).toMatchObject([
    expected,
  ]);
});

test('numbers `checks` before `check`', async () => {
  const service = {
    name: 'a',
    check: { args: ['single'], interval: '5s' },
    checks: [{ args: ['listed'], interval: '5s' }],
  };
  expect((await load({ 'a.json': { service } })).services[0]?.checks).toMatchObject([
    { definition: { name: 'service-1' }, command: ['listed'] },
    { definition: { name: 'service-2' }, command: ['single'] },
  ]);
});

test('reads a list of one object as that object, and the last value of a repeated key', async () => {
  const service = [{ name: 'a', weights: [{ warning: 2 }], meta: [{ b: 'c' }], locality: [] }];
  const { nodes, services } = await load({
    'a.json': { node_meta: [{ rack: '4' }], service },
    'b.json': '{"service": {"name": "b", "port": 1, "port": 2}}',
  });
  expect(nodes[0]?.instance.origin?.details).toContain('"rack":"4"');
  expect(services[0]?.instance.origin?.details).toContain('"weights":[1,2]');
  expect(services).toMatchObject([
    { instance: { metadata: { b: 'c' } } },
    { instance: { port: 2 } },
  ]);
});

test('the registry receives neither commands nor headers', async () => {
  const checks = [{ command: ['a', 'secret'] }, { http: { headers: { a: 'secret' } } }];
  const [service] = (await load({ 'a.yml': { service_name: 'a', port: 1, checks } })).services;
  expect(service?.checks).toMatchObject([{ command: ['a', 'secret'] }, { host: '127.0.0.2' }]);
  expect(JSON.stringify(service?.instance)).not.toContain('secret');
});

test.each([
  [{ ...withCheck({ args: ['a'] }), enable_script_checks: true }, '--enable-command-checks'],
  [{ service_name: 'a', port: 1, check: { command: 'a' } }, '--enable-command-checks'],
  [{ servcie: { name: 'a' } }, 'use service'],
  [{ service: { name: 'a', prot: 1 } }, 'use Port'],
  [{ services: [{ name: 'a' }, { name: 'a' }] }, 'also defined in'],
  [{ check: { name: 'c', ttl: '5s', service_id: 'b' } }, 'no file defines the service b'],
  [withCheck({ udp: ':1' }), 'not supported'],
  [{ service_name: 'A B', port: 1 }, 'service_name'],
  ['{"service_name": "a", "port": 1, "port": 2}', 'Map keys must be unique'],
  ['// a\n{}', 'comment'],
])('rejects %j, naming the file', async (content, problem) => {
  await expect(load({ 'a.json': content }, false)).rejects.toThrow(RegExp(`a.json: .*${problem}`));
});

test('only the commands of Consul files have the exit codes of Nagios', async () => {
  const check = { args: ['a'], interval: '1s' };
  const { nodes, services } = await load({
    'a.json': { service: { name: 'consul', check }, check: { ...check, name: 'host' } },
    'b.json': { service_name: 'native', port: 1, check: { command: 'a' } },
  });
  const checks = [...nodes, ...services].flatMap((one) => one.checks);
  expect(checks.map((one) => one.hasNagiosCodes)).toEqual([true, true, undefined]);
});
