// Every planned change of a service, by provider and caller, with and without Rollcall.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { importImage } from '../../../support/docker/image.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { whyNoProgram } from '../../../support/harness/environments/command.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { FULL, isQuick, scenario } from '../../../support/scenario.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { Drivers } from '../../interop/clients/driver.ts';
import { HOST, prepareHost } from '../../interop/docker/private-engine.ts';
import { useResolvConf, whyNoNamespaces } from '../../interop/tools/namespaces.ts';
import { installedCommands } from './isolation.ts';
import { engine, NETWORK, type Provider, PROVIDERS, SUBNET } from './providers.ts';
import { Fleet, type Shape, SHAPES } from './shapes.ts';
import { httpCaller, libraryCaller, type Result, Traffic } from './traffic.ts';

type Results = ReadonlyMap<string, Result>;

const QUICK = new Set([
  'run: one, restarted',
  'SDK: one, restarted',
  'run: active, three restarted from the holder on',
]);
/** How much longer than without Rollcall a gap may be. */
const HELD_EXTRA_MS = 1000;
const DNS_EXTRA_MS = 1500;
const NODE_DRIVER = join(repositoryRoot(), 'build/test/e2e/interop/clients/programs/driver.js');

const noNamespaces = whyNoNamespaces();
const noEngine = ['docker', 'dockerd', 'busybox'].map(whyNoProgram).find(Boolean);
let cluster: ProcessCluster;
let drivers: Drivers;
let agent: SpawnedProgram | undefined;
let services = 0;

const dnsAddress = (id: string): string => `127.0.0.5${id.slice(1)}`;

beforeAll(async () => {
  if (noNamespaces) return;
  cluster = await ProcessCluster.start({
    nodeFlags: [],
    ownFlags: (id) => [`--listen-dns=${dnsAddress(id)}:53`],
  });
  const resolvConf = join(cluster.directory, 'resolv.conf');
  writeFileSync(
    resolvConf,
    cluster.nodes.map(({ id }) => `nameserver ${dnsAddress(id)}\n`).join(''),
  );
  await useResolvConf(resolvConf);
  process.env['ROLLCALL_ENDPOINTS'] = cluster.endpoints.join();
  const node = [process.execPath, NODE_DRIVER];
  drivers = new Drivers(isQuick() ? { node } : installedCommands().drivers, {});
});
afterEach(async () => {
  if (!noNamespaces) await cluster.startStopped();
});
afterAll(async () => {
  if (noNamespaces) return;
  drivers[Symbol.dispose]();
  agent?.[Symbol.dispose]();
  await Promise.all([agent && engine.stop(), cluster.stop()]);
});

async function startEngine(): Promise<SpawnedProgram> {
  await prepareHost();
  await engine.start();
  await importImage(engine.cli);
  await engine.cli('network', 'create', `--subnet=${SUBNET}.0/24`, NETWORK);
  const flags = `--docker=unix://${engine.socket} --docker-network=${NETWORK} --host=${HOST}`;
  return new SpawnedProgram(cliCommand(`agent ${flags}`));
}

async function withRollcall(provider: Provider, shape: Shape): Promise<Results> {
  const service = `pay-${++services}`;
  using fleet = new Fleet(provider, service);
  const [http, tcp] = await freePorts(2);
  using httpProxy = new SpawnedProgram(cliCommand(`proxy --http --listen 127.0.0.1:${http}`));
  using tcpProxy = new SpawnedProgram(
    cliCommand(`proxy --service ${service} --listen 127.0.0.1:${tcp}`),
  );
  await Promise.all([shape.prepare(fleet), httpProxy.prints('ready'), tcpProxy.prints('ready')]);
  await drivers.send('watch', { service });
  const byDns = `http://${service}.default.svc.cluster.local:8080`;
  await using traffic = new Traffic({
    direct: httpCaller('http://direct:8080', false, fleet.lookup),
    'DNS, pooled': httpCaller(byDns, true),
    'DNS, unpooled': httpCaller(byDns, false),
    'proxy --http': httpCaller(`http://${service}:${http}`, true, (_name, _options, callback) =>
      setImmediate(callback, null, [{ address: '127.0.0.1', family: 4 }]),
    ),
    'TCP proxy, pooled': httpCaller(`http://127.0.0.1:${tcp}`, true),
    'TCP proxy, unpooled': httpCaller(`http://127.0.0.1:${tcp}`, false),
    ...Object.fromEntries(drivers.all.map((one) => [one.name, libraryCaller(one, service)])),
  });
  return await traffic.during(() => shape.change(fleet, cluster), true);
}

async function withoutRollcall(provider: Provider, shape: Shape): Promise<Results> {
  using fleet = new Fleet(provider, undefined);
  await shape.prepare(fleet);
  await using traffic = new Traffic({
    'DNS, pooled': httpCaller('http://control:8080', true, fleet.lookup),
    'DNS, unpooled': httpCaller('http://control:8080', false, fleet.lookup),
  });
  return await traffic.during(() => shape.change(fleet, cluster), !shape.fails);
}

const isHeld = (caller: string): boolean => !/^(?:DNS|direct)/.test(caller);

const summaryOf = (results: Results): string =>
  [...results]
    .map(
      ([caller, { requests, failures, gapMs }]) =>
        `${caller}: ${failures.length} of ${requests} failed, gap ${Math.round(gapMs)} ms`,
    )
    .join('\n');

/** The gate does not judge times, so `--quick` runs no control. */
async function runCell(provider: Provider, shape: Shape): Promise<string> {
  const results = await withRollcall(provider, shape);
  for (const [caller, { failures }] of results)
    if (isHeld(caller) || (shape.fails && caller !== 'direct'))
      expect.soft(failures, caller).toEqual([]);
  if (isQuick()) return summaryOf(results);
  if (agent) await engine.removeAll();
  const control = await withoutRollcall(provider, shape);
  // The start of a JVM varies by seconds from run to run, so its own run is the measure.
  const own = provider.readinessPath ? results.get('direct') : control.get('DNS, unpooled');
  const ownMs = defined(own, 'the caller has run').gapMs;
  for (const [caller, { gapMs }] of results)
    if (caller !== 'direct')
      expect
        .soft(gapMs, caller)
        .toBeLessThan(ownMs + (isHeld(caller) ? HELD_EXTRA_MS : DNS_EXTRA_MS));
  return `${summaryOf(results)}\nwithout Rollcall:\n${summaryOf(control)}`;
}

for (const [providerName, provider] of Object.entries(PROVIDERS)) {
  for (const [shapeName, shape] of Object.entries(SHAPES)) {
    // A container or a Spring application becomes a candidate through `run --single`.
    if (shape.isElection && !provider.hasElection) continue;
    const name = `${providerName}: ${shapeName}`;
    const needsEngine = provider.subnet === SUBNET;
    scenario(
      name,
      async ({ skip, onTestFinished }) => {
        const missing = noNamespaces ?? (needsEngine ? noEngine : undefined);
        skip(missing !== undefined, missing);
        if (needsEngine) {
          agent ??= await startEngine();
          onTestFinished(() => engine.removeAll());
        }
        return runCell(provider, shape);
      },
      QUICK.has(name) ? {} : FULL,
    );
  }
}
