// Clients get changes while their node is isolated or frozen (docs/operations/availability.md).
// Needs the suite's namespaces, for the firewall rules and the cluster's host name.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rollcall } from '../../../../src/client/sdk.ts';
import { haproxyConfig } from '../../../../src/programs/cli/xds/haproxy-config.ts';
import { splitAddress } from '../../../../src/shared/net/address/address.ts';
import { clientFor } from '../../../support/client-for.ts';
import { run } from '../../../support/harness/environments/command.ts';
import type { ProcessNode } from '../../../support/process-cluster.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { eventually, TIMEOUT_MS } from '../eventually.ts';
import { Backend } from './backend.ts';
import { Clients } from './clients.ts';
import { CLUSTER_NAME, Cluster } from './cluster.ts';
import type { Installation } from './installation.ts';
import type { XdsClient } from './xds-client.ts';

const SERVICE = 'payment';
const BALANCER_HOST = '127.0.0.9';

/** Resolves with a function that ends the fault. */
type Fault = (node: ProcessNode) => Promise<() => unknown>;

const isolate: Fault = async ({ peerAddress }) => {
  const rule = `INPUT -p tcp --dport ${peerAddress.split(':')[1]} -j DROP`.split(' ');
  await run('iptables', ['-w', '-A', ...rule]);
  return () => run('iptables', ['-w', '-D', ...rule]);
};

const freeze: Fault = (node) => {
  node.signal('SIGSTOP');
  return Promise.resolve(() => node.signal('SIGCONT'));
};

/** Moves the service's only instance to a new backend, through the nodes other than `faulty`. */
async function replace(cluster: Cluster, name: string, faulty?: ProcessNode): Promise<Backend> {
  const backend = await Backend.start(name);
  const endpoints = cluster.endpoints.filter((one) => one !== faulty?.clientAddress);
  using client = clientFor(endpoints, { timeoutMs: TIMEOUT_MS });
  const instance = { service_name: SERVICE, instance_id: 'p', ttl_ms: 3_600_000 };
  await client.register({ instance: { ...instance, ...backend.address }, request_id: name });
  return backend;
}

/** Gives each node the fault in turn. Returns each client's longest delay of a change. */
async function delaysUnder(
  fault: Fault,
  cluster: Cluster,
  clients: readonly XdsClient[],
): Promise<string> {
  const delaysMs = new Map<string, number>();
  const backends: Backend[] = [];
  for (const node of cluster.nodes) {
    const name = `${fault.name}-${node.id}`;
    const heal = await fault(node);
    const startMs = performance.now();
    backends.push(await replace(cluster, name, node));
    const follow = async (client: XdsClient): Promise<void> => {
      await eventually(client.name, () => client.call(SERVICE), name, client.program);
      const delayMs = performance.now() - startMs;
      delaysMs.set(client.name, Math.max(delayMs, delaysMs.get(client.name) ?? 0));
    };
    await Promise.all(clients.map(follow));
    await heal();
    await eventually(node.id, async () => (await node.status()).current, true);
  }
  for (const backend of backends) backend[Symbol.dispose]();
  const delays = [...delaysMs].map(([name, ms]) => `${name} ${(ms / 1000).toFixed(1)} s`);
  return `${fault.name}: ${delays.join(', ')}`;
}

export async function withoutBalancer(installation: Installation): Promise<string> {
  await using cluster = await Cluster.start('builtin');
  using clients = new Clients(cluster, { targets: [SERVICE], withAddressList: true });
  using first = await replace(cluster, 'first');
  await clients.start(installation);
  await clients.reach(SERVICE, first.name);
  const isolated = await delaysUnder(isolate, cluster, clients.all);
  const envoys = clients.envoys.flatMap((envoy) => envoy.clients);
  return `${isolated}; ${await delaysUnder(freeze, cluster, envoys)}`;
}

function startHaproxy(cluster: Cluster): SpawnedProgram {
  const file = join(cluster.directory, 'haproxy.cfg');
  const nodes = cluster.nodes.map((node) => ({
    ...splitAddress(node.clientAddress),
    probePort: splitAddress(cluster.httpAddressOf(node)).port,
  }));
  // The nodes serve HTTP on another loopback address than gRPC.
  const config = haproxyConfig(nodes, `${BALANCER_HOST}:${cluster.port}`);
  writeFileSync(file, `${config.replaceAll(' check ', ' check addr 127.0.0.1 ')}\n`);
  return new SpawnedProgram(['haproxy', '-db', '-f', file]);
}

export async function behindHaproxy(installation: Installation): Promise<string> {
  await using cluster = await Cluster.start('builtin');
  using _ = startHaproxy(cluster);
  const options = {
    targets: [SERVICE],
    flags: ['--endpoints', `${BALANCER_HOST}:${cluster.port}`],
  };
  using clients = new Clients(cluster, options);
  using first = await replace(cluster, 'first');
  await clients.start(installation);
  await clients.reach(SERVICE, first.name);
  const isolated = await delaysUnder(isolate, cluster, clients.all);
  const frozen = await delaysUnder(freeze, cluster, clients.all);

  using last = await replace(cluster, 'last');
  await clients.reach(SERVICE, last.name);
  const [survivor, ...others] = cluster.nodes as [ProcessNode, ...ProcessNode[]];
  await eventually(survivor.id, async () => (await survivor.status()).current, true);
  await Promise.all(others.map((node) => node.kill()));
  await eventually(survivor.id, async () => (await survivor.status()).current, false);
  using late = new Clients(cluster, options);
  await late.start(installation);
  await Promise.all([clients, late].map((group) => group.reach(SERVICE, last.name)));
  return `${isolated}; ${frozen}; clients start without a quorum`;
}

/** The certificates name the host, which the client must verify on each of its addresses. */
export async function sdkWithOneName(): Promise<string> {
  await using cluster = await Cluster.start('builtin', { tls: true });
  const {
    ROLLCALL_TLS_CA: ca,
    ROLLCALL_TLS_CERT: cert,
    ROLLCALL_TLS_KEY: key,
  } = cluster.environment;
  const tls = { ca: String(ca), cert: String(cert), key: String(key) };
  const endpoints = `${CLUSTER_NAME}:${cluster.port}`;
  const clients = Array.from({ length: 6 }, () => rollcall({ endpoints, tls }));
  try {
    const services = clients.map((client) => client.service(SERVICE));
    const watches = () =>
      Promise.all(cluster.nodes.map(async (one) => (await one.status()).watches));
    await eventually(
      'the watches of each node',
      async () => (await watches()).map(Number),
      [2, 2, 2],
    );
    for (const [at, node] of cluster.nodes.entries()) {
      const heal = await (at === 0 ? freeze : isolate)(node);
      const others = cluster.endpoints.filter((one) => one !== node.clientAddress).join();
      const instance = `--service ${SERVICE} --id p${at} --host 127.0.0.1 --port 1 --permanent`;
      await cluster.rollcall(`register ${instance} --endpoints ${others}`);
      const counts = () => services.map(({ instances }) => instances.length);
      await eventually(
        'the lists',
        counts,
        Array.from(services, () => at + 1),
      );
      assert.ok(services.every(({ freshness }) => freshness.live));
      await heal();
      await eventually(node.id, async () => (await node.status()).current, true);
    }
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
  return 'six clients spread evenly, and leave a frozen and an isolated node';
}
