// The auxiliary gRPC services: Cluster, health checking and server reflection.
import { type ClientReadableStream, type ServiceError, status } from '@grpc/grpc-js';
import { credentials, loadPackageDefinition } from '@grpc/grpc-js';
import type { Client, ServiceClientConstructor } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import descriptor from 'protobufjs/ext/descriptor/index.js';
import { describe, expect, test } from 'vitest';
import { type BackupPart, decodeBackup } from '../../../../src/core/ports/backup-stream.ts';
import type { SnapshotChunk__Output } from '../../../../src/shared/schema/gen/rollcall/v1/SnapshotChunk.ts';
import type { StatusResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { until } from '../../../support/poll.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { type ServerFixture, call, failure, instance, startFixture } from './server-fixture.ts';
import type { HealthCheckResponse } from './health-messages.ts';

const fixture = disposeAfterAll(await startFixture({ limits: { healthWatches: 2 } }));

type Method = (request: object, done?: unknown) => unknown;
const method = (client: Client & Record<string, unknown>, name: string) =>
  (client[name] as Method).bind(client);

describe('Cluster', () => {
  test("Status reports the node's current state", async () => {
    const client = fixture.registry();
    await rpc(client, 'register', { instance: instance() });
    const cluster = fixture.cluster();
    const response = await rpc(cluster, 'status', {});
    expect(response).toMatchObject({
      cluster_id: 'rollcall',
      node_id: 'n1',
      version: '9.9.9',
      role: 'LEADER',
      leader_id: 'n1',
      revision: '1',
      instances: '1',
      watches: '0',
      problems: [],
    });
    expect(Number(response.term)).toBeGreaterThan(0);
    expect(Number(response.applied_index)).toBeGreaterThan(1);
    expect(response.state_hash).toMatch(/^[0-9a-f]{16}$/);
    expect(response.members).toEqual([
      {
        node_id: 'n1',
        peer_address: 'memory:n1',
        client_address: 'memory:n1',
        learner: false,
        replica: false,
        http_address: 'n1.example:7402',
        incarnation: '1'.padStart(32, '0'),
      },
    ]);
  });

  test('Status reports disk usage and the first log index', async () => {
    const cluster = fixture.cluster();
    const current = (): object => {
      const { firstIndex, logBytes, stateBytes } = fixture.node.status();
      return {
        first_index: String(firstIndex),
        log_bytes: String(logBytes),
        state_bytes: String(stateBytes),
      };
    };
    let before: object;
    let response: StatusResponse__Output;
    // Earlier calls may still make the log grow.
    do {
      before = current();
      response = await rpc(cluster, 'status', {});
    } while (!isDeepStrictEqual(before, current()));
    expect(response).toMatchObject({
      ...before,
      disk_free_bytes: '0',
      scrubbed_records: '0',
      scrubbed_at_ms: '0',
      checked_instances: '0',
    });
    expect(Number(response.first_index)).toBeGreaterThan(0);
  });

  test('TransferLeadership returns the new leader on any node', async () => {
    await using three = await startFixture({ members: 3 });
    const cluster = three.cluster();
    for (let times = 0; times < 4; times++) {
      let leaders: readonly string[] = [];
      await until('a leadership transfer', async () => {
        // On a busy machine, the transfer may exceed the short election timeout and be rejected.
        const { leaderId: before } = three.node.status();
        const response = await call<StatusResponse__Output>((done) =>
          cluster.transferLeadership({}, done),
        );
        leaders = [before, response.leader_id];
        return true;
      });
      expect(leaders[1]).not.toBe(leaders[0]);
      expect(['n1', 'n2', 'n3']).toContain(leaders[1]);
    }
  });

  test('SaveSnapshot streams a backup that includes all acknowledged writes', async () => {
    const client = fixture.registry();
    const { revision } = await rpc(client, 'register', {
      instance: instance({ instance_id: 'just-now' }),
    });
    const parts = await backupOf(fixture.cluster());
    const header = parts.find((part) => part.kind === 'header');
    expect(header?.header.meta.revision).toBeGreaterThanOrEqual(Number(revision));
    const keys = parts.flatMap((part) => (part.kind === 'records' ? part.records : []));
    expect(keys.map(({ key }) => key)).toContain('i/default/just-now');
    expect(parts.at(-1)).toEqual({ kind: 'end', total: keys.length });
  });
});

async function backupOf(cluster: ReturnType<ServerFixture['cluster']>): Promise<BackupPart[]> {
  const chunks: Buffer[] = [];
  const stream = cluster.saveSnapshot({}) as AsyncIterable<SnapshotChunk__Output>;
  for await (const { data } of stream) chunks.push(data);
  let rest = Buffer.concat(chunks);
  const parts: BackupPart[] = [];
  const read = (count: number): Promise<Buffer> => {
    const part = rest.subarray(0, count);
    rest = rest.subarray(count);
    return Promise.resolve(part);
  };
  for await (const part of decodeBackup(read)) parts.push(part);
  return parts;
}

const check = (service: string) =>
  call<HealthCheckResponse>((done) =>
    method(fixture.client('grpc.health.v1.Health'), 'check')({ service }, done),
  );

describe('grpc.health.v1', () => {
  test('Check reports the node and the Registry, and NOT_FOUND for other names', async () => {
    expect(await check('')).toEqual({ status: 'SERVING' });
    expect(await check('rollcall.v1.Registry')).toEqual({ status: 'SERVING' });
    const error = await failure(check('rollcall.v1.Nothing'));
    expect(error).toMatchObject({ code: status.NOT_FOUND, reason: 'not_found' });
  });

  test('List returns both services', async () => {
    const response = await call<{ statuses: unknown }>((done) =>
      method(fixture.client('grpc.health.v1.Health'), 'list')({}, done),
    );
    expect(response.statuses).toEqual({
      '': { status: 'SERVING' },
      'rollcall.v1.Registry': { status: 'SERVING' },
    });
  });

  test('Watch of an unknown name stays open with SERVICE_UNKNOWN, and watches are limited (G17)', async () => {
    const client = fixture.client('grpc.health.v1.Health');
    const open: HealthStream[] = [];
    for (const service of ['', 'unknown']) open.push(watchHealth(client, service));
    for (const stream of open) await stream.first();
    expect(open.map(({ statuses }) => statuses)).toEqual([['SERVING'], ['SERVICE_UNKNOWN']]);
    const third = watchHealth(client, '');
    await until('a rejection', () => third.error !== undefined);
    expect(third.error?.details).toBe(
      'resource_exhausted: too many health watches on this node, limit 2',
    );
    for (const stream of open) stream.cancel();
  });
});

interface HealthStream {
  readonly statuses: string[];
  error: ServiceError | undefined;
  first(): Promise<void>;
  cancel(): void;
}

function watchHealth(client: Client & Record<string, unknown>, service: string): HealthStream {
  const stream = method(client, 'watch')({ service }) as ClientReadableStream<HealthCheckResponse>;
  const watching: HealthStream = {
    statuses: [],
    error: undefined,
    first: () => until('a state', () => watching.statuses.length > 0),
    cancel: () => stream.cancel(),
  };
  stream.on('data', (message: HealthCheckResponse) => watching.statuses.push(message.status));
  stream.on('error', (error: ServiceError) => {
    watching.error = error;
  });
  return watching;
}

interface Descriptor {
  readonly messageType?: readonly Descriptor[];
  readonly nestedType?: readonly Descriptor[];
  readonly name: string;
  readonly field?: readonly { readonly name: string; readonly typeName: string }[];
  readonly options?: { readonly mapEntry: boolean } | null;
  readonly reservedRange?: readonly { readonly start: number; readonly end: number }[];
}

const messagesOf = (file: unknown): readonly Descriptor[] => (file as Descriptor).messageType ?? [];

/** Each map field with the type of its entries. */
const mapEntries = (described: unknown): readonly string[] => {
  const { messageType = [], nestedType = [], field = [] } = described as Descriptor;
  const maps = nestedType.filter(({ options }) => options?.mapEntry === true);
  return [
    ...maps.map(({ name }) => `${field.find(({ typeName }) => typeName === name)?.name} ${name}`),
    ...[...messageType, ...nestedType].flatMap(mapEntries),
  ];
};

describe('reflection', () => {
  /** Sends one request with the given version of the reflection protocol. */
  async function reflect(version: string, request: object): Promise<Record<string, unknown>> {
    const proto = `grpc/reflection/${version}/reflection.proto`;
    const definition = loadSync(proto, {
      includeDirs: [join(repositoryRoot(), 'node_modules/@grpc/reflection/build/proto')],
      keepCase: true,
      bytes: Buffer,
    });
    let found: unknown = loadPackageDefinition(definition);
    for (const part of ['grpc', 'reflection', version, 'ServerReflection']) {
      found = (found as Record<string, unknown>)[part];
    }
    const client = new (found as ServiceClientConstructor)(
      fixture.address,
      credentials.createInsecure(),
    );
    try {
      return await new Promise((resolve, reject) => {
        const stream = (client['ServerReflectionInfo'] as unknown as () => Stream).call(client);
        stream.on('data', resolve);
        stream.on('error', reject);
        stream.write(request);
        stream.end();
      });
    } finally {
      client.close();
    }
  }
  interface Stream {
    on(event: string, listener: (value: never) => void): void;
    write(message: object): void;
    end(): void;
  }

  test.for(['v1', 'v1alpha'])('%s lists the services and describes them', async (version) => {
    const listed = await reflect(version, { list_services: '*' });
    const { service } = listed['list_services_response'] as { service: { name: string }[] };
    expect(service.map(({ name }) => name)).toEqual(
      expect.arrayContaining([
        'rollcall.v1.Registry',
        'rollcall.v1.Cluster',
        'grpc.health.v1.Health',
      ]),
    );
    expect(service.map(({ name }) => name)).not.toContain('rollcall.peer.v1.Peer');
    const described = await reflect(version, {
      file_containing_symbol: 'rollcall.v1.Registry.Watch',
    });
    const { file_descriptor_proto: files } = described['file_descriptor_response'] as {
      file_descriptor_proto: Buffer[];
    };
    expect(files.some((file) => file.includes('WatchResponse'))).toBe(true);
    expect(files.some((file) => file.includes('deregister_after_ms'))).toBe(true);
    const errors = await reflect(version, { file_containing_symbol: 'google.rpc.BadRequest' });
    // Must be one file: Go clients resolve types only in files that it imports.
    expect(errors).toMatchObject({
      file_descriptor_response: { file_descriptor_proto: [expect.any(Buffer)] },
    });
    // Must match protoc's names, or Go clients reject the whole file.
    const entries = files.flatMap((file) =>
      mapEntries(descriptor.FileDescriptorProto.decode(file)),
    );
    expect(entries).toEqual(
      expect.arrayContaining(['metadata MetadataEntry', 'virtual_ports VirtualPortsEntry']),
    );
    expect(entries.filter((one) => !/^\w+ \w+Entry$/.test(one))).toEqual([]);
    // A range excludes its end. Python clients reject the whole file if one is empty.
    const callers = files
      .flatMap((file) => messagesOf(descriptor.FileDescriptorProto.decode(file)))
      .find(({ name }) => name === 'ListCallersResponse');
    expect(callers?.reservedRange).toMatchObject([{ start: 6, end: 7 }]);
  });
});
