// npm run demo: service discovery on real processes, with three nodes, three HTTP services
// registered by the CLI, and a client that watches and calls them. The leader, a service and a
// registration are then removed, and a node restarts. Exits 0 only if no acknowledged write was
// lost, the watch matched the revision order, and no call went to a removed instance.
import { defined } from '../../../../src/shared/lib/assert.ts';
import { checkHistory } from '../../../support/checkers/check-history.ts';
import type { FinalList, WatchMessageRecord } from '../../../support/checkers/history.ts';
import { quantile } from '../../../support/deployment/calls.ts';
import { cliCommand, Deployment, serviceCommand } from '../../../support/deployment/deployment.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { registryClient, unary } from '../../../support/grpc-client.ts';
import { recordMessage } from '../../../support/grpc-records.ts';
import { FailoverWatch } from '../../../support/harness/clients/failover-watch.ts';
import { finalList } from '../../../support/harness/final-list.ts';
import { monotonicMs } from '../../../support/monotonic-clock.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../../../support/process-cluster.ts';
import type { SpawnedProgram } from '../../../support/spawned-program.ts';
import { print } from '../../../support/print.ts';

const TTL_MS = 3000;

/** A server and its `rollcall register --keep` sidecar. */
interface Service {
  readonly id: string;
  readonly server: SpawnedProgram;
  readonly sidecar: SpawnedProgram;
}

const startMs = monotonicMs();
await using cluster = await ProcessCluster.start();
const { endpoints } = cluster;
await using deployment = new Deployment({ endpoints });
const { calls, watched } = deployment;
/** The ids that are registered and not deregistered. */
const expected = new Set<string>();

function log(line: string): void {
  print(`${((monotonicMs() - startMs) / 1000).toFixed(3).padStart(8)} s  ${line}`);
}

const elapsed = (fromMs: number, toMs: number): string => `${(toMs - fromMs).toFixed(1)} ms`;

/** When the client received the instance's latest change of this kind; undefined if it has not. */
function receivedAt(kind: 'put' | 'remove', id: string): number | undefined {
  return watched.findLast(({ changes }) =>
    changes.some((change) => change.kind === kind && change.instanceId === id),
  )?.atMs;
}

async function untilReceived(
  kind: 'put' | 'remove',
  id: string,
  timeoutMs = 5000,
): Promise<number> {
  await pollUntil(() => receivedAt(kind, id) !== undefined, {
    what: `the watcher to receive ${kind} ${id}`,
    timeoutMs,
    everyMs: 1,
    explain: () => cluster.logTails(5),
  });
  return defined(receivedAt(kind, id), 'the change was received');
}

async function startService(id: string): Promise<Service> {
  const [port = 0] = await freePorts(1);
  const server = deployment.spawn(serviceCommand({ id, ports: [port] }));
  await server.prints('listening');
  const flags = `--service payment --id ${id} --host 127.0.0.1 --port ${port} --ttl-ms ${TTL_MS}`;
  const lines: string[] = [];
  const sidecar = deployment.spawn(cliCommand(`register --keep ${flags}`), (line) =>
    lines.push(line),
  );
  await sidecar.until(`${id} to be registered`, () => lines.length > 0);
  expected.add(id);
  await untilReceived('put', id);
  log(`${id} listens on port ${port}, is registered, and has reached the watcher`);
  return { id, server, sidecar };
}

async function registerProbe(client: ReturnType<typeof registryClient>, id: string): Promise<void> {
  const address = { host: '127.0.0.1', port: 1 };
  const instance = { service_name: 'probe', instance_id: id, ...address, ttl_ms: 3_600_000 };
  await unary((options, callback) => client.register({ instance }, options, callback), 10_000);
  expected.add(id);
}

/** Measures the time from the start of a registration until the client receives it. */
async function timeRegistrations(): Promise<void> {
  const client = registryClient(defined(endpoints[0], 'an endpoint'));
  const delays: number[] = [];
  for (let n = 0; n < 20; n++) {
    const sentMs = monotonicMs();
    await registerProbe(client, `timed-${n}`);
    delays.push((await untilReceived('put', `timed-${n}`)) - sentMs);
  }
  client.close();
  const [min, median, max] = [0, 0.5, 1].map((fraction) => quantile(delays, fraction));
  log(`20 registrations, from request to watcher: median ${median} (${min} to ${max})`);
}

/** Starts a registration on one of the nodes every 5 ms. Returns when the first is acknowledged. */
async function firstWriteOn(nodes: readonly ProcessNode[]): Promise<number> {
  const clients = nodes.map(({ clientAddress }) => registryClient(clientAddress));
  const acknowledgedMs: number[] = [];
  let attempt = 0;
  const tryWrite = (): boolean => {
    const client = defined(clients[attempt % clients.length], 'a survivor');
    registerProbe(client, `probe-${attempt++}`).then(
      () => acknowledgedMs.push(monotonicMs()),
      () => undefined,
    );
    return acknowledgedMs.length > 0;
  };
  await pollUntil(tryWrite, { what: 'a write after the kill', timeoutMs: 15_000, everyMs: 5 });
  return defined(acknowledgedMs[0], 'a write was acknowledged');
}

async function killLeader(): Promise<ProcessNode> {
  const leader = await cluster.waitForLeader();
  log(`kill -9 of the leader, ${leader.id} (pid ${leader.pid})`);
  const killedMs = monotonicMs();
  const gone = leader.kill('SIGKILL');
  const acknowledgedMs = await firstWriteOn(cluster.nodes.filter((node) => node !== leader));
  await gone;
  const next = await cluster.waitForLeader();
  log(`${next.id} leads; kill to first acknowledged write: ${elapsed(killedMs, acknowledgedMs)}`);
  return leader;
}

async function killService({ id, server, sidecar }: Service): Promise<void> {
  log(`kill -9 of ${id} and its sidecar, without deregistration`);
  const killedMs = monotonicMs();
  server.kill('SIGKILL');
  sidecar.kill('SIGKILL');
  expected.delete(id);
  const delay = elapsed(killedMs, await untilReceived('remove', id, TTL_MS * 1.01 + 5000));
  log(`${id} expired; kill to removal at the watcher: ${delay} (TTL ${TTL_MS} ms)`);
}

async function deregister({ id, sidecar }: Service): Promise<void> {
  expected.delete(id);
  sidecar.kill('SIGTERM');
  const removedMs = await untilReceived('remove', id);
  log(`${id} deregistered by its sidecar on SIGTERM; the watcher received the removal`);
  await pollUntil(() => monotonicMs() - removedMs > 500, { what: 'later calls', timeoutMs: 5000 });
}

/** Finds calls to an instance that began after its removal was received and before any new put. */
function strayCalls(): readonly string[] {
  return calls.flatMap(({ instance, startMs: calledMs }) => {
    const removedMs = receivedAt('remove', instance) ?? Number.POSITIVE_INFINITY;
    const putMs = receivedAt('put', instance) ?? 0;
    if (calledMs <= removedMs || (putMs > removedMs && calledMs > putMs)) return [];
    return `${instance} called ${elapsed(removedMs, calledMs)} after its removal`;
  });
}

async function findViolations(second: readonly WatchMessageRecord[]): Promise<readonly string[]> {
  const finals: FinalList[] = [];
  for (const node of cluster.nodes) finals.push(await finalList(node.id, node.clientAddress));
  const last = Math.max(...finals.map(({ revision }) => revision));
  const reached = (): boolean =>
    [second, watched].every((messages) => (messages.at(-1)?.revision ?? -1) >= last);
  await pollUntil(reached, { what: `both watchers to reach revision ${last}`, timeoutMs: 10_000 });
  await deployment.finish();
  const watches = [
    { watcher: 'the calling client', messages: watched },
    { watcher: 'a second watcher', messages: second },
  ];
  const { violations } = checkHistory({ writes: [], watches, finals });
  const missing = [...expected].filter((id) => finals.some(({ instances }) => !instances.has(id)));
  return [
    ...violations.map(({ guarantee, evidence }) => `${guarantee}: ${evidence}`),
    ...missing.map((id) => `G1: ${id} was acknowledged and is missing`),
    ...strayCalls(),
    ...(calls.length === 0 ? ['inconclusive: no call was made'] : []),
  ];
}

async function runDemo(second: readonly WatchMessageRecord[]): Promise<void> {
  await pollUntil(() => watched.length > 0, { what: 'the first state', timeoutMs: 60_000 });
  await startService('payment-1');
  const killed = await startService('payment-2');
  const deregistered = await startService('payment-3');
  await timeRegistrations();
  const node = await killLeader();
  await killService(killed);
  await deregister(deregistered);
  await startService('payment-4');
  node.start();
  const hash = await cluster.waitForEqualHashes();
  log(`${node.id} is back with the same state hash as the others, ${hash}`);
  const list = deployment.spawn(cliCommand('instances payment'));
  if ((await list.exited()) !== 0) throw new Error(list.output);
  print(`\n${list.output}`);
  const violations = await findViolations(second);
  const { failures } = deployment;
  const onKilled = failures.filter(({ instance }) => instance === killed.id).length;
  log(
    `${watched.length} watch messages; ${calls.length} calls, ${failures.length} failed, ${onKilled} of them on ${killed.id} before its TTL expired`,
  );
  for (const violation of violations) print(`FAILED ${violation}`);
  print(violations.length === 0 ? 'demo: passed' : 'demo: failed');
  process.exitCode = violations.length === 0 ? 0 : 1;
}

const firstLeader = await cluster.waitForLeader();
log(`three nodes run and accept writes; ${firstLeader.id} leads`);
// The client watches the leader, so that its watch has to resume after the kill.
const first = cluster.nodes.indexOf(firstLeader);
deployment.addCaller({
  route: 'watch',
  endpoints: [...endpoints.slice(first), ...endpoints.slice(0, first)],
  callsPerSecond: 100,
  timeoutMs: 1000,
});
const secondWatched: WatchMessageRecord[] = [];
const secondWatch = new FailoverWatch({
  endpoints,
  first: first + 1,
  onMessage: (message) => secondWatched.push(recordMessage(message, monotonicMs())),
});
await runDemo(secondWatched).finally(() => secondWatch.close());
