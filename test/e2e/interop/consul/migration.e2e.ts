// npm run suite -- consul-migration: applications move from three Consul servers to three Rollcall
// nodes and back, one by one, under continuous lookups on both systems.
import { deepStrictEqual } from 'node:assert';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { aroundAll, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../src/shared/model/levels/command-levels.ts';
import { assert, defined } from '../../../../src/shared/lib/assert.ts';
import type { MirrorStatus } from '../../../../src/shared/model/mirror/mirror-status.ts';
import { listMirrors } from '../../../../src/integrations/mirror/administration.ts';
import type { Finding } from '../../../../src/integrations/consul/mirror/findings.ts';
import { clientFor } from '../../../support/client-for.ts';
import { installConsul, startConsul } from '../../../support/consul-agent.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { pollUntil } from '../../../support/poll.ts';
import { print } from '../../../support/print.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { FULL, stopAtFirstFailure } from '../../../support/scenario.ts';
import { Application, call, Lookups, lookUp } from './migration-traffic.ts';

/** Longer than a mirror trusts its last proof of freshness, and than the TTL of `mirror rollcall`. */
const OUTAGE_MS = 35_000;
/** The bound on how long a handover may show an instance twice or not at all. */
const HANDOVER_MS = 3000;
const BULK_SERVICES = 1000;

const applications = [1, 2].flatMap((replica) => [
  new Application('web', replica, 'http'),
  new Application('Order_Api', replica, 'ttl'),
  new Application('cart', replica, 'ttl'),
  new Application('search', replica, 'http'),
]);
/** These register with the new registry before they leave the old one. The others restart. */
const overlapping = applications.filter(({ id }) => id.endsWith('-2'));

const ports = await freePorts(3);
const rollcallUrls = ports.map((port) => `http://127.0.0.1:${port}`);
const rollcallUrl = defined(rollcallUrls[0], 'there are three nodes');
let consul: Awaited<ReturnType<typeof startConsul>>;
let cluster: ProcessCluster;
let client: ReturnType<typeof clientFor>;
/** The mirror uses the first server, and the applications use the last one as their agent. */
let agentUrl: string;
const mirrorCommand = (flags: string) =>
  cliCommand(
    `mirror consul ${consul.agents[0]?.address} ${flags} --endpoints`,
    cluster.endpoints.join(','),
  );
const mirrors: SpawnedProgram[] = [];
let onConsul: Lookups;
const onRollcall = new Lookups(rollcallUrls, applications);

const explain = (): string => mirrors.map(({ output }) => output).join('---\n');

function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  return pollUntil(holds, { what, timeoutMs: 90_000, everyMs: 20, explain });
}

async function timed(work: () => Promise<void>): Promise<string> {
  const startedMs = performance.now();
  await work();
  return `${Math.round(performance.now() - startedMs)} ms`;
}

async function runMirrorCommand<T>(flags: string): Promise<T> {
  const [file = '', ...args] = mirrorCommand(`${flags} --json`);
  return JSON.parse((await promisify(execFile)(file, args)).stdout) as T;
}

async function startMirror(role: 'synced' | 'standby'): Promise<SpawnedProgram> {
  const mirror = new SpawnedProgram(mirrorCommand('--both-ways'));
  mirrors.push(mirror);
  await mirror.prints(`${role}: `);
  return mirror;
}

const mirrorStatus = async (): Promise<MirrorStatus | undefined> => (await listMirrors(client))[0];

const copies = async () =>
  (
    await client.listInstances({
      selector: { metadata: { 'rollcall.mirror': 'consul' } },
      page_size: 1000,
    })
  ).instances;

/** The nodes on which a system lists the application, separated by spaces. */
async function nodesOf(url: string, { service, id }: Application, query?: string): Promise<string> {
  const entries = (await lookUp(url, service, query)).filter(({ Service }) => Service.ID === id);
  return entries.map(({ Node }) => Node.Node).join(' ');
}

/** Waits until the application is passing, and listed once, on both systems. */
function untilSettled(application: Application, home: 'consul' | 'rollcall'): Promise<void> {
  const [inConsul, inRollcall] =
    home === 'consul' ? ['consul-3', 'consul-3'] : ['rollcall-ip-127-0-0-1', 'ip-127-0-0-1'];
  return until(`${application.id} to settle in ${home}`, async () => {
    for (const query of ['?passing', '']) {
      if ((await nodesOf(agentUrl, application, query)) !== inConsul) return false;
      if ((await nodesOf(rollcallUrl, application, query)) !== inRollcall) return false;
    }
    return true;
  });
}

const revision = async () => (await client.listInstances({})).revision;

async function dryRun(): Promise<void> {
  const register = (body: object) => call(agentUrl, 'agent/service/register', body);
  await register({ Name: 'legacy', Check: { Args: ['true'], Interval: '1h' } });
  await register({ Name: 'a.b', Check: { AliasService: 'legacy' } });
  await register({ Name: 'a_b', Port: 1 });
  await register({
    Name: 'proxy',
    Kind: 'connect-proxy',
    Port: 2,
    Proxy: { DestinationServiceName: 'a_b' },
  });
  await call(agentUrl, 'agent/check/register', { Name: 'disk', TTL: '1h', Status: 'passing' });
  await call(agentUrl, 'kv/config/web', 'value');
  await until('the catalog', async () => (await lookUp(agentUrl, 'proxy')).length === 1);
  const before = await revision();
  type Report = { changes: readonly object[]; findings: readonly Finding[] };
  const { changes, findings } = await runMirrorCommand<Report>('--both-ways --dry-run');
  deepStrictEqual(
    findings.map(({ kind, subject }) => `${kind}: ${subject}`),
    [
      // The three agents share one address.
      'node: consul-1',
      'node: consul-2',
      'node: consul-3',
      'kv: config/web',
      'mesh: proxy on consul-3',
      'name-collision: a.b, a_b',
      'no-checks: a_b on consul-3',
      'node-check: disk on consul-3',
      'unsupported-check: service:a.b on consul-3',
      'unsupported-check: service:legacy on consul-3',
    ],
  );
  deepStrictEqual([changes.length, await revision()], [applications.length + 2, before]);
  print(`dry run: ${changes.length} changes, ${findings.length} findings, nothing written`);
  for (const id of ['a.b', 'legacy', 'a_b', 'proxy'])
    await call(agentUrl, `agent/service/deregister/${id}`, {});
  await call(agentUrl, 'agent/check/deregister/disk', {});
}

async function move(moving: readonly Application[], home: 'consul' | 'rollcall'): Promise<void> {
  for (const [at, application] of moving.entries()) {
    const member = rollcallUrls[at % rollcallUrls.length] ?? '';
    const [from, to] = home === 'consul' ? [member, agentUrl] : [agentUrl, member];
    if (overlapping.includes(application)) {
      await application.register(to);
      const isInConsul = home === 'consul' ? /^consul-3$/ : /rollcall-/;
      await until(`the new entry of ${application.id}`, async () =>
        isInConsul.test(await nodesOf(agentUrl, application)),
      );
      await application.deregister(from);
    } else {
      await application.deregister(from);
      await application.register(to);
    }
    await untilSettled(application, home);
  }
}

function reportHandovers(direction: string, maxAbsentMs: number): void {
  for (const [system, lookups] of Object.entries({ Consul: onConsul, Rollcall: onRollcall })) {
    const [absentMs, twiceMs] = [
      lookups.absent.take(overlapping),
      lookups.duplicated.take(applications),
    ];
    const spans = `absent for at most ${absentMs} ms without a restart, listed twice for at most ${twiceMs} ms`;
    print(`${direction}, in ${system}: ${spans}`);
    assert(absentMs <= maxAbsentMs && twiceMs <= HANDOVER_MS, 'a handover took too long');
  }
}

/** Two of the three servers stop, including the one that the mirror uses. */
async function stopConsul(): Promise<void> {
  const before = await copies();
  const stopped = consul.agents.slice(0, 2);
  await onConsul.stop();
  await Promise.all(stopped.map((agent) => agent.stop()));
  await until('a long outage', async () => {
    const status = await mirrorStatus();
    return status?.state === 'disconnected' && status.lagMs > OUTAGE_MS;
  });
  deepStrictEqual(await copies(), before);
  for (const agent of stopped) agent.restart();
  await Promise.all(consul.agents.map((agent) => agent.ready()));
  const recovery = await timed(() =>
    until('the sync', async () => (await mirrorStatus())?.state === 'synced'),
  );
  onConsul.start();
  print(
    `Consul stopped for ${OUTAGE_MS} ms: ${before.length} copies unchanged, synced ${recovery} after its return`,
  );
}

async function startMirrors(): Promise<void> {
  await startMirror('synced');
  await startMirror('standby');
  for (const application of applications) await untilSettled(application, 'consul');
  onConsul.start();
  onRollcall.start();
}

async function moveRest(): Promise<void> {
  await move(applications.slice(3), 'rollcall');
  deepStrictEqual(await copies(), []);
  reportHandovers('to Rollcall', 0);
}

async function killMirrorAndMoveBack(): Promise<void> {
  const active = defined(mirrors[0], 'a mirror runs');
  const standby = defined(mirrors[1], 'a second mirror runs');
  // Either process may be the active one after the outage.
  const isFirst = (await mirrorStatus())?.process.includes(`/${active.pid}/`);
  const [victim, survivor] = isFirst ? [active, standby] : [standby, active];
  const synced = survivor.count('synced: ');
  victim.kill('SIGKILL');
  print(
    `the standby took over ${await timed(() => survivor.prints('synced: ', synced + 1))} after a kill`,
  );
  await move(applications, 'consul');
  reportHandovers('back to Consul', HANDOVER_MS);
  await Promise.all([onConsul.stop(), onRollcall.stop()]);
  const failures = [...onConsul.failures, ...onRollcall.failures];
  print(
    `${onConsul.count} lookups in Consul, ${onRollcall.count} in Rollcall, ${failures.length} failed`,
  );
  deepStrictEqual(failures.slice(0, 5), []);
  // Leaves records on both sides.
  await move(applications.slice(0, 1), 'rollcall');
  survivor.kill('SIGTERM');
  deepStrictEqual(await survivor.exited(), 0);
}

let bulkCopies = 0;

const bulkEntry = (n: number, Status: string) => ({
  Node: 'bulk',
  Address: '127.0.0.1',
  Service: { Service: `bulk-${n}`, Port: 9 },
  Check: { CheckID: `bulk-${n}`, Name: 'bulk', ServiceID: `bulk-${n}`, Status },
});

async function mirrorManyServices(): Promise<void> {
  for (let from = 0; from < BULK_SERVICES; from += 50) {
    await Promise.all(
      Array.from({ length: 50 }, (_, n) =>
        call(agentUrl, 'catalog/register', bulkEntry(from + n, 'passing')),
      ),
    );
  }
  const sync = await timed(async () => {
    await startMirror('synced');
  });
  const change = await timed(async () => {
    await call(agentUrl, 'catalog/register', bulkEntry(500, 'critical'));
    await until('the status', async () => (await lookUp(rollcallUrl, 'bulk-500')).length === 0);
  });
  print(
    `${BULK_SERVICES} services: started and synced in ${sync}, a status change copied in ${change}`,
  );
  const mirror = defined(mirrors.at(-1), 'a mirror has started');
  await call(agentUrl, 'catalog/deregister', { Node: 'bulk' });
  await mirror.prints(`keeping ${BULK_SERVICES} of`);
  mirror.kill('SIGTERM');
  await mirror.exited();
  bulkCopies = BULK_SERVICES;
}

async function remove(): Promise<void> {
  const removed = await runMirrorCommand<object>('--remove');
  const expected = { copies: bulkCopies + applications.length - 1, nodes: 1, dry_run: false };
  deepStrictEqual(removed, expected);
  const nodes = await call<readonly { Node: string }[]>(agentUrl, 'catalog/nodes?consistent');
  deepStrictEqual(
    nodes.map(({ Node }) => Node),
    ['consul-1', 'consul-2', 'consul-3'],
  );
  const { instances } = await client.listInstances({});
  deepStrictEqual(
    instances.map(({ instance_id: id }) => id),
    [...nodes.map(({ Node }) => `rollcall-consul-node:${Node}`), 'web-1:127.0.0.1'],
  );
  print(
    `--remove deleted ${expected.copies} copies and 1 node, and left only the applications and nodes`,
  );
}

aroundAll(async (runSteps) => {
  const config = { enable_script_checks: true };
  await using servers = await startConsul({ binary: installConsul(), servers: 3, config });
  await using nodes = await ProcessCluster.start({
    nodeFlags: [],
    ownFlags: (id) => ['--listen-consul', `127.0.0.1:${ports[Number(id.slice(1)) - 1]}`],
  });
  using connection = clientFor(nodes.endpoints);
  [consul, cluster, client] = [servers, nodes, connection];
  agentUrl = defined(consul.agents[2], 'there are three servers').url;
  onConsul = new Lookups([agentUrl], applications);
  try {
    await until('the newest command level', async () => {
      const statuses = await Promise.all(cluster.nodes.map((node) => node.status()));
      return statuses.every((status) => status.command_level === NEWEST_LEVEL);
    });
    for (const application of applications) await application.register(agentUrl);
    await runSteps();
  } finally {
    await Promise.all([onConsul.stop(), onRollcall.stop()]);
    for (const mirror of mirrors) mirror[Symbol.dispose]();
    for (const application of applications) application.close();
  }
});

stopAtFirstFailure();
test('a dry run reports findings and writes nothing', dryRun);
test('two mirrors copy the applications to Rollcall', startMirrors);
test('three applications move to Rollcall', () => move(applications.slice(0, 3), 'rollcall'));
test('the copies outlast an outage of Consul', FULL, stopConsul);
test('the other applications move to Rollcall', moveRest);
test('the standby replaces a killed mirror, and all move back', killMirrorAndMoveBack);
test('a mirror copies many services', FULL, mirrorManyServices);
test('--remove leaves only the applications and nodes', remove);
