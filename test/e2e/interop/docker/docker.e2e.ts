// `rollcall agent --docker` on real engines: addresses, health, drains and failures.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect } from 'vitest';
import { runBounded } from '../../../../src/client/index.ts';
import { Catalogue } from '../../../support/docker/catalogue.ts';
import { IMAGE, importImage } from '../../../support/docker/image.ts';
import { EngineRelay } from '../../../support/docker/relay.ts';
import { RECORDING } from '../../../support/docker/replay.ts';
import { run, whyNoProgram } from '../../../support/harness/environments/command.ts';
import { until } from '../../../support/poll.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import type { SpawnedProgram } from '../../../support/spawned-program.ts';
import { whyNoNamespaces } from '../tools/namespaces.ts';
import { addressScenarios } from './address-scenarios.ts';
import { composeDirectory } from './isolation.ts';
import { CHECKED, DRAINED, HOST, PrivateEngine, prepareHost } from './private-engine.ts';
import { record } from './recorder.ts';
import { duringSlowPosts } from './slow-posts.ts';

const missing =
  whyNoNamespaces() ?? ['docker', 'dockerd', 'busybox'].map(whyNoProgram).find(Boolean);
const docker = new PrivateEngine('docker');
const PUBLISHED = ['-p', '8080'];
const SHORT_TTL = '--ttl-ms=3000';
const healthy = (count: number): string[] => Array.from({ length: count }, () => 'HEALTHY');
let cluster: ProcessCluster;
let catalogue: Catalogue;

beforeAll(async () => {
  if (missing) return;
  await prepareHost();
  cluster = await ProcessCluster.start({ nodes: 1 });
  await docker.start();
  await importImage(docker.cli);
  for (const name of ['front', 'back']) await docker.cli('network', 'create', name);
});
beforeEach(({ skip }) => {
  skip(missing !== undefined, missing);
  catalogue = new Catalogue(cluster.endpoints);
  return async () => {
    catalogue[Symbol.dispose]();
    await docker.removeAll();
  };
});
afterAll(async () => {
  if (!missing) await Promise.all([docker.stop(), cluster.stop()]);
});

/** With the long TTL, only an event can cause a change in time. */
const agentOf = ({ socket }: { socket: string }, ...flags: string[]): SpawnedProgram =>
  catalogue.rollcall([
    'agent',
    `--docker=unix://${socket}`,
    `--host=${HOST}`,
    '--ttl-ms=600000',
    ...flags,
  ]);

async function servesAt(service: string, address: string): Promise<void> {
  await catalogue.becomes(service, 'HEALTHY');
  expect(await catalogue.addresses(service)).toEqual([address]);
  expect(await (await fetch(`http://${address}/`)).text()).toBe('ok');
}

const listed = async (): Promise<string[]> =>
  (await catalogue.instances()).map((one) => `${one.instance_id} ${one.status}`).toSorted();

const addressIn = async (id: string, network: string, engine = docker): Promise<string> =>
  `${await engine.inspect(id, `.NetworkSettings.Networks.${network}.IPAddress`)}:8080`;

async function checkAddresses(engine: PrivateEngine, agent: SpawnedProgram): Promise<string> {
  await engine.run('invalid', ...PUBLISHED, '-l', 'rollcall.weight=heavy');
  await engine.run('unpublished');
  await engine.run('outside', '-l', 'rollcall.network=front');
  const web = await engine.run('web', ...PUBLISHED, '-p', '19000:9000', '-l', 'rollcall.port=8080');
  await servesAt('web', await engine.publishedAddress(web));
  await engine.run('bound', '-p', '127.0.0.2:18080:8080', '-l', 'rollcall.check=http:/');
  await servesAt('bound', '127.0.0.2:18080');
  const inside = await engine.run('inside', '--network=front', '-l', 'rollcall.network=front');
  await servesAt('inside', await addressIn(inside, 'front', engine));
  await engine.run('hosted', '--network=host', '-e', 'PORT=8081', '-l', 'rollcall.port=8081');
  await servesAt('hosted', `${HOST}:8081`);
  const sidecar = await engine.run(
    'sidecar',
    `--network=container:${web}`,
    '-e',
    'PORT=9000',
    '-l',
    'rollcall.port=9000',
  );
  await servesAt('sidecar', `${HOST}:19000`);
  expect(await catalogue.instances()).toHaveLength(5);
  for (const warning of ['rollcall.weight:', 'is not published', 'not in the network front'])
    expect(agent.count(warning), agent.output).toBe(1);
  await engine.cli('kill', '-s', 'USR1', sidecar);
  await agent.prints('container exited with code 3');
  await engine.cli('rm', sidecar);
  return '5 addresses served, and 3 containers were skipped';
}

/** Stops one of three containers under load, and starts it again. */
async function stopUnderLoad(engine: PrivateEngine, stops: number, options: readonly string[]) {
  const ids: string[] = [];
  while (ids.length < 3) ids.push(await engine.run('pay', ...PUBLISHED, ...options));
  await catalogue.becomes('pay', ...healthy(3));
  return duringSlowPosts(catalogue, 'pay', async (served) => {
    for (let at = 0; at < stops; at++) {
      const id = ids[at % ids.length] ?? '';
      await engine.cli('stop', id);
      expect(await engine.inspect(id, '.State.ExitCode')).toBe('0');
      await catalogue.becomes('pay', ...healthy(2));
      await engine.cli('start', id);
      await catalogue.becomes('pay', ...healthy(3));
      await served();
    }
  });
}

scenario('the recorder captures each state', async () => {
  const lines = (await record(docker)).map((line) => `${JSON.stringify(line)}\n`);
  if (process.env['RECORD']) writeFileSync(RECORDING, lines.join(''));
  return `${lines.length - 1} states`;
});

scenario('each kind of address serves', () => checkAddresses(docker, agentOf(docker)));

scenario('an engine that accepts only API 1.52', async () => {
  using relay = await new EngineRelay(docker.socket).listen();
  relay.version = '1.52';
  return await checkAddresses(docker, agentOf(relay));
});

scenario('health, pause, SIGHUP, a restart with a new port, and a crash', async () => {
  const agent = agentOf(docker);
  const id = await docker.run('web', '--name=web', ...PUBLISHED, ...CHECKED);
  const first = await docker.publishedAddress(id);
  await servesAt('web', first);
  await docker.cli('kill', '-s', 'HUP', id);
  for (const [command, status] of [
    ['exec web touch /down', 'UNHEALTHY'],
    ['exec web rm /down', 'HEALTHY'],
    ['pause web', 'UNHEALTHY'],
    ['unpause web', 'HEALTHY'],
  ] as const) {
    await docker.cli(...command.split(' '));
    await catalogue.becomes('web', status);
  }
  expect(agent.output).not.toContain('deregistered');
  await docker.cli('restart', id);
  const second = await docker.publishedAddress(id);
  expect(second).not.toBe(first);
  await agent.prints(second);
  await servesAt('web', second);
  await docker.cli('kill', '-s', 'USR1', id);
  await catalogue.becomes('web');
  expect(await catalogue.journal()).toContain('container exited with code 3');
  return `moved from ${first} to ${second}`;
});

scenario('a HEALTHCHECK counts before its first interval, once it passes in time', async () => {
  const agent = agentOf(docker);
  const start = (name: string, command: string, ...more: string[]): Promise<string> =>
    docker.run(name, ...PUBLISHED, `--health-cmd=${command}`, '--health-interval=1h', ...more);
  const hasRun = (id: string, times: number): Promise<void> =>
    until('the HEALTHCHECK to run', async () => {
      return (await docker.cli('exec', id, 'busybox', 'cat', '/runs')).length >= times;
    });
  const slow = await start('slow', 'sleep 1; printf x >>/runs', '--health-timeout=100ms');
  await hasRun(slow, 1);
  const late = await start('late', 'printf x >>/runs; test -e /ready');
  await hasRun(late, 3);
  expect(await catalogue.journal(), agent.output).not.toContain('"HEALTHY"');
  await docker.cli('exec', late, 'touch', '/ready');
  await servesAt('late', await docker.publishedAddress(late));
  expect(await docker.inspect(late, '.State.Health.Status')).toBe('starting');
  await catalogue.becomes('slow', 'STARTING');
  return 'healthy while Docker reports starting';
});

scenario(
  'a published port without a server is not healthy',
  async () => {
    agentOf(docker);
    // On loopback, Docker's own proxy accepts the connections.
    const id = await docker.run('late', '-p', '127.0.0.1:18080:8080', '-e', 'IDLE=1');
    await catalogue.becomes('late', 'STARTING');
    await catalogue.becomes('late', 'UNHEALTHY');
    expect(await catalogue.journal()).not.toContain('"HEALTHY"');
    await docker.cli('exec', id, 'listen');
    await servesAt('late', '127.0.0.1:18080');
    return 'starting, then unhealthy, and healthy once it listened';
  },
  FULL,
);

scenario('ten stops with a drain fail no request', async () => {
  const agent = agentOf(docker, '--json');
  const { sent, failures } = await stopUnderLoad(docker, 10, DRAINED);
  expect(failures, agent.output).toEqual([]);
  return `0 of ${sent} requests failed`;
});

scenario(
  'ten stops without a drain fail requests',
  async () => {
    agentOf(docker);
    const { sent, failures } = await stopUnderLoad(docker, 10, []);
    expect(failures).not.toEqual([]);
    return `${failures.length} of ${sent} requests failed`;
  },
  FULL,
);

scenario('Compose scales from 3 to 1 beside the agent of another project', async () => {
  const labels = { 'rollcall.service': 'pay', 'rollcall.stop-signal': 'SIGTERM' };
  const file = JSON.stringify({
    services: { pay: { image: IMAGE, stop_signal: 'SIGCONT', labels } },
  });
  const compose = (args: string): Promise<string> =>
    run(
      'env',
      [
        `DOCKER_HOST=unix://${docker.socket}`,
        join(composeDirectory(), 'docker-compose'),
        '-f',
        '-',
        ...args.split(' '),
      ],
      file,
    );
  using other = new Catalogue(cluster.endpoints);
  other.rollcall(['agent', `--docker=${docker.socket}`, '--docker-network=two_default']);
  agentOf(docker, '--docker-network=one_default');
  await compose('-p two up -d');
  await compose('-p one run -d pay');
  await compose('-p one up -d --scale pay=3');
  await catalogue.becomes('pay', ...healthy(3));
  await other.becomes('pay', 'HEALTHY');
  const { sent, failures } = await duringSlowPosts(catalogue, 'pay', async () => {
    await compose('-p one up -d --scale pay=1');
  });
  expect(failures).toEqual([]);
  await servesAt('pay', await addressIn('one-pay-1', 'one_default'));
  expect(await other.addresses('pay')).toEqual([await addressIn('two-pay-1', 'two_default')]);
  return `0 of ${sent} requests failed`;
});

scenario('a stop completes while the registry is frozen', async () => {
  agentOf(docker);
  const id = await docker.run('web', ...PUBLISHED, ...DRAINED);
  await catalogue.becomes('web', 'HEALTHY');
  const node = await cluster.waitForLeader();
  node.signal('SIGSTOP');
  const startMs = performance.now();
  await docker.cli('stop', id).finally(() => node.signal('SIGCONT'));
  const elapsedMs = Math.round(performance.now() - startMs);
  expect(await docker.inspect(id, '.State.ExitCode')).toBe('0');
  await catalogue.becomes('web');
  return `stopped after ${elapsedMs} of 10000 ms`;
});

scenario('a container that survives its stop signal returns', async () => {
  agentOf(docker, SHORT_TTL);
  const id = await docker.run('web', ...PUBLISHED, '--stop-signal=SIGHUP', '--stop-timeout=1');
  await catalogue.becomes('web', 'HEALTHY');
  await docker.cli('kill', '-s', 'HUP', id);
  await catalogue.becomes('web');
  await catalogue.becomes('web', 'HEALTHY');
  return 'deregistered, and registered again';
});

scenario('the agent dies, and its successor finishes a stop', async () => {
  const agent = agentOf(docker, SHORT_TTL);
  const start = (): Promise<string> =>
    docker.run('web', ...PUBLISHED, ...DRAINED, '--stop-timeout=60');
  const [kept, removed, stopped] = await Promise.all([start(), start(), start()]);
  await catalogue.becomes('web', ...healthy(3));
  // Otherwise the two running containers would stay in rotation as a last resort.
  await catalogue.rollcall(['protect', 'web', '--off']).exited();
  agent.kill('SIGKILL');
  const stopping = docker.cli('stop', stopped);
  await docker.cli('rm', '-f', removed);
  await catalogue.becomes('web', 'UNHEALTHY', 'UNHEALTHY', 'UNHEALTHY');
  agentOf(docker, SHORT_TTL);
  await stopping;
  expect(await docker.inspect(stopped, '.State.ExitCode')).toBe('0');
  await servesAt('web', await docker.publishedAddress(kept));
  return 'one container kept, one removed, one stopped';
});

scenario('probes decide while the engine is down', async () => {
  const agent = agentOf(docker, '--docker-network=back');
  // Docker counts a HEALTHCHECK that its own shutdown interrupts as one failure.
  await docker.run('kept', '--network=back', ...CHECKED, '--health-retries=3');
  const pid = await docker.inspect(
    await docker.run('dies', '--network=back', ...CHECKED),
    '.State.Pid',
  );
  for (const name of ['kept', 'dies']) await catalogue.becomes(name, 'HEALTHY');
  const before = await catalogue.instances('kept');
  await docker.stop();
  try {
    await agent.prints('is unavailable');
    process.kill(Number(pid), 'SIGKILL');
    await catalogue.becomes('dies', 'UNHEALTHY');
  } finally {
    await docker.start();
  }
  await catalogue.becomes('dies');
  expect((await catalogue.instances('kept'))[0]?.revision, agent.output).toBe(before[0]?.revision);
  return 'the running container was never changed';
});

scenario('the list decides while inspects fail and events are lost', async () => {
  using relay = await new EngineRelay(docker.socket).listen();
  const agent = agentOf(relay, SHORT_TTL);
  const id = await docker.run('web', ...PUBLISHED, ...CHECKED, '--rm');
  await catalogue.becomes('web', 'HEALTHY');
  Object.assign(relay, { failing: new RegExp(id), dropsEvents: true });
  await docker.cli('exec', id, 'touch', '/down');
  await agent.prints('HEALTHCHECK is unhealthy');
  const lists = relay.listCount;
  await until('more lists', () => relay.listCount > lists + 2);
  expect(await catalogue.instances()).toHaveLength(1);
  await docker.cli('kill', '-s', 'USR1', id);
  await catalogue.becomes('web');
  return 'unhealthy, and removed at its exit';
});

addressScenarios(docker, () => catalogue);

scenario(
  '200 containers without events',
  async () => {
    const ttlMs = 30_000;
    using relay = await new EngineRelay(docker.socket).listen();
    relay.dropsEvents = true;
    await agentOf(relay, '--docker-network=back', `--ttl-ms=${ttlMs}`).prints('following');
    const running = async () => (await docker.cli('ps', '-q')).split('\n').toSorted();
    const converges = async (count: number): Promise<number> => {
      const startMs = performance.now();
      const wanted = (await running()).map((id) => `many-${id} HEALTHY`);
      expect(wanted).toHaveLength(count);
      await expect.poll(listed, { timeout: ttlMs, interval: 200 }).toEqual(wanted);
      return Math.round(performance.now() - startMs);
    };
    await runBounded(healthy(200), 4, async () => {
      await docker.run('many', '--network=back');
    });
    const startedMs = await converges(200);
    await docker.cli('rm', '-f', ...(await running()).slice(150));
    return `equal to docker ps after ${startedMs} ms, and ${await converges(150)} ms after 50 removals`;
  },
  FULL,
);

scenario(
  'Podman: addresses, health and drains',
  async ({ onTestFinished }) => {
    const podman = new PrivateEngine('podman');
    await podman.start();
    onTestFinished(() => podman.removeAll().then(() => podman.stop()));
    const [program = '', ...prefix] = podman.podman;
    const native = (...args: readonly string[]): Promise<string> =>
      run(program, [...prefix, ...args]);
    await importImage(native);
    await native('network', 'create', '--disable-dns', 'front');
    const agent = agentOf(podman);
    await checkAddresses(podman, agent);
    const id = await podman.run('checked', ...PUBLISHED, ...CHECKED);
    // Without systemd, nothing schedules the HEALTHCHECK.
    await catalogue.becomes('checked', 'STARTING');
    await native('healthcheck', 'run', id);
    await catalogue.becomes('checked', 'HEALTHY');
    const { sent, failures } = await stopUnderLoad(podman, 3, DRAINED);
    expect(failures).toEqual([]);
    return `0 of ${sent} requests failed`;
  },
  FULL,
);
