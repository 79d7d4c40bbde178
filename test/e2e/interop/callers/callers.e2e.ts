// `rollcall callers` and the blockers of a drain, with real clients on three nodes.
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { Resolver } from 'node:dns/promises';
import { readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import type { ListCallersResponse__Output as Callers } from '../../../../src/shared/schema/gen/rollcall/v1/ListCallersResponse.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { print } from '../../../support/print.ts';
import { ProcessCluster, ProcessNode } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { bodyOf, SpawnedProgram } from '../../../support/spawned-program.ts';
import { Driver } from '../clients/driver.ts';
import { install } from '../clients/installation.ts';
import { installConsulTemplate } from '../consul/clients/consul-template.ts';
import { eventually } from '../eventually.ts';
import { Prometheus } from '../prometheus/server.ts';
import { envoy } from '../xds/installation.ts';

const NODE_DRIVER = [
  process.execPath,
  join(repositoryRoot(), 'build/test/e2e/interop/clients/programs/driver.js'),
];
const LISTENERS = ['http', 'dns', 'consul'] as const;

function keep<T extends Disposable>(resource: T): T {
  onTestFinished(() => resource[Symbol.dispose]());
  return resource;
}

/** Reuses its connections. */
const send = (port: number, path: string): Promise<void> =>
  new Promise((resolve, reject) => {
    get({ host: '127.0.0.1', port, path }, (response) =>
      response.resume().once('end', resolve),
    ).once('error', reject);
  });

/** A cluster with the instance pay-1. Nodes are numbered from 0. */
async function start() {
  const ports = await freePorts(9);
  const port = (at: number, api: (typeof LISTENERS)[number]): number =>
    ports[3 * at + LISTENERS.indexOf(api)] ?? 0;
  const ownFlags = (id: string): string[] =>
    LISTENERS.map((api) => `--listen-${api}=127.0.0.1:${port(Number(id[1]) - 1, api)}`);
  const cluster = await ProcessCluster.start({ nodeFlags: [], ownFlags });
  onTestFinished(() => cluster.stop('SIGKILL'));
  const node = (at: number): ProcessNode => defined(cluster.nodes[at % 3], 'there are three nodes');
  const env = (at: number): NodeJS.ProcessEnv => ({ ROLLCALL_ENDPOINTS: node(at).clientAddress });
  async function rollcall(at: number, line: string) {
    const lines: string[] = [];
    using program = new SpawnedProgram(cliCommand(line), {
      env: env(at),
      onLine: (one) => lines.push(one),
    });
    return { status: await program.exited(), out: lines.join('\n'), err: program.output };
  }
  async function watcher(at: number, name: string, command: readonly string[] = NODE_DRIVER) {
    const driver = keep(
      new Driver(name, command, { ...env(at), ...(name && { ROLLCALL_CLIENT_NAME: name }) }),
    );
    await driver.send('watch', { service: 'pay' });
    await driver.lists(['pay-1']);
    return driver;
  }
  /** The drain of a last instance would soon stop waiting for a frozen watcher. */
  const addPeer = (service: string) =>
    rollcall(0, `register --service ${service} --host 127.0.0.1 --port 2 --ttl 1h`);
  async function rows(at: number): Promise<readonly string[]> {
    const { callers } = JSON.parse(
      await bodyOf(port(at, 'http'), '/v1/callers?service_name=pay'),
    ) as Callers;
    return callers
      .map((one) =>
        `${one.api} ${one.declared_name.split('@')[0]} ${one.software.split('/')[0]}`.trim(),
      )
      .toSorted();
  }
  await rollcall(0, 'register --service pay --id pay-1 --host 127.0.0.9 --port 1 --ttl 1h');
  return { addPeer, cluster, node, port, env, rollcall, watcher, rows };
}

test('every node lists the same real clients, and a stopped node is named', async () => {
  const { addPeer, cluster, node, port, env, rollcall, watcher, rows } = await start();
  const cwd = cluster.directory;
  const spawn = (command: readonly string[]) =>
    keep(new SpawnedProgram(command, { cwd, env: env(0) }));
  const expected = ['consul', 'dns', 'list', 'watch job node', 'xds edge envoy'];
  // At its start, the proxy lists the service, to warn if that does not exist.
  expected.push('list proxy cli', 'watch proxy cli');
  const providers: Driver[] = [];
  for (const [at, [name, command]] of Object.entries((await install(cwd)).drivers).entries()) {
    await watcher(at, `${name}; ü`, command);
    const provider = await watcher(at + 1, '', command);
    await provider.send('register', { service: name, id: name });
    providers.push(provider);
    const software = name.replace('asyncio', 'python');
    expected.push(`watch ${name}; ü ${software}`, `watch ${name} ${software}`);
  }
  const [envoyPort, proxyPort, prometheusPort = 0] = await freePorts(3);
  await watcher(0, '', cliCommand('run --service job --port 1 --', ...NODE_DRIVER));
  spawn(cliCommand(`proxy --service pay --listen 127.0.0.1:${proxyPort}`));
  const bootstrap = await rollcall(
    1,
    `xds bootstrap --envoy --node-id edge --route ${envoyPort}=pay`,
  );
  const edge = spawn([...(await envoy()), '--disable-hot-restart', '--config-yaml', bootstrap.out]);
  writeFileSync(join(cwd, 'in'), '{{ service "pay" }}');
  spawn([
    await installConsulTemplate(),
    `-consul-addr=127.0.0.1:${port(2, 'consul')}`,
    '-template=in:out',
  ]);
  const url = `http://127.0.0.1:${port(0, 'http')}/v1/prometheus/sd?service=pay`;
  writeFileSync(
    join(cwd, 'prometheus.yml'),
    `scrape_configs: [{job_name: a, http_sd_configs: [{url: "${url}"}]}]`,
  );
  const prometheus = await Prometheus.start(cwd, prometheusPort);
  onTestFinished(() => prometheus[Symbol.asyncDispose]());
  spawn(['dig', '@127.0.0.1', `-p${port(1, 'dns')}`, 'pay.default.svc.cluster.local']);
  for (const at of [0, 1, 2]) await eventually('the callers', () => rows(at), expected.toSorted());
  print((await rollcall(2, 'callers pay')).out);

  edge.kill('SIGSTOP');
  const frozen = await watcher(0, 'frozen');
  await addPeer('pay');
  for (const service of ['java', 'node', 'go', 'python', 'asyncio']) {
    await addPeer(service);
    await frozen.send('ready', { service });
  }
  frozen.program.kill('SIGSTOP');
  await Promise.all(
    providers.map(async (one) => {
      expect(await one.send('deregister')).toBe(false);
      await one.program.prints('"frozen');
    }),
  );
  expect((await rollcall(0, 'maintenance on pay-1 --drain 8s --force')).out).toContain(
    'xDS client "edge" at',
  );

  await node(2).kill('SIGTERM');
  const partial = await rollcall(0, 'callers pay');
  expect(partial).toMatchObject({ status: 1, out: expect.stringContaining('frozen') });
  expect(partial.err).toContain('the result is partial: n3 did not respond');
});

test('a drain names the one of 50 processes that is frozen', async () => {
  const { addPeer, rollcall, watcher } = await start();
  const drivers: Driver[] = [];
  for (let at = 0; at < 50; at++) drivers.push(await watcher(at, `shop-${at}`));
  await addPeer('pay');
  drivers[31]?.program.kill('SIGSTOP');
  expect((await rollcall(0, 'deregister pay-1 --drain 8s')).out).toMatch(
    /1 watcher may still be using it \(watcher "shop-31" at 127.0.0.1:\d+ is \d+ s behind\)$/,
  );
});

test('dot renders declared names as text', async () => {
  const { rollcall, watcher } = await start();
  for (const name of ['a"]; x -> y; <b>\\N&lt;\\', 'b\n\u{1b}[2J\u{ffff}']) await watcher(0, name);
  const input = (await rollcall(1, 'callers -A -o dot')).out;
  const svg = execFileSync('dot', ['-Tsvg'], { input, encoding: 'utf8' });
  expect(svg.match(/class="edge"/g)).toHaveLength(2);
  expect(svg).toContain('>a&quot;]; x &#45;&gt; y; &lt;b&gt;\\N&amp;lt;\\<');
});

test('a million random names leave memory flat, and keep the real rows', async () => {
  const { node, port, rollcall, rows } = await start();
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${port(0, 'dns')}`]);
  const lookUp = (name: string) =>
    Promise.all([
      send(port(0, 'http'), `/v1/services/${name}/instances?consistency=stale`),
      send(port(0, 'consul'), `/v1/health/service/${name}?stale`),
      ...['default.svc.cluster.local', 'service.consul'].map((zone) =>
        resolver.resolve4(`${name}.${zone}`).catch(() => []),
      ),
    ]);
  await lookUp('pay');
  const residentMb: number[] = [];
  for (let round = 0; round < 5; round++) {
    for (let batch = 0; batch < 2000; batch++)
      await Promise.all(Array.from({ length: 25 }, () => lookUp(randomUUID())));
    const status = readFileSync(`/proc/${node(0).pid}/status`, 'utf8');
    residentMb.push(Math.round(Number(/VmRSS:\s*(\d+)/.exec(status)?.[1]) / 1024));
  }
  print(`resident MB after each 200,000 lookups: ${residentMb.join(', ')}`);
  // Keeping every lookup would add about 100 MB in each round.
  expect(Math.min(...residentMb.slice(3)) - Math.max(...residentMb.slice(0, 2))).toBeLessThan(50);
  expect(await rows(1)).toEqual(['consul', 'consul-dns', 'dns', 'list']);
  const result = JSON.parse((await rollcall(1, 'callers --json')).out) as Callers;
  expect([result.callers.length, result.evicted]).toEqual([5004, true]);
});
