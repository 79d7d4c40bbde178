// Tests that an acknowledged grant change applies on every node of a process cluster.
import type { ServiceError } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemRuntime } from '../../src/programs/server/system-clock.ts';
import { RegistryClient, TokenSource } from '../../src/client/index.ts';
import type { WatchResponse__Output } from '../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { clientFor } from '../support/client-for.ts';
import { fetchStatus } from '../support/grpc-client.ts';
import { pollUntil } from '../support/poll.ts';
import { ProcessCluster } from '../support/process-cluster.ts';

let cluster: ProcessCluster;
const open: RegistryClient[] = [];
beforeAll(async () => {
  cluster = await ProcessCluster.start({ nodes: 3 });
  const [first = ''] = cluster.endpoints;
  const isUp = async (): Promise<boolean> => (await fetchStatus(first, 1000)).command_level >= 6;
  await pollUntil(isUp, { what: 'the command level for grants', timeoutMs: 10_000 });
});
afterAll(async () => {
  for (const client of open) client.close();
  await cluster.stop();
});

/** One client per node. */
const clientsOf = (token: string): readonly RegistryClient[] =>
  cluster.endpoints.map((endpoint) => {
    const source = new TokenSource({ sourceName: 'test', from: token }, Date.now);
    const runtime = systemRuntime;
    const client = new RegistryClient({ endpoints: [endpoint], runtime, token: source });
    open.push(client);
    return client;
  });

let requests = 0;
const requestId = (): string => `access-${requests++}`;

/** Watches the namespace `shop` on one node. */
function listen(client: RegistryClient) {
  const received = { ids: [] as string[], ended: '' };
  const [endpoint = ''] = client.endpoints;
  const stream = client.stub(endpoint).watch();
  stream.on('data', ({ reset, changes }: WatchResponse__Output) => {
    if (reset) received.ids = [];
    for (const { instance } of changes) received.ids.push(instance?.instance_id ?? '');
  });
  stream.on('error', ({ details }: ServiceError) => {
    received.ended = details;
  });
  stream.write({ selector: { namespace: 'shop' } });
  return received;
}

test('an acknowledged change applies on every node to writes, reads without a quorum, and streams', async () => {
  const [first = ''] = cluster.endpoints;
  const anonymous = clientFor([first]);
  open.push(anonymous);
  const { token } = await anonymous.access.bootstrap({ request_id: requestId() });
  const admins = clientsOf(token);
  const [admin] = admins;
  const created = await admin?.access.create({
    name: 'tenant',
    allow: ['register:shop/*'],
    request_id: requestId(),
  });
  const tenants = clientsOf(created?.token ?? '');
  const instance = { namespace: 'shop', service_name: 'web', host: 'h', port: 1 };
  const register = (client: RegistryClient, instance_id: string): Promise<string> =>
    client.register({ instance: { ...instance, instance_id }, request_id: requestId() }).then(
      () => 'registered',
      ({ status }: { readonly status: string }) => status,
    );
  const stale = { selector: { namespace: 'shop' }, read: { consistency: 'STALE' as const } };
  expect(await Promise.all(tenants.map((one) => register(one, 'w')))).toEqual(
    tenants.map(() => 'registered'),
  );
  const streams = tenants.map(listen);
  const untilReceived = (isDone: (received: (typeof streams)[number]) => boolean): Promise<void> =>
    pollUntil(() => streams.every(isDone), { what: 'every node', timeoutMs: 5000 });
  await untilReceived(({ ids }) => ids.includes('w'));

  for (const [round, one] of [...admins, ...admins].entries()) {
    const isAllowed = round % 2 === 1;
    const allow = [isAllowed ? 'register:shop/*' : 'register:other/*'];
    await one.access.change({ name: 'tenant', allow, request_id: requestId() });
    const lists = await Promise.all(tenants.map((client) => client.listInstances(stale)));
    const expected = isAllowed ? ['w'] : [];
    for (const { instances } of lists) {
      expect(instances.map(({ instance_id }) => instance_id)).toEqual(expected);
    }
    const outcomes = await Promise.all(tenants.map((client) => register(client, 'w')));
    const outcome = isAllowed ? 'registered' : 'PERMISSION_DENIED';
    expect(outcomes).toEqual(tenants.map(() => outcome));
    await untilReceived(({ ids }) => ids.includes('w') === isAllowed);
  }

  await admins[1]?.access.revoke({ name: 'tenant', request_id: requestId() });
  const rejections = await Promise.allSettled(tenants.map((client) => client.listInstances(stale)));
  for (const rejection of rejections) {
    expect(rejection).toMatchObject({ status: 'rejected', reason: { status: 'UNAUTHENTICATED' } });
  }
  await untilReceived(({ ended }) => ended.includes('revoked'));
});
