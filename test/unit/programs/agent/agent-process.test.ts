// `rollcall agent` as a process, against a real node.
import { chmodSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../src/shared/model/levels/command-levels.ts';
import type { RegistryClient } from '../../../../src/client/index.ts';
import { instanceMessage } from '../../../../src/integrations/consul/format/instance-message.ts';
import { nodeRegistration } from '../../../../src/integrations/consul/format/stored-node.ts';
import { clientFor } from '../../../support/client-for.ts';
import { freeAddress, listenLocally } from '../../../support/free-ports.ts';
import { until } from '../../../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { runAt } from '../cli/live-cli.ts';

let cluster: ProcessCluster;
let node: ProcessNode;
let client: RegistryClient;
let consulAddress: string;

beforeAll(async () => {
  consulAddress = await freeAddress();
  cluster = await ProcessCluster.start({ nodes: 1, flags: [`--listen-consul=${consulAddress}`] });
  node = await cluster.waitForLeader();
  client = clientFor([node.clientAddress]);
  await until('the newest level', async () => (await node.status()).command_level === NEWEST_LEVEL);
});
afterAll(async () => {
  client.close();
  await cluster.stop();
});

const SHORT_TTL = '--ttl-ms=2000';
const LONG_TTL = '--ttl-ms=600000';

function rollcall(...args: string[]): SpawnedProgram {
  const main = join(repositoryRoot(), 'dist/cli/main.js');
  // A test may put a stand-in for a program in the cluster's directory.
  const PATH = `${cluster.directory}:${process.env['PATH']}`;
  const env = { ROLLCALL_ENDPOINTS: node.clientAddress, PATH };
  return new SpawnedProgram([process.execPath, main, ...args], { env });
}

function hostAt(address: string, directoryName = address) {
  const directory = join(cluster.directory, directoryName);
  mkdirSync(directory);
  const path = (name: string): string => join(directory, name);
  const flags = [`--config-dir=${directory}`, `--host=${address}`, '--enable-command-checks'];
  return {
    path,
    write: (name: string, content: string | object): void =>
      writeFileSync(path(name), typeof content === 'string' ? content : JSON.stringify(content)),
    start: (...more: string[]) => rollcall('agent', ...flags, ...more),
    /** Fails while the file `down` exists. */
    check: { script: `test ! -e ${path('down')} || { echo is down; exit 2; }`, interval: '500ms' },
  };
}

const instancesOf = async (service: string) =>
  (await client.listInstances({ selector: { services: [service] } })).instances;
const becomes = (service: string, statuses: string): Promise<void> =>
  until(
    `${service} to be "${statuses}"`,
    async () => (await instancesOf(service)).map(({ status }) => status).join() === statuses,
  );
const statusHistory = async (instance_id: string) =>
  (await client.history({ instance_id })).entries.map(({ change }) => change?.instance?.status);
const consul = (path: string, method = 'GET'): Promise<Response> =>
  fetch(`http://${consulAddress}/v1/${path}`, { method });

test('checks a loopback port, and a command that another file defines', async () => {
  let status = 200;
  await using server = createServer((_request, response) => response.writeHead(status).end());
  const port = await listenLocally(server);
  const host = hostAt('127.0.0.2');
  const check = `check { http = "http://127.0.0.1:${port}/", interval = "500ms" }`;
  host.write('web.hcl', `# The site\nservice = {\n name = "web"\n port = 80\n ${check}\n}`);
  host.write('disk.json', { check: { name: 'disk', service_id: 'web', ...host.check } });
  using agent = host.start('--deregister-on-exit');
  await becomes('web', 'HEALTHY');
  status = 503;
  await becomes('web', 'UNHEALTHY');
  status = 200;
  await becomes('web', 'HEALTHY');
  host.write('down', '');
  await becomes('web', 'UNHEALTHY');
  expect(await (await consul('health/checks/web')).json()).toMatchObject([
    { CheckID: 'disk', Type: 'script', Status: 'critical', Output: 'is down' },
    { CheckID: 'service:web', Type: 'http', Status: 'passing' },
  ]);
  agent.kill('SIGTERM');
  expect(await agent.exited()).toBe(0);
  expect(await instancesOf('web')).toEqual([]);
});

/** Like Docker's CLI, exits with 1 for its own errors. The last argument names the container. */
const DOCKER = `#!/bin/sh
for last; do :; done
case "$1 $last" in
  'exec passes') exit 0;;
  'exec forbidden') echo 'Error response from daemon: denied' >&2; exit 1;;
  *denied) echo 'permission denied while trying to connect' >&2; exit 1;;
  exec*) exit 1;;
  *stopped) echo '{"Running":false,"Paused":false}';;
  *paused) echo '{"Running":true,"Paused":true}';;
  *) echo '{"Running":true,"Paused":false}';;
esac`;

test("Docker's own errors are critical, and only the command's exit code 1 is a warning", async () => {
  writeFileSync(join(cluster.directory, 'docker'), DOCKER);
  chmodSync(join(cluster.directory, 'docker'), 0o755);
  const critical = ['stopped', 'paused', 'denied', 'forbidden'].map((name) => [name, 'critical']);
  const statuses = [['passes', 'passing'], ['warns', 'warning'], ...critical];
  const checks = statuses.map(([id]) => ({
    id,
    docker_container_id: id,
    args: [id],
    interval: '1h',
  }));
  const host = hostAt('127.0.0.11');
  host.write('a.json', { service: { name: 'container', checks } });
  using agent = host.start(LONG_TTL);
  await agent.prints('check ', statuses.length);
  const logged = agent.output.matchAll(/^check (\w+) of \S+ is (\w+)/gm);
  expect(Object.fromEntries([...logged].map((match) => match.slice(1)))).toEqual(
    Object.fromEntries(statuses),
  );
  await becomes('container', 'UNHEALTHY');
});

test('the first result of a Consul check applies at once, whatever its thresholds', async () => {
  const fails = { args: ['sh', '-c', 'exit 2'], status: 'passing', failures_before_critical: 100 };
  const passes = { args: ['true'], success_before_passing: 100 };
  const services = Object.entries({ fails, passes }).map(([name, check]) => ({
    name,
    check: { ...check, interval: '1h' },
  }));
  const host = hostAt('127.0.0.12');
  host.write('a.json', { services });
  using agent = host.start(LONG_TTL);
  await agent.prints('registered');
  await becomes('fails', 'UNHEALTHY');
  await becomes('passes', 'HEALTHY');
});

test('a restart changes no record, and keeps maintenance mode and drains', async () => {
  const host = hostAt('127.0.0.1');
  const services = ['kept', 'paused'].map((name) => ({ name, port: 1, check: host.check }));
  host.write('a.json', { services });
  host.write(
    'b.yaml',
    '{service_name: drained, instance_id: d, port: 1, check: {command: "true"}}',
  );
  using first = host.start(LONG_TTL);
  const names = ['kept', 'paused', 'drained'];
  for (const name of names) await becomes(name, 'HEALTHY');
  await consul('agent/service/maintenance/paused?enable=true&reason=repair', 'PUT');
  await client.setStatus({ instance_id: 'd', status: 'DRAINING' });
  const [before] = await instancesOf('kept');
  first.kill('SIGTERM');
  expect(await first.exited()).toBe(0);
  host.write('c.json', { service: { name: 'later', check: host.check } });
  using second = host.start(LONG_TTL);
  await second.prints('registered');
  await becomes('later', 'HEALTHY');
  expect((await Promise.all(names.map(instancesOf))).flat()).toMatchObject([
    { status: 'HEALTHY', revision: before?.revision },
    { status: 'DRAINING' },
    { status: 'DRAINING' },
  ]);
  expect(await (await consul('health/checks/paused')).text()).toContain('repair');
});

test('SIGHUP applies all files or none', async () => {
  const host = hostAt('127.0.0.3');
  host.write('old.json', { service: { name: 'old' } });
  host.write('stays.json', { service: { name: 'stays' } });
  using agent = host.start(LONG_TTL);
  await agent.prints('registered 2 services');
  rmSync(host.path('old.json'));
  host.write('stays.json', { service: { name: 'stays', check: host.check } });
  // Only the registry knows that the second exceeds its limit.
  const invalid = ['{"service": ', { service: { name: 'new', meta: { a: 'x'.repeat(600) } } }];
  for (const [at, content] of invalid.entries()) {
    host.write('z.json', content);
    agent.kill('SIGHUP');
    await agent.prints(`nothing was reloaded: ${host.path('z.json')}`, at + 1);
    expect(await instancesOf('old')).toHaveLength(1);
    expect(await statusHistory('stays:127.0.0.3')).toEqual(['HEALTHY']);
  }
  using rejected = host.start();
  expect(await rejected.exited()).toBe(2);
  expect(rejected.output).toMatch(/z.json: new:127.0.0.3: .*metadata/);
  host.write('z.json', { service: { name: 'new' } });
  agent.kill('SIGHUP');
  await becomes('new', 'HEALTHY');
  await becomes('old', '');
  expect(await statusHistory('stays:127.0.0.3')).toEqual(['HEALTHY', 'HEALTHY']);
});

test('a dead host leaves rotation, and returns without its old results and services', async () => {
  const host = hostAt('127.0.0.4');
  const check = { ...host.check, failures_before_critical: 2 };
  host.write('db.json', { service: { name: 'db', check } });
  host.write('gone.yaml', 'service_name: gone\nport: 1');
  using first = host.start(SHORT_TTL);
  await becomes('db', 'HEALTHY');
  first.kill('SIGKILL');
  await first.exited();
  for (const name of ['db', 'gone']) await becomes(name, 'UNHEALTHY');
  expect((await runAt(node.clientAddress, 'explain db:127.0.0.4')).out).not.toContain(
    'report-check',
  );
  const { length } = await statusHistory('db:127.0.0.4');
  host.write('down', '');
  rmSync(host.path('gone.yaml'));
  using second = host.start(SHORT_TTL);
  await second.prints('registered');
  await becomes('gone', '');
  expect((await statusHistory('db:127.0.0.4')).slice(0, -length)).not.toContain('HEALTHY');
  rmSync(host.path('down'));
  await becomes('db', 'HEALTHY');
});

test('leaves an id to the client that took it over, and does not renew TTL checks', async () => {
  const host = hostAt('127.0.0.5');
  host.write('a.yaml', { service_name: 'moved', instance_id: 'm', port: 1 });
  host.write('b.json', { service: { name: 'job', check: { ttl: '2s', status: 'passing' } } });
  using agent = host.start(SHORT_TTL);
  await becomes('moved', 'HEALTHY');
  const instance = { service_name: 'moved', instance_id: 'm', host: '127.0.0.6', port: 1 };
  await client.register({ instance: { ...instance, permanent: true } });
  await agent.prints('taken over');
  await becomes('job', 'UNHEALTHY');
  expect(await (await consul('agent/check/pass/service:job', 'PUT')).text()).toContain(
    '--host 127.0.0.1',
  );
  expect(await instancesOf('moved')).toMatchObject([instance]);
  await client.deregister({ instance_id: 'm' });
  await becomes('moved', 'HEALTHY');
});

test("takes over the results of the mirror's copy, and its node", async () => {
  const copy = {
    service_name: 'copied',
    instance_id: 'copied:db-01',
    host: '127.0.0.7',
    port: 1,
    permanent: true,
    metadata: { 'rollcall.mirror': 'consul' },
    origin: { source: 'consul-mirror', agent: 'db-01' },
  };
  await client.register({ instance: copy });
  const stored = nodeRegistration(
    { namespace: '', agent: copy.host },
    { name: 'db-07', address: copy.host, meta: { env: 'old' } },
  );
  await client.register({ instance: instanceMessage(stored) });
  const host = hostAt(copy.host);
  host.write('a.json', { service: { name: 'copied', port: 1, check: host.check } });
  using agent = host.start(LONG_TTL);
  await agent.prints('registered');
  await becomes('copied', 'HEALTHY,HEALTHY');
  expect(await statusHistory('copied:127.0.0.7')).toEqual(['HEALTHY']);
  expect(await (await consul('catalog/node/db-07')).json()).toMatchObject({
    Node: { Meta: { env: 'old' } },
  });
});

test("`consul maint -disable` ends the mirrored node maintenance, but not a service's", async () => {
  const flags = {
    resumed: ['_node_maintenance'],
    repaired: ['_node_maintenance', '_service_maintenance:repaired'],
  };
  for (const [name, ids] of Object.entries(flags)) {
    const checks = Object.fromEntries(ids.map((id, at) => [`flag-${at}`, { id }]));
    const instance = {
      service_name: name,
      instance_id: `${name}:db-02`,
      host: '127.0.0.1',
      port: 1,
      permanent: true,
      metadata: { 'rollcall.mirror': 'consul' },
      checks: Object.keys(checks).map((one) => ({ name: one, reported: {} })),
      origin: { source: 'consul-mirror', agent: 'db-02', details: JSON.stringify({ checks }) },
    };
    await client.register({ instance });
    for (const check of Object.keys(checks))
      await client.reportCheck({ instance_id: instance.instance_id, check, status: 'CRITICAL' });
  }
  const host = hostAt('127.0.0.1', 'maintained');
  host.write('a.json', { services: Object.keys(flags).map((name) => ({ name, port: 1 })) });
  using agent = host.start(LONG_TTL);
  await agent.prints('registered');
  await becomes('resumed', 'DRAINING,UNHEALTHY');
  await consul('agent/maintenance?enable=false', 'PUT');
  expect((await instancesOf('resumed'))[0]?.status).toBe('HEALTHY');
  expect((await instancesOf('repaired'))[0]?.status).toBe('DRAINING');
  await agent.prints('consul maint -disable');
});

test("states the host's name and metadata, and its checks apply to all services", async () => {
  const host = hostAt('127.0.0.9');
  host.write('a.json', { node_meta: { env: 'prod' }, check: { name: 'disk', ...host.check } });
  host.write('b.yaml', { service_name: 'named', port: 1 });
  using agent = host.start(LONG_TTL, '--node-name=db-09', '--node-meta=rack=4');
  await agent.prints('check disk of the host is passing');
  expect(await (await consul('health/service/named?node-meta=env:prod')).json()).toMatchObject([
    { Node: { Node: 'db-09', Address: '127.0.0.9', Meta: { rack: '4' } } },
  ]);
  await becomes('named', 'HEALTHY');
  host.write('down', '');
  await becomes('named', 'UNHEALTHY');
});

test('loads every --config-dir', async () => {
  const [one, other] = [hostAt('127.0.0.13'), hostAt('127.0.0.14')];
  one.write('a.json', { service: { name: 'first' } });
  other.write('a.json', { service: { name: 'second' } });
  const line = `agent --dry-run --config-dir ${one.path('')} --config-dir ${other.path('')}`;
  expect((await runAt(node.clientAddress, line)).out).toMatch(/first.*second/s);
});

test("`register --keep` finds the host's address, as the agent does", async () => {
  using sidecar = rollcall('register', '--service=sidecar', '--port=80', '--keep');
  await sidecar.prints('registered sidecar');
  expect(await instancesOf('sidecar')).toMatchObject([{ host: '127.0.0.1' }]);
});

test('registers and reports everything again after a restore', async () => {
  const host = hostAt('127.0.0.8');
  host.write('a.json', { service: { name: 'failed', check: host.check } });
  host.write('b.json', { services: [{ name: 'removed' }, { name: 'changed', port: 1 }] });
  using agent = host.start(SHORT_TTL);
  await becomes('failed', 'HEALTHY');
  const backup = host.path('backup');
  expect(await runAt(node.clientAddress, `snapshot save ${backup}`)).toMatchObject({ exitCode: 0 });
  host.write('down', '');
  host.write('b.json', { services: [{ name: 'added' }, { name: 'changed', port: 2 }] });
  agent.kill('SIGHUP');
  await becomes('removed', '');
  await agent.prints('is down');
  await node.kill();
  rmSync(node.dataDir, { recursive: true });
  const listeners = [`--listen-client=${node.clientAddress}`, `--listen-peer=${node.peerAddress}`];
  const identity = [`--node-id=${node.id}`, `--data-dir=${node.dataDir}`];
  using restore = rollcall('snapshot', 'restore', backup, ...identity, ...listeners);
  expect(await restore.exited()).toBe(0);
  node.start();
  await becomes('added', 'HEALTHY');
  await becomes('failed', 'UNHEALTHY');
  await becomes('removed', '');
  expect(await instancesOf('changed')).toMatchObject([{ port: 2 }]);
});

test("registers the services without permission for the host's node, unless it has checks", async () => {
  const { out: admin } = await runAt(node.clientAddress, 'token bootstrap');
  const line = 'token create --name host --allow read,register,deregister:default/limited';
  const { out } = await runAt(node.clientAddress, line, { environment: { ROLLCALL_TOKEN: admin } });
  const host = hostAt('127.0.0.10');
  host.write('token', out);
  host.write('a.json', { service: { name: 'limited' } });
  using agent = host.start(`--token-file=${host.path('token')}`);
  await agent.prints('metadata are not stored');
  await agent.prints('registered 1 service');
  host.write('b.json', { check: { name: 'disk', ...host.check } });
  agent.kill('SIGHUP');
  await agent.prints(`nothing was reloaded: ${host.path('b.json')}`);
  const wider = `${line.replace('host', 'node')} --allow read,register,deregister:default/rollcall-consul-node:127.0.0.10`;
  host.write(
    'wider',
    (await runAt(node.clientAddress, wider, { environment: { ROLLCALL_TOKEN: admin } })).out,
  );
  using permitted = host.start(`--token-file=${host.path('wider')}`, SHORT_TTL, '--node-name=own');
  agent.kill('SIGKILL');
  await permitted.prints('check disk of the host is passing');

  const asAdmin = async (command: string): Promise<string> => {
    const result = await runAt(node.clientAddress, command, {
      environment: { ROLLCALL_TOKEN: admin },
    });
    expect(result).toMatchObject({ exitCode: 0 });
    return result.out;
  };
  const isHealthy = async (service: string): Promise<boolean> =>
    /"status": ?"healthy"/i.test(await asAdmin(`instances ${service} --json`));
  await until('the service to be healthy', () => isHealthy('limited'));
  await asAdmin('token change node --allow read,register,deregister:default/limited');
  await asAdmin('register --service timer --id timer --host 127.0.0.1 --port 1 --ttl-ms 4000');
  await until('two TTLs to pass', async () => !(await isHealthy('timer')));
  await until('the service to stay healthy', () => isHealthy('limited'));
  const recovery = 'deregister rollcall-consul-node:127.0.0.10 --namespace default';
  await permitted.prints(recovery);
  await asAdmin(recovery);
});
