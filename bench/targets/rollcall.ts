// Rollcall as the system under test: three server processes on loopback with default settings.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import protobuf from 'protobufjs';
import { defined } from '../../src/shared/lib/assert.ts';
import { Certificates } from '../../test/support/certificates.ts';
import { listenerAddress } from '../../test/support/listener-address.ts';
import { pollUntil } from '../../test/support/poll.ts';
import {
  allocateAddresses,
  ProcessCluster,
  ProcessNode,
  serverCommand,
} from '../../test/support/process-cluster.ts';
import { repositoryRoot } from '../../test/support/repository-root.ts';
import { type GrpcConnection, openConnection } from '../load/grpc-connection.ts';
import { countField, textsAt, varintAt } from '../load/message-fields.ts';
import { enableAccessControl } from './grants.ts';
import {
  batchesOf,
  batchSize,
  instanceValue,
  leaseTtlMs,
  dnsService,
  registerBatchRequest as batchRequest,
  registerRequest,
  ttlMs,
} from './payload.ts';
import type { HeartbeatStream, JoiningNode, Replica, Security, Target } from './target.ts';

const root = new protobuf.Root();
root.resolvePath = (_origin, target) => join(repositoryRoot(), 'proto', target);
root.loadSync(['rollcall/v1/registry.proto'], { keepCase: true });
const message = (name: string): protobuf.Type => root.lookupType(`rollcall.v1.${name}`);
const listRequest = message('ListInstancesRequest');
const listServicesRequest = message('ListServicesRequest');
const listServicesResponse = message('ListServicesResponse');
const watchRequest = message('WatchRequest');
const watchResponse = message('WatchResponse');
const registerBatchRequest = message('RegisterBatchRequest');
const heartbeatRequest = message('HeartbeatRequest');
const heartbeatResponse = message('HeartbeatResponse');
const instance = message('Instance');

/** ListInstancesResponse.instances. */
const listedInstances = 2;
/** WatchResponse.changes.instance.instance_id. */
const changedIds = [5, 2, 3];

const path = (method: string): string => `/rollcall.v1.Registry/${method}`;

const encode = (type: protobuf.Type, value: object): Uint8Array =>
  type.encode(type.fromObject(value)).finish();

async function registerMany(
  address: string,
  count: number,
  fields: object,
  name = 'lease',
): Promise<readonly string[]> {
  const ids = Array.from({ length: count }, (_, n) => `${name}-${n}`);
  await sendBatches(address, Math.ceil(count / batchSize), (batch) => {
    const from = batch * batchSize;
    const instances = ids.slice(from, from + batchSize).map((id) => ({
      ...instance.toObject(instance.decode(instanceValue(`${name}s-${batch}`, id))),
      ...fields,
    }));
    return encode(registerBatchRequest, { instances });
  });
  return ids;
}

/** Keeps two batches in flight, so that one arrives while the other is being written. */
async function sendBatches(
  address: string,
  count: number,
  requestOf: (batch: number) => Uint8Array,
): Promise<void> {
  const connection = openConnection(address);
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < count) {
      const request = requestOf(next++);
      // On a busy machine the first wave may trigger an election. Retrying is idempotent.
      await pollUntil(
        async () => (await connection.unary(path('RegisterBatch'), request)) !== null,
        {
          what: 'a batch to be registered',
          timeoutMs: 60_000,
        },
      );
    }
  };
  await Promise.all([caller(), caller()]);
  connection.close();
}

/** Waits until `count` of the instances registered by `registerChecked` are healthy. */
async function allHealthy(address: string, count: number): Promise<void> {
  const connection = openConnection(address);
  const healthy = async (): Promise<number> => {
    const response = await connection.unary(path('ListServices'), encode(listServicesRequest, {}));
    const { services } = listServicesResponse.decode(response) as unknown as {
      services: readonly { service_name: string; healthy: number }[];
    };
    return services
      .filter(({ service_name: name }) => name.startsWith('checkeds-'))
      .reduce((sum, service) => sum + service.healthy, 0);
  };
  const what = `${count} instances to be healthy`;
  await pollUntil(async () => (await healthy()) === count, {
    what,
    timeoutMs: 120_000,
    everyMs: 500,
  });
  connection.close();
}

/** One HeartbeatStream for all ids. A beat is one message and one response. */
function heartbeatStream(connection: GrpcConnection, ids: readonly string[]): HeartbeatStream {
  const request = encode(heartbeatRequest, { beats: ids.map((instance_id) => ({ instance_id })) });
  const waiting: (() => void)[] = [];
  const stream = connection.stream(
    path('HeartbeatStream'),
    (response) => {
      const { failures } = heartbeatResponse.decode(response) as unknown as { failures: unknown[] };
      if (failures.length > 0) throw new Error(`${failures.length} heartbeats failed`);
      waiting.shift()?.();
    },
    () => {
      for (const resolve of waiting.splice(0)) resolve();
    },
  );
  return {
    beat: () =>
      new Promise((resolve) => {
        waiting.push(resolve);
        stream.write(request);
      }),
    close: () => stream.close(),
  };
}

const expiring: NonNullable<Target['expiring']> = async (connection, service, count, ttl_ms) => {
  const ids = Array.from({ length: count }, (_, n) => `${service}-${n}`);
  const instances = ids.map((id) => ({
    ...instance.toObject(instance.decode(instanceValue(service, id))),
    ttl_ms,
  }));
  await connection.unary(path('RegisterBatch'), encode(registerBatchRequest, { instances }));
  const request = encode(heartbeatRequest, { beats: ids.map((instance_id) => ({ instance_id })) });
  return async (current, timeoutMs) => {
    const response = await current.unary(path('Heartbeat'), request, timeoutMs);
    return (heartbeatResponse.decode(response) as unknown as { failures: unknown[] }).failures
      .length;
  };
};

function watchService(
  connection: GrpcConnection,
  service: string,
  onChange: (id: string) => void,
  acknowledges = false,
): ReturnType<Target['watch']> {
  return new Promise((resolve, reject) => {
    let isSynced = false;
    const stream = connection.stream(
      path('Watch'),
      (bytes) => {
        if (!isSynced) {
          isSynced = !(watchResponse.decode(bytes) as unknown as { more: boolean }).more;
          if (isSynced) resolve(stream);
        }
        for (const id of textsAt(bytes, changedIds)) onChange(id);
        if (acknowledges) stream.write(acknowledgementOf(bytes));
      },
      (error) => reject(error ?? new Error('the watch ended')),
    );
    stream.write(encode(watchRequest, { selector: { services: [service] }, acknowledges }));
  });
}

function acknowledgementOf(response: Buffer): Uint8Array {
  const acknowledge = varintAt(response, watchResponse.fields['revision']?.id ?? 0);
  return watchRequest.encode({ acknowledge }).finish();
}

export interface RollcallOptions {
  readonly name?: string;
  /** A built checkout. Default: this one. */
  readonly checkout?: string;
  readonly nodes?: number;
  /** Additional flags for every server. */
  readonly flags?: readonly string[];
  readonly nodeFlags?: readonly string[];
  readonly security?: Security | undefined;
  /** Enables access control, so that every request is authenticated and authorized. */
  readonly tokens?: true | undefined;
}

/** Starts another server that joins the cluster. */
function joinLearner(
  cluster: ProcessCluster,
  main: string,
  id: string,
  committed: () => Promise<number>,
): JoiningNode {
  const logFile = join(cluster.directory, `${id}.log`);
  let node: ProcessNode | undefined;
  const started = allocateAddresses(cluster.directory, id).then((addresses) => {
    const command = [...serverCommand(addresses, main), '--join', cluster.endpoints.join(',')];
    node = new ProcessNode(addresses, { command });
    node.start();
  });
  const snapshotMs = (): number | undefined => {
    const took = /"event":"snapshot_installed".*?"took_ms":(\d+)/.exec(
      readFileSync(logFile, 'utf8'),
    );
    return took === null ? undefined : Number(took[1]);
  };
  return {
    caughtUp: async () => {
      await started;
      // Each poll opens a connection to every node and would disturb the writers, so wait until the
      // snapshot is installed.
      if (snapshotMs() === undefined) return false;
      // If a busy machine times out, assume that the node has not caught up.
      const target = await committed().catch(() => Number.POSITIVE_INFINITY);
      const status = await node?.status(500).catch(() => undefined);
      return Number(status?.applied_index ?? 0) >= target;
    },
    snapshotMs,
    stop: async () => {
      await started;
      await node?.kill('SIGKILL');
    },
  };
}

async function addReplica(
  cluster: ProcessCluster,
  main: string,
  all: ProcessNode[],
): Promise<Replica> {
  const addresses = await allocateAddresses(cluster.directory, `replica-${all.length}`);
  const flags = ['--replica', '--join', cluster.endpoints.join(',')];
  const node = new ProcessNode(addresses, {
    command: [...serverCommand(addresses, main), ...flags],
  });
  all.push(node);
  node.start();
  const isReady = async (): Promise<boolean> => {
    const { problems, leader_id: leader } = await node.status();
    return leader !== '' && problems.length === 0;
  };
  await pollUntil(isReady, { what: 'a replica to catch up', timeoutMs: 60_000, everyMs: 200 });
  return { address: node.clientAddress, pid: node.pid };
}

/** Starts the nodes (three by default) and waits for a leader. */
export async function startRollcall(options: RollcallOptions = {}): Promise<Target> {
  const { name = 'rollcall', checkout = repositoryRoot(), nodes = 3, flags = [] } = options;
  const { security } = options;
  const certificates = security && new Certificates();
  const main = join(checkout, 'dist', 'cli', 'main.js');
  const cluster = await ProcessCluster.start({
    nodes,
    main,
    nodeFlags: options.nodeFlags ?? [],
    flags: security === 'init' ? [...flags, '--tls-client-auth=token'] : flags,
    ...(certificates && { certificates }),
  });
  if (options.tokens === true || security === 'init') await enableAccessControl(cluster);
  const manifest = readFileSync(join(checkout, 'package.json'), 'utf8');
  const control: GrpcConnection[] = [];
  const replicas: ProcessNode[] = [];
  let joined = 0;
  const node = (position: number) => defined(cluster.nodes[position], 'a node');
  const leader = async (): Promise<number | undefined> => {
    const found = await cluster.leader();
    return found === undefined ? undefined : cluster.nodes.indexOf(found);
  };
  return {
    name,
    version: (JSON.parse(manifest) as { version: string }).version,
    main,
    security,
    addresses: cluster.endpoints,
    leader,
    pids: () => cluster.pids(),
    positionsPerRegistration: 1,
    position: async () => Number((await node((await leader()) ?? 0).status(10_000)).last_index),
    register: async (connection, service, id, version) => {
      await connection.unary(path('Register'), registerRequest(service, id, version));
    },
    list: async (connection, service) => {
      const request = encode(listRequest, { selector: { services: [service] } });
      const response = await connection.unary(path('ListInstances'), request);
      return countField(response, listedInstances);
    },
    watch: watchService,
    leases: async (count, perMessage) => {
      const address = node((await leader()) ?? 0).clientAddress;
      const ids = await registerMany(address, count, { ttl_ms: leaseTtlMs });
      const connections = Array.from({ length: 4 }, () => openConnection(address));
      control.push(...connections);
      const streams: HeartbeatStream[] = [];
      for (let from = 0; from < count; from += perMessage) {
        const connection = defined(connections[streams.length % 4], 'four connections');
        streams.push(heartbeatStream(connection, ids.slice(from, from + perMessage)));
      }
      return streams;
    },
    expiring,
    instances: async (count) => {
      await registerMany(node((await leader()) ?? 0).clientAddress, count, { ttl_ms: ttlMs });
    },
    bulk: (count, label) => {
      const requests = batchesOf(count, label).map(({ service, ids }) =>
        batchRequest(service, ids),
      );
      const requestOf = (batch: number): Uint8Array => defined(requests[batch], 'a batch');
      return async () =>
        sendBatches(node((await leader()) ?? 0).clientAddress, requests.length, requestOf);
    },
    registerChecked: async (count, port, kind) => {
      const address = node((await leader()) ?? 0).clientAddress;
      const checks = kind === undefined ? [] : [{ [kind]: {} }];
      const fields = { host: '127.0.0.1', port, checks, ttl_ms: kind === undefined ? ttlMs : 0 };
      await registerMany(address, count, fields, 'checked');
      await allHealthy(address, count);
    },
    dnsServer: async () => {
      // Use a follower, since most nodes are followers.
      const position = (((await leader()) ?? 0) + 1) % nodes;
      const { clientAddress, logFile, pid } = node(position);
      for (const [at, host] of dnsService.hosts.entries()) {
        const fields = {
          service_name: dnsService.service,
          host,
          port: dnsService.port,
          ttl_ms: ttlMs,
        };
        await registerMany(clientAddress, 1, fields, `${dnsService.service}-${at}`);
      }
      return { address: await listenerAddress(logFile, 'dns'), pid };
    },
    consulAddress: (position) => listenerAddress(node(position).logFile, 'consul'),
    startAnother: () => startRollcall(options),
    signal: (position, signal) => node(position).signal(signal),
    kill: (position, signal = 'SIGKILL') => node(position).kill(signal),
    restart: async (position) => node(position).start(),
    logFile: (position) => node(position).logFile,
    joinLearner: () =>
      joinLearner(cluster, main, `joining-${++joined}`, async () => {
        const status = await node((await leader()) ?? 0).status();
        return Number(status.commit_index);
      }),
    addReplica: () => addReplica(cluster, main, replicas),
    terms: async () => {
      const statuses = await Promise.all(cluster.nodes.map((one) => one.status(5000)));
      return statuses.map(({ term }) => Number(term));
    },
    stop: async () => {
      for (const connection of control) connection.close();
      await Promise.all(replicas.map((replica) => replica.kill()));
      await cluster.stop();
      certificates?.[Symbol.dispose]();
    },
  };
}
