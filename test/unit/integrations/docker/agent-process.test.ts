// `rollcall agent --docker` as a process, between a real node and the replay of a real engine.
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Catalogue } from '../../../support/docker/catalogue.ts';
import { EngineRelay } from '../../../support/docker/relay.ts';
import { frameOf, ReplayEngine } from '../../../support/docker/replay.ts';
import { freeAddress, listenLocally } from '../../../support/free-ports.ts';
import { until } from '../../../support/poll.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { runAt } from '../../programs/cli/live-cli.ts';

let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await ProcessCluster.start({ nodes: 1 });
});
afterAll(() => cluster.stop());

const SHORT_TTL = '--ttl-ms=2000';
const SIGTERM = 15;

/** The containers publish the port of `server`. With the long TTL, only events cause changes. */
async function fixture(...states: readonly string[]) {
  const catalogue = new Catalogue(cluster.endpoints);
  const socket = join(cluster.directory, catalogue.namespace);
  const engine = await new ReplayEngine().listen(socket);
  const relay = await new EngineRelay(socket).listen();
  const server = createServer();
  const port = await listenLocally(server);
  const play = (state: string): void => engine.play(state, port);
  for (const state of states) play(state);
  const flags = ['agent', '--docker', '--host=127.0.0.1', '--ttl-ms=600000'];
  return {
    catalogue,
    engine,
    relay,
    server,
    port,
    play,
    /** Gives the container the address of `server` in the network `shop`. */
    playInNetwork: (state: string): void =>
      engine.play(state, port, (json) =>
        json
          .replaceAll(/(?<="IPAddress":")[\d.]+/g, '127.0.0.1')
          .replaceAll('"bridge":', '"shop":')
          .replaceAll('"8080/tcp"', `"${port}/tcp"`),
      ),
    start: (...more: string[]) =>
      catalogue.rollcall([...flags, ...more], { DOCKER_HOST: `unix://${relay.socket}` }),
    [Symbol.dispose]: () => {
      for (const one of [catalogue, relay, engine]) one[Symbol.dispose]();
      server.close().closeAllConnections();
    },
  };
}

test.concurrent('probes decide while the engine is unavailable', async () => {
  using host = await fixture('drained', 'web paused');
  const { catalogue, relay } = host;
  const agent = host.start();
  await catalogue.becomes('drained', 'HEALTHY');
  await catalogue.becomes('web', 'UNHEALTHY');
  relay.close();
  await once(host.server, 'connection');
  host.server.close();
  await catalogue.becomes('drained', 'UNHEALTHY');
  expect(agent.output).not.toMatch(/deregistered|web-\w+ is passing/);
  host.play('web removed');
  await relay.listen();
  await catalogue.becomes('drained', 'HEALTHY');
  await catalogue.becomes('web');
});

test.concurrent('follows health, pause, SIGHUP, restart and crash on a newer API', async () => {
  using host = await fixture('web', 'starting', 'invalid', 'oneoff');
  const { catalogue, play } = host;
  host.relay.version = '1.99';
  const agent = host.start();
  await catalogue.becomes('web', 'HEALTHY');
  await catalogue.becomes('starting', 'STARTING');
  for (const [down, up] of [
    ['unhealthy', 'reloaded'],
    ['paused', 'unpaused'],
  ]) {
    play(`web ${down}`);
    await catalogue.becomes('web', 'UNHEALTHY');
    play(`web ${up}`);
    await catalogue.becomes('web', 'HEALTHY');
  }
  expect(agent.output).not.toContain('deregistered');
  const moved = await freeAddress();
  const port = Number(moved.split(':')[1]);
  host.engine.play('web restarted', port);
  await expect.poll(() => catalogue.addresses('web')).toEqual([`127.0.0.1:${port}`]);
  play('web crashed');
  play('web removed');
  await catalogue.becomes('web');
  const journal = await catalogue.journal();
  expect(journal).toContain('container exited with code 3');
  expect(journal).not.toMatch(/secret|oneoff|invalid/);
  expect(agent.count('skipped')).toBe(1);
});

test.concurrent('a stop deregisters, and the real signal waits for requests in flight', async () => {
  using host = await fixture('drained', 'slow');
  const { catalogue, engine } = host;
  const agent = host.start();
  for (const name of ['drained', 'slow']) await catalogue.becomes(name, 'HEALTHY');
  const address = await freeAddress();
  await catalogue
    .rollcall(['proxy', '--service=drained', `--listen=${address}`, '--http'])
    .prints('forwards');
  const reply = fetch(`http://${address}/`, { method: 'POST' });
  const [, response] = (await once(host.server, 'request')) as [unknown, ServerResponse];
  for (const name of ['drained', 'slow']) {
    host.play(`${name} stopping`);
    await catalogue.becomes(name);
  }
  agent.kill('SIGTERM');
  expect(engine.signals).toEqual([]);
  response.end();
  expect((await reply).status).toBe(200);
  expect(await agent.exited()).toBe(0);
  expect(engine.signals).toEqual([SIGTERM]);
});

test.concurrent.for([
  ['', 0],
  ['0', 1],
  ['10s', 0],
] as const)(
  'the last instance drains with the restart timeout "%s" and %i warnings',
  async ([timeout, warnings]) => {
    using host = await fixture();
    const { catalogue, engine } = host;
    const play = (state: string): void =>
      engine.play(state, host.port, (json) =>
        json.replaceAll('"Labels":{', `$&"rollcall.restart-timeout":"${timeout}",`),
      );
    play('drained');
    const agent = host.start();
    await catalogue.becomes('drained', 'HEALTHY');
    expect(await catalogue.rollcall(['protect', 'drained']).exited()).toBe(0);
    play('drained stopping');
    await agent.prints(`drained ${catalogue.namespace}/`);
    await catalogue.becomes('drained');
    expect(agent.count('so callers will have none')).toBe(warnings);
    expect(agent.count('callers hold requests')).toBe(1 - warnings);
  },
);

test.concurrent('an agent that starts during a stop retries the signal, without a registry', async () => {
  using host = await fixture('brief stopping');
  host.relay.failing = /\/kill\?/;
  await host.start(`--endpoints=${await freeAddress()}`).prints('cannot send signal');
  host.relay.failing = undefined;
  await until('the signal', () => host.engine.signals.includes(SIGTERM));
});

test.concurrent("another network's agent sends no signal", async () => {
  using host = await fixture('drained');
  const agent = host.start('--docker-network=other');
  await agent.prints('not in the network other');
  host.play('drained stopping');
  host.play('web');
  await agent.prints('container web: skipped');
  agent.kill('SIGTERM');
  expect(await agent.exited()).toBe(0);
  expect(host.engine.signals).toEqual([]);
});

test.concurrent('lists repair lost events and records, and a failed inspect removes nothing', async () => {
  using host = await fixture();
  const { catalogue, relay } = host;
  relay.dropsEvents = true;
  const agent = host.start(SHORT_TTL);
  await agent.prints('following');
  host.play('web unhealthy');
  await agent.prints('HEALTHCHECK is unhealthy: is down');
  host.play('web recovered');
  await catalogue.becomes('web', 'HEALTHY');
  const { id } = frameOf('web');
  relay.failing = new RegExp(id);
  host.play('web unhealthy');
  await agent.prints('cannot inspect');
  await agent.prints('HEALTHCHECK is unhealthy', 2);
  host.play('web recovered');
  await catalogue.client.deregister({
    namespace: catalogue.namespace,
    instance_id: `web-${id.slice(0, 12)}`,
  });
  await catalogue.becomes('web', 'HEALTHY');
  host.play('web crashed');
  await catalogue.becomes('web');
});

test.concurrent('an exit event removes a container whose inspect hangs', async () => {
  using host = await fixture('web restarted');
  const agent = host.start();
  await host.catalogue.becomes('web', 'HEALTHY');
  host.relay.hanging = new RegExp(frameOf('web').id);
  host.play('web crashed');
  await agent.prints('container exited with code 3');
});

test.concurrent('the list removes a container whose inspect hangs', async () => {
  using host = await fixture('web');
  const { catalogue, relay } = host;
  const { id } = frameOf('web');
  relay.dropsEvents = true;
  const agent = host.start(SHORT_TTL);
  await catalogue.becomes('web', 'HEALTHY');
  relay.hanging = new RegExp(id);
  host.play('web removed');
  await agent.prints('container exited');
});

test.concurrent('an assigned address that has failed returns only with the engine', async () => {
  using host = await fixture();
  const { catalogue, relay, server } = host;
  host.playInNetwork('web');
  const agent = host.start('--docker-network=shop');
  await catalogue.becomes('web', 'HEALTHY');
  server.close();
  relay.close();
  await catalogue.becomes('web', 'UNHEALTHY');
  server.listen(host.port, '127.0.0.1');
  // Two successes would pass the check, and the third probe shows that the agent has them.
  for (let probes = 0; probes < 3; probes++) await once(server, 'connection');
  expect(agent.count('is passing')).toBe(1);
  await relay.listen();
  await catalogue.becomes('web', 'HEALTHY');
});

test.concurrent.for([
  ['a closed TCP port', 'tcp', '', 'UNHEALTHY'],
  ['a UDP port', 'udp', '', 'HEALTHY'],
  ['rollcall.test-port=false', 'tcp', 'false', 'HEALTHY'],
] as const)('a passing HEALTHCHECK with %s', async ([, protocol, label, status]) => {
  using host = await fixture();
  host.server.close();
  host.engine.play('web', host.port, (json) =>
    json
      .replaceAll(/(?<="IPAddress":")[\d.]+/g, '127.0.0.1')
      .replaceAll('"bridge":', '"shop":')
      .replaceAll('"8080/tcp"', `"${host.port}/${protocol}"`)
      .replaceAll(
        '"Labels":{',
        `$&"rollcall.port":"${host.port}","rollcall.test-port":"${label}",`,
      ),
  );
  const agent = host.start('--docker-network=shop');
  await host.catalogue.becomes('web', status);
  if (status === 'UNHEALTHY') await agent.prints('set the label rollcall.test-port to false');
});

test.concurrent('a healthy run stays in rotation while a restarted engine says `starting`', async () => {
  using host = await fixture();
  // The run must precede its registration, whatever the date of the recording.
  const play = (health: string): void =>
    host.engine.play('web', host.port, (json) =>
      json.replace(/(?<="StartedAt":")\d+/, '2000').replaceAll('healthy', health),
    );
  play('healthy');
  const first = host.start();
  await host.catalogue.becomes('web', 'HEALTHY');
  play('starting');
  await once(host.server, 'connection');
  first.kill('SIGTERM');
  await first.exited();
  const second = host.start();
  await second.prints('is passing');
  expect(first.output + second.output).not.toContain('critical');
  play('unhealthy');
  await host.catalogue.becomes('web', 'UNHEALTHY');
});

test.concurrent('a container is unhealthy once the owner of its network has restarted', async () => {
  using host = await fixture('plain', 'sidecar');
  const agent = host.start();
  await host.catalogue.becomes('sidecar', 'HEALTHY');
  host.engine.play('plain', host.port, (json) => json.replace('"StartedAt":"2', '"StartedAt":"3'));
  await agent.prints('restart this one too');
});

test.concurrent('a restart keeps drains and files, and removes vanished containers', async () => {
  using host = await fixture('web', 'plain', 'slow');
  const { catalogue } = host;
  const directory = join(cluster.directory, 'files');
  mkdirSync(directory);
  writeFileSync(join(directory, 'db.yaml'), '{service_name: db, port: 1}');
  Object.assign(host.relay, { failing: /\/info/, failureStatus: 403 });
  const first = host.start(`--config-dir=${directory}`);
  for (const name of ['web', 'plain', 'slow', 'db']) await catalogue.becomes(name, 'HEALTHY');
  const instance_id = `slow-${frameOf('slow').id.slice(0, 12)}`;
  await catalogue.client.setStatus({
    namespace: catalogue.namespace,
    instance_id,
    status: 'DRAINING',
  });
  first.kill('SIGTERM');
  expect(await first.exited()).toBe(0);
  const journal = await catalogue.journal('plain');
  host.play('web removed');
  const second = host.start('--deregister-on-exit');
  await catalogue.becomes('web');
  await second.prints(' at 127.0.0.1:', 2);
  expect(second.output).not.toMatch(/\bregistered .*container is gone/s);
  await catalogue.becomes('slow', 'DRAINING');
  expect(await catalogue.journal('plain')).toBe(journal);
  second.kill('SIGTERM');
  expect(await second.exited()).toBe(0);
  expect(await catalogue.instances('plain', 'slow', 'db')).toMatchObject([{ service_name: 'db' }]);
});

const agentCommand = (...flags: string[]) => runAt(cluster.endpoints.join(), ['agent', ...flags]);

test('--dry-run lists each record, or why there is none', async () => {
  using host = await fixture('plain', 'sidecar', 'bound', 'hosted', 'unpublished', 'oneoff');
  const flags = [`--docker=${host.relay.socket}`, '--dry-run', '--host=192.0.2.1'];
  const output = JSON.stringify(await agentCommand(...flags)).replaceAll(/-\w{12} /g, ' ');
  for (const text of [
    `plain at 192.0.2.1:${host.port}, local checks: tcp`,
    `sidecar at 192.0.2.1:${host.port}`,
    `bound at 127.0.0.2:${host.port}`,
    'hosted at 192.0.2.1:8080',
    "unpublished: skipped: rollcall.port: the container's port 8080 is not published",
    'oneoff: skipped: started by docker compose run',
  ])
    expect(output).toContain(text);
  expect(JSON.stringify(await agentCommand(...flags, '--docker-network=shop'))).toMatch(
    /sidecar-\w+ at 203\.0\.113\.\d+:9000/,
  );
});

test('only an address that the engine assigned names its owner', async () => {
  using host = await fixture('plain', 'sidecar', 'hosted');
  const flags = [`--docker=${host.relay.socket}`, '--dry-run', '--host=192.0.2.1', '--json'];
  const owners = async (...more: string[]) =>
    JSON.stringify(await agentCommand(...flags, ...more)).match(
      /(?<=rollcall-address-owner\W+)\w+/g,
    );
  const id = frameOf('plain').id.slice(0, 12);
  expect(await owners()).toBeNull();
  expect(await owners('--docker-network=shop')).toEqual([id, id]);
});

test.each([
  ['--dry-run', '--config-dir: required unless --docker'],
  ['--docker-network=a', '--docker-network: requires --docker'],
  ['--docker=ssh://host', '--docker: is not supported'],
  ['--docker=/nonexistent --node-name=a', 'require --config-dir'],
  ['--docker=/nonexistent --dry-run', 'start the engine, or mount its socket'],
])('agent %s fails', async (flags, message) => {
  expect(JSON.stringify(await agentCommand(...flags.split(' ')))).toContain(message);
});

test.concurrent('warns of a mistyped service label, and ignores other containers', async () => {
  using host = await fixture();
  host.engine.relabel('plain', { 'rollcall.stage': 'build' });
  host.engine.relabel('web', { 'rollcall.servce': 'web' });
  host.engine.relabel('slow', { 'rollcall.service: slow': '' });
  host.engine.relabel('drained', { 'Rollcall.Service': 'drained' });
  const agent = host.start();
  await agent.prints('rollcall.servce: unknown label');
  await agent.prints('write KEY=VALUE');
  await agent.prints('rollcall.service: is missing');
  expect(agent.count('skipped')).toBe(3);
});

test.concurrent('--docker-only skips the containers of other namespaces and services', async () => {
  using host = await fixture('web', 'drained');
  const { catalogue, engine } = host;
  const labels = { 'rollcall.service': 'web', 'rollcall.port': '8080' };
  engine.relabel('plain', { ...labels, 'rollcall.namespace': 'bank' });
  const agent = host.start(`--docker-only=${catalogue.namespace}/w*`);
  await catalogue.becomes('web', 'HEALTHY');
  await until('both warnings', () => agent.count('skipped') === 2);
  expect(agent.output).toContain('bank/web is not allowed on this host');
  expect(await catalogue.instances()).toHaveLength(1);
});
