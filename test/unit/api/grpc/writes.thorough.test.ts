// Semantics of Register, RegisterBatch, Deregister and SetStatus over gRPC.
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import type { Instance__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { failure, instance, startFixture } from './server-fixture.ts';

const fixture = disposeAfterAll(await startFixture());
const client = fixture.registry();

type Fields = Record<string, unknown>;
const register = (overrides: Fields = {}, request: Fields = {}) =>
  rpc(client, 'register', { instance: instance(overrides), ...request });
const registerBatch = (instances: readonly Fields[], request: Fields = {}) =>
  rpc(client, 'registerBatch', { instances: [...instances], ...request });
const deregister = (request: Fields) => rpc(client, 'deregister', request);
const setStatus = (request: Fields) => rpc(client, 'setStatus', request);
const get = async (instanceId: string, request: Fields = {}): Promise<Instance__Output> => {
  const reply = await rpc(client, 'getInstance', { instance_id: instanceId, ...request });
  if (reply.instance === null) throw new Error('no instance in the response');
  return reply.instance;
};

describe('Register', () => {
  test('creates a registration whose generation is its revision', async () => {
    const reply = await register({ instance_id: 'fresh' });
    expect(reply.generation).toBe(reply.revision);
    expect(reply.heartbeat_interval_ms).toBe(10_000);
    const own = await register({ instance_id: 'own-ttl', ttl_ms: 600_001 });
    expect(own.heartbeat_interval_ms).toBe(200_000);
  });

  test('fills in the defaults that reads return', async () => {
    const { revision } = await register({ instance_id: 'defaults', namespace: '' });
    const now = Date.now();
    const read = await get('defaults');
    expect(read).toMatchObject({
      namespace: 'default',
      weight: 100,
      ttl_ms: 30_000,
      lifecycle: 'SERVING',
      status: 'HEALTHY',
      maintenance: false,
      generation: revision,
      revision,
      checks: [],
    });
    expect(Math.abs(Number(read.registered_at_ms) - now)).toBeLessThan(10_000);
    expect(Number(read.last_heartbeat_ms)).toBeGreaterThanOrEqual(Number(read.registered_at_ms));
  });

  test('of an unchanged instance uses no revision and keeps the generation', async () => {
    const first = await register({ instance_id: 'same', tags: ['a', 'b'] });
    const other = await register({ instance_id: 'other' });
    const again = await register({ instance_id: 'same', tags: ['a', 'b', 'a'] });
    expect(again.generation).toBe(first.generation);
    expect(again.revision).toBe(other.revision);
  });

  test('accepts a modified read result and ignores output-only fields', async () => {
    const first = await register({ instance_id: 'loop' });
    const read = await get('loop');
    const unchanged = await register({ ...read });
    expect(unchanged.generation).toBe(first.generation);
    const changed = await register({ ...read, weight: 7 });
    expect(Number(changed.generation)).toBeGreaterThan(Number(first.generation));
    expect((await get('loop')).weight).toBe(7);
  });

  test.for([
    [{ status: 'STATUS_UNSPECIFIED' }, 'SERVING', 'HEALTHY'],
    [{ status: 'HEALTHY' }, 'SERVING', 'HEALTHY'],
    [{ status: 'STARTING' }, 'STARTING', 'STARTING'],
    [{ status: 'DRAINING' }, 'DRAINING', 'DRAINING'],
    [{ lifecycle: 'STARTING', status: 'UNHEALTHY' }, 'STARTING', 'STARTING'],
    [{ lifecycle: 'SERVING', status: 'DRAINING' }, 'SERVING', 'HEALTHY'],
  ] as const)('maps %j to lifecycle %s', async ([overrides, lifecycle, derived]) => {
    await register({ instance_id: 'cycle', ...overrides });
    expect(await get('cycle')).toMatchObject({ lifecycle, status: derived });
  });

  test('with if_generation overwrites only that generation', async () => {
    const first = await register({ instance_id: 'fence' });
    const second = await register(
      { instance_id: 'fence', weight: 2 },
      { if_generation: first.generation },
    );
    for (const stale of [first.generation, '18446744073709551615']) {
      const error = await failure(
        register({ instance_id: 'fence', weight: 3 }, { if_generation: stale }),
      );
      expect(error).toMatchObject({ code: status.FAILED_PRECONDITION, reason: 'generation' });
      expect(error.message).toMatch(/^generation: /);
    }
    expect((await get('fence')).generation).toBe(second.generation);
  });

  test("never changes the operator's override", async () => {
    await register({ instance_id: 'held' });
    await setStatus({ instance_id: 'held', maintenance: 'ON' });
    await register({ instance_id: 'held', weight: 9, maintenance: false });
    expect(await get('held')).toMatchObject({ maintenance: true, status: 'UNHEALTHY', weight: 9 });
  });

  test('with a request_id is applied once and returns the same response (G4)', async () => {
    const first = await register({ instance_id: 'once' }, { request_id: 'reg-1' });
    await register({ instance_id: 'once', weight: 5 });
    const replay = await register({ instance_id: 'once' }, { request_id: 'reg-1' });
    expect(replay).toEqual(first);
    expect((await get('once')).weight).toBe(5);
    const error = await failure(register({ instance_id: 'twice' }, { request_id: 'reg-1' }));
    expect(error).toMatchObject({ code: status.INVALID_ARGUMENT, field: 'request_id' });
  });
});

describe('RegisterBatch', () => {
  test('uses one revision and returns generations in request order', async () => {
    const existing = await register({ instance_id: 'b1' });
    const reply = await registerBatch([
      instance({ instance_id: 'b2' }),
      instance({ instance_id: 'b1' }),
      instance({ instance_id: 'b3', ttl_ms: 27_000 }),
    ]);
    expect(reply.generations).toEqual([reply.revision, existing.generation, reply.revision]);
    expect(reply.heartbeat_interval_ms).toBe(9000);
  });

  test('of unchanged entries writes nothing', async () => {
    const batch = [instance({ instance_id: 'u1' }), instance({ instance_id: 'u2' })];
    const first = await registerBatch(batch);
    expect(await registerBatch(batch)).toEqual(first);
  });

  test('is atomic and names the invalid entry', async () => {
    const error = await failure(
      registerBatch([
        instance({ instance_id: 'good' }),
        instance({ instance_id: 'bad', metadata: Object.fromEntries(metadata(65)) }),
      ]),
    );
    expect(error.message).toBe('instances[1].metadata: 65 pairs, limit 64');
    expect((await failure(get('good'))).code).toBe(status.NOT_FOUND);
  });

  test.for([
    ['no instance', [], 'instances: is empty'],
    [
      'a duplicate id',
      [instance(), instance({ service_name: 'other' })],
      'instances[1].instance_id: appears twice in the batch',
    ],
  ] as const)('rejects %s', async ([, instances, message]) => {
    const error = await failure(registerBatch(instances));
    expect(error).toMatchObject({ code: status.INVALID_ARGUMENT, message });
  });

  test('accepts the same id in different namespaces', async () => {
    const two = [instance({ instance_id: 'ns' }), instance({ instance_id: 'ns', namespace: 'b' })];
    expect((await registerBatch(two)).generations).toHaveLength(2);
  });

  test('accepts 1000 instances and rejects 1001', async () => {
    const many = Array.from({ length: 1001 }, (_, at) => instance({ instance_id: `m${at}` }));
    expect((await registerBatch(many.slice(1))).generations).toHaveLength(1000);
    const error = await failure(registerBatch(many));
    expect(error.message).toBe('instances: 1001 instances, limit 1000');
  });

  test('rejects more than 1 MiB of instances', async () => {
    const big = Object.fromEntries(metadata(30, 'v'.repeat(500)));
    const many = Array.from({ length: 70 }, (_, at) =>
      instance({ instance_id: `big${at}`, metadata: big }),
    );
    const error = await failure(registerBatch(many));
    expect(error.message).toMatch(/^instances: \d+ bytes, limit 1048576$/);
    expect((await registerBatch(many.slice(0, 60))).generations).toHaveLength(60);
  });
});

function metadata(count: number, value = 'v'): [string, string][] {
  return Array.from({ length: count }, (_, at) => [`k${at}`, value]);
}

describe('Deregister', () => {
  test('removes the instance and reports that it existed', async () => {
    const { generation } = await register({ instance_id: 'gone' });
    const reply = await deregister({ instance_id: 'gone', generation, reason: 'done' });
    expect(reply.existed).toBe(true);
    expect(reply.watchers_pending).toBe(0);
    expect((await failure(get('gone'))).message).toMatch(/^not_found: /);
  });

  test('of an unknown instance is OK and uses no revision', async () => {
    const { revision } = await register({ instance_id: 'witness' });
    const reply = await deregister({ instance_id: 'nobody', generation: '4' });
    expect(reply).toMatchObject({ existed: false, revision });
  });

  test('of another generation is FAILED_PRECONDITION (G10)', async () => {
    const { generation } = await register({ instance_id: 'newer' });
    const error = await failure(
      deregister({ instance_id: 'newer', generation: String(Number(generation) - 1) }),
    );
    expect(error).toMatchObject({ code: status.FAILED_PRECONDITION, reason: 'generation' });
    expect((await get('newer')).generation).toBe(generation);
  });

  test('replays existed = false too, for the same request_id (G4)', async () => {
    const request = { instance_id: 'late', request_id: 'dereg-1' };
    const first = await deregister(request);
    await register({ instance_id: 'late' });
    expect(await deregister(request)).toEqual(first);
    expect((await get('late')).instance_id).toBe('late');
  });

  test.for([
    [{ instance_id: '' }, 'instance_id: is empty'],
    [{ instance_id: 'a', namespace: 'A' }, 'namespace: has a capital letter; a DNS label'],
    [{ instance_id: 'a', reason: 'r'.repeat(513) }, 'reason: 513 bytes, limit 512'],
    [{ instance_id: 'a', request_id: 'r'.repeat(129) }, 'request_id: 129 bytes, limit 128'],
  ])('rejects %j', async ([request, message]) => {
    const error = await failure(deregister(request as Fields));
    expect(error.code).toBe(status.INVALID_ARGUMENT);
    expect(error.message).toContain(message as string);
  });
});

describe('SetStatus', () => {
  test.for([
    ['STARTING', 'STARTING', 'STARTING'],
    ['DRAINING', 'DRAINING', 'DRAINING'],
    ['HEALTHY', 'SERVING', 'HEALTHY'],
  ] as const)('%s sets the lifecycle; the revision moves, the generation does not', async (row) => {
    const [requested, lifecycle, derived] = row;
    const { generation } = await register({ instance_id: 'phase', status: 'STARTING' });
    const { revision } = await setStatus({
      instance_id: 'phase',
      status: requested,
      reason: 'why',
    });
    const read = await get('phase');
    expect(read).toMatchObject({ lifecycle, status: derived, generation });
    expect(Number(read.revision)).toBeLessThanOrEqual(Number(revision));
    await deregister({ instance_id: 'phase' });
  });

  test('with no effective change writes nothing', async () => {
    const { revision } = await register({ instance_id: 'still' });
    for (const request of [{}, { status: 'HEALTHY' }, { maintenance: 'OFF' }]) {
      expect(await setStatus({ instance_id: 'still', ...request })).toMatchObject({ revision });
    }
  });

  test.for([
    [{ status: 'UNHEALTHY' }, status.INVALID_ARGUMENT, 'status: UNHEALTHY is derived'],
    [{ status: 9 }, status.INVALID_ARGUMENT, 'status: 9 is not a Status'],
    [{ maintenance: 5 }, status.INVALID_ARGUMENT, 'maintenance: 5 is not a Maintenance'],
    [{ reason: 'r'.repeat(513) }, status.INVALID_ARGUMENT, 'reason: 513 bytes, limit 512'],
    [{ instance_id: 'nobody' }, status.NOT_FOUND, 'not_found: '],
    [{ generation: '1', status: 'DRAINING' }, status.FAILED_PRECONDITION, 'generation: '],
  ] as const)('rejects %j', async ([request, code, message]) => {
    await register({ instance_id: 'picky' });
    await register({ instance_id: 'picky', weight: 2 });
    const error = await failure(setStatus({ instance_id: 'picky', ...request }));
    expect(error.code).toBe(code);
    expect(error.message.startsWith(message)).toBe(true);
  });
});
