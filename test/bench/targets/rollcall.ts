// Rollcall as the system under test: three server processes on loopback with default settings.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import protobuf from 'protobufjs';
import { defined } from '../../../src/shared/lib/assert.ts';
import { Certificates } from '../../support/certificates.ts';
import { listenerAddress } from '../../support/listener-address.ts';
import { pollUntil } from '../../support/poll.ts';
import { ProcessCluster } from '../../support/process-cluster.ts';
import { repositoryRoot } from '../../support/repository-root.ts';
import { type GrpcConnection, openConnection } from '../load/grpc-connection.ts';
import { countField, textsAt, varintAt } from '../load/message-fields.ts';
import { enableAccessControl } from './grants.ts';
import {
  batchesOf,
  batchSize,
  instanceValue,
  dnsService,
  registerBatchRequest as batchRequest,
  registerRequest,
  ttlMs,
} from './payload.ts';
import type { Security, Target } from './target.ts';

const root = new protobuf.Root();
root.resolvePath = (_origin, target) => join(repositoryRoot(), 'proto', target);
root.loadSync(['rollcall/v1/registry.proto'], { keepCase: true });
const message = (name: string): protobuf.Type => root.lookupType(`rollcall.v1.${name}`);
const listRequest = message('ListInstancesRequest');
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
  /** The Node.js executable. Default: that of this process. */
  readonly execPath?: string | undefined;
  readonly nodes?: number;
  /** Additional flags for every server. */
  readonly flags?: readonly string[];
  readonly nodeFlags?: readonly string[];
  readonly security?: Security | undefined;
  /** Enables access control, so that every request is authenticated and authorized. */
  readonly tokens?: true | undefined;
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
    execPath: options.execPath,
    nodeFlags: options.nodeFlags ?? [],
    flags: security === 'init' ? [...flags, '--tls-client-auth=token'] : flags,
    ...(certificates && { certificates }),
  });
  if (options.tokens === true || security === 'init') await enableAccessControl(cluster);
  const manifest = readFileSync(join(checkout, 'package.json'), 'utf8');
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
    signal: (position, signal) => node(position).signal(signal),
    kill: (position, signal = 'SIGKILL') => node(position).kill(signal),
    restart: async (position) => node(position).start(),
    logFile: (position) => node(position).logFile,
    terms: async () => {
      const statuses = await Promise.all(cluster.nodes.map((one) => one.status(5000)));
      return statuses.map(({ term }) => Number(term));
    },
    stop: async () => {
      await cluster.stop();
      certificates?.[Symbol.dispose]();
    },
  };
}
