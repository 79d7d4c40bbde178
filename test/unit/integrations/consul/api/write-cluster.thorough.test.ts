// The Consul write routes on a follower that lags, and across the loss of the leader.
import { afterEach, beforeEach, expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import { Query } from '../../../../../src/integrations/consul/api/query.ts';
import type { ConsulCall } from '../../../../../src/integrations/consul/api/route.ts';
import { writeRoutes } from '../../../../../src/integrations/consul/api/writes/routes.ts';
import { parseRawJson } from '../../../../../src/shared/input/raw-value.ts';
import type { RegistryError } from '../../../../../src/shared/model/protocol/registry-error.ts';
import { type InstanceRecord } from '../../../../../src/core/registry/index.ts';
import { callerWith } from '../../../../support/caller-with.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import type { MemoryCluster } from '../../../../support/memory-cluster.ts';
import { listenerContext } from '../../../api/contexts.ts';
import { consulSettings } from './consul-fixture.ts';

let cluster: MemoryCluster;
let leader: string;
let follower: string;
let other: string;
let socket: { destroyed: boolean };

async function advanceUntil(condition: () => boolean): Promise<void> {
  for (let elapsedMs = 0; !condition(); elapsedMs++) {
    if (elapsedMs === 5000) throw new Error('the condition did not become true');
    await cluster.finish(new Promise<void>((resolve) => cluster.clock.after(1, resolve)));
  }
}

beforeEach(async () => {
  ({ cluster, leader, follower, other } = await electedCluster());
  socket = { destroyed: false };
  await advanceUntil(() => cluster.node(follower).registry.level === NEWEST_LEVEL);
});
afterEach(() => cluster.stop());

/** Calls an agent route on a node. Resolves with `ok` or the error's code. */
function put(at: string, path: string, idOrBody: string | object): Promise<string> {
  const { clock } = cluster;
  const context = {
    ...listenerContext(cluster.node(at), () => {}),
    clock,
    settings: consulSettings,
  };
  const route = writeRoutes(context).find((one) => one.path === `/agent/${path}`);
  if (route === undefined) throw new Error(`no route ${path}`);
  const call = {
    id: typeof idOrBody === 'string' ? idOrBody : '',
    body: parseRawJson(JSON.stringify(idOrBody)),
    query: new Query({}),
    namespace: 'default',
    caller: { ...callerWith(''), shortWaitOptions: { deadline: clock.now() + 10_000 } },
    agentAddress: () => '127.0.0.7',
    request: { socket },
  } as unknown as ConsulCall;
  return route.handle(call).then(
    () => 'ok',
    (error: RegistryError) => error.code,
  );
}

const WEB = { Name: 'web', Check: { TTL: '1h' } };
const recordAt = (at: string, id = 'web'): InstanceRecord | undefined =>
  cluster.node(at).registry.get('default', `${id}:127.0.0.7`);
const checksAt = (at: string): readonly string[] | undefined =>
  recordAt(at)?.health?.checks.map(({ name, result }) => `${name} ${result?.status}`);

const BEAT = { Name: 'beat', TTL: '1h', CheckID: 'beat' };
test.each([
  ['check/pass', 'service:web', ['service healthy']],
  ['service/deregister', 'web', undefined],
  ['check/register', { ...BEAT, ServiceID: 'web' }, ['service unhealthy', 'beat unhealthy']],
  ['service/register', { Name: 'web', Check: BEAT }, ['service unhealthy', 'beat unhealthy']],
])('%s on a follower finds a service that it has not applied yet', async (path, input, checks) => {
  cluster.network.cut(leader, follower);
  await cluster.finish(put(leader, 'service/register', WEB));
  expect(recordAt(follower)).toBeUndefined();
  const reply = put(follower, path, input);
  cluster.network.heal();
  expect([await cluster.finish(reply), checksAt(leader)]).toEqual(['ok', checks]);
});

test('killing the leader fails no request in flight, applied or not', async () => {
  await cluster.finish(put(leader, 'service/register', WEB));
  await cluster.waitForSync();
  cluster.network.cut(leader, follower);
  const applied = put(follower, 'service/register', { Name: 'applied' });
  await advanceUntil(() => recordAt(other, 'applied') !== undefined);
  const lost = [
    put(follower, 'service/register', { Name: 'lost' }),
    put(follower, 'check/pass', 'service:web'),
  ];
  cluster.network.cut(follower, leader);
  await advanceUntil(() => cluster.node(follower).metrics().waiting.writes === 3);
  await cluster.crash(leader);
  expect(await cluster.finish(Promise.all([applied, ...lost]))).toEqual(['ok', 'ok', 'ok']);
  await cluster.waitForSync();
  expect([recordAt(other, 'lost')?.status, checksAt(other)]).toEqual([
    'healthy',
    ['service healthy'],
  ]);
});

test.each([
  ['service/register', WEB, 'service/deregister', 'web', false],
  ['service/deregister', 'web', 'service/register', WEB, true],
])('a %s with a lost response does not undo a later request', async (...row) => {
  const [path, input, laterPath, laterInput, isRegistered] = row;
  if (isRegistered) await cluster.finish(put(leader, 'service/register', WEB));
  await cluster.waitForSync();
  cluster.network.cut(leader, follower);
  const reply = put(follower, path, input);
  await advanceUntil(() => (recordAt(leader) === undefined) === isRegistered);
  await cluster.finish(put(leader, laterPath, laterInput));
  await cluster.crash(leader);
  expect(await cluster.finish(reply)).toBe('outcomeUnknown');
  expect(recordAt(follower) !== undefined).toBe(isRegistered);
});

test.each([
  ['the client has disconnected', () => void (socket.destroyed = true)],
  ['the quorum is lost', () => cluster.crash(other)],
])(
  'a forwarded write has an unknown outcome and is not applied again once %s',
  async (_, fault) => {
    cluster.network.cut(follower, leader);
    const reply = put(follower, 'service/register', WEB);
    const { transport } = cluster.running(follower);
    const { sent } = transport;
    await advanceUntil(() => transport.sent > sent);
    await fault();
    await cluster.crash(leader);
    expect([await cluster.finish(reply), recordAt(follower)]).toEqual([
      'outcomeUnknown',
      undefined,
    ]);
  },
);
