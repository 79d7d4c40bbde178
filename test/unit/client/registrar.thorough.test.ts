// The registrar under normal operation, outages, lost registrations and id takeovers.
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Registrar, type RegistrarEvent, RegistryClient } from '../../../src/client/index.ts';
import type { InstanceSpec } from '../../../src/client/registration/registration.ts';
import { TLS_REQUIRED } from '../../../src/shared/net/tls/rejection.ts';
import { FakeRuntime } from '../../support/cli-context.ts';
import {
  type Reply,
  type RecordedCall,
  ScriptedRegistry,
} from '../../support/scripted-registry.ts';

const INTERVAL_MS = 10_000;
const ok = (message: object): Reply => ({ kind: 'ok', message });
const fails = (code: status, details: string): Reply => ({ kind: 'error', code, details });
const noQuorum = fails(status.UNAVAILABLE, 'no_quorum: no leader');
const lostReply = fails(status.ABORTED, 'outcome_unknown: appended');
const missing = fails(status.NOT_FOUND, 'not_found: no such instance');

const registered = (...generations: readonly number[]): Reply =>
  generations.length === 1
    ? ok({ revision: 1, generation: generations[0], heartbeat_interval_ms: INTERVAL_MS })
    : ok({ revision: 1, generations, heartbeat_interval_ms: INTERVAL_MS });

const renewed = (failures: readonly object[] = [], revision = 1): Reply =>
  ok({ revision, failures, heartbeat_interval_ms: INTERVAL_MS });

const instance = (id: string, more: Partial<InstanceSpec> = {}): InstanceSpec => ({
  service_name: 's',
  instance_id: id,
  host: 'h',
  port: 1,
  ...more,
});

type Script = Readonly<Partial<Record<string, readonly Reply[]>>>;

interface Played {
  readonly outcome: string | undefined;
  readonly error: unknown;
  readonly calls: readonly RecordedCall[];
  readonly events: readonly RegistrarEvent[];
  readonly slept: readonly number[];
}

// Time passes only in the FakeRuntime: with real timers, a slow host would expire gRPC deadlines.
beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] }));
afterEach(() => void vi.useRealTimers());

/** Scripts the responses of each method, repeating the last. Stops after `stopAfter` calls. */
async function play(
  instances: readonly InstanceSpec[],
  script: Script,
  stopAfter: readonly [method: string, calls: number],
): Promise<Played> {
  const runtime = new FakeRuntime();
  const stop = new AbortController();
  const calls = new Map<string, number>();
  await using registry = await ScriptedRegistry.start(({ method }) => {
    const call = calls.get(method) ?? 0;
    calls.set(method, call + 1);
    if (method === stopAfter[0] && call + 1 === stopAfter[1]) stop.abort();
    const replies = script[method] ?? [method === 'Deregister' ? ok({ existed: true }) : missing];
    return replies[Math.min(call, replies.length - 1)] ?? missing;
  });
  const client = new RegistryClient({ endpoints: [registry.endpoint], timeoutMs: 500, runtime });
  const events: RegistrarEvent[] = [];
  let lastId = 0;
  const registrar = new Registrar({
    client,
    newRequestId: () => `request-${++lastId}`,
    report: (event) => events.push(event),
  });
  let outcome: string | undefined;
  let error: unknown;
  try {
    if ((await registrar.register(instances, stop.signal)) === undefined)
      await registrar.deregister();
    else outcome = await registrar.renewThenDeregister(stop.signal);
  } catch (thrown) {
    error = thrown;
  } finally {
    client.close();
  }
  return { outcome, error, calls: registry.calls, events, slept: runtime.slept };
}

const methods = ({ calls }: Played): readonly string[] => calls.map(({ method }) => method);
const requests = ({ calls }: Played, method: string): readonly RecordedCall['request'][] =>
  calls.filter((one) => one.method === method).map(({ request }) => request);
/** `takenOver a`, `registeredAgain b`, `outage`, … */
const eventsOf = ({ events }: Played): readonly string[] =>
  events.map((event) =>
    'instance' in event ? `${event.kind} ${event.instance.instance_id}` : event.kind,
  );
const beat = (id: string, generation: string): object => ({
  namespace: '',
  instance_id: id,
  generation,
  self_registered: false,
});
const failure = (id: string, reason: 'UNKNOWN' | 'FENCED', namespace = ''): object => ({
  namespace,
  instance_id: id,
  reason,
});

describe('registrations', () => {
  test('are renewed in one heartbeat at the given interval, and deregistered by generation', async () => {
    const script = { RegisterBatch: [registered(5, 6)], Heartbeat: [renewed()] };
    const played = await play([instance('a'), instance('b')], script, ['Heartbeat', 3]);
    expect(played.outcome).toBe('stopped');
    expect(played.slept).toEqual([INTERVAL_MS, INTERVAL_MS, INTERVAL_MS]);
    expect(requests(played, 'Heartbeat')[2]?.['beats']).toEqual([beat('a', '5'), beat('b', '6')]);
    expect(requests(played, 'Deregister')).toMatchObject([
      { instance_id: 'a', generation: '5' },
      { instance_id: 'b', generation: '6' },
    ]);
    expect(eventsOf(played)).toEqual(['deregistered a', 'deregistered b']);
  });

  test('survive the takeover of one id, which is no longer renewed or deregistered (G10)', async () => {
    const script = {
      RegisterBatch: [registered(5, 6, 7)],
      Heartbeat: [renewed([failure('b', 'FENCED')]), renewed()],
    };
    const three = [instance('a'), instance('b'), instance('c')];
    const played = await play(three, script, ['Heartbeat', 3]);
    expect(played.outcome).toBe('stopped');
    expect(eventsOf(played)).toEqual(['takenOver b', 'deregistered a', 'deregistered c']);
    expect(requests(played, 'Heartbeat')[2]?.['beats']).toEqual([beat('a', '5'), beat('c', '7')]);
    expect(requests(played, 'RegisterBatch')).toHaveLength(1);
  });

  test('end when all ids have been taken over', async () => {
    const taken = renewed([failure('a', 'FENCED'), failure('b', 'FENCED')]);
    const script = { RegisterBatch: [registered(5, 6)], Heartbeat: [taken] };
    const played = await play([instance('a'), instance('b')], script, ['Heartbeat', 9]);
    expect(played.outcome).toBe('takenOver');
    expect(eventsOf(played)).toEqual(['takenOver a', 'takenOver b']);
    expect(methods(played)).toEqual(['RegisterBatch', 'Heartbeat']);
  });

  test('cause no MaxListeners warning in large numbers', async () => {
    const warnings: string[] = [];
    const listen = (warning: Error): void => void warnings.push(warning.name);
    process.on('warning', listen);
    const many = Array.from({ length: 100 }, (_, position) => instance(`i${position}`));
    const lost = many.map(({ instance_id: id }) => failure(id, 'UNKNOWN'));
    const script = {
      RegisterBatch: [registered(...many.keys()), fails(status.INVALID_ARGUMENT, 'too large')],
      Heartbeat: [renewed([], 1), renewed(lost, 2), renewed([], 3)],
      Register: [registered(9)],
    };
    const played = await play(many, script, ['Heartbeat', 4]);
    process.off('warning', listen);
    expect(warnings).toEqual([]);
    expect(requests(played, 'GetInstance').length).toBeGreaterThanOrEqual(200);
    expect(requests(played, 'Register')).toHaveLength(100);
    expect(requests(played, 'Deregister')).toHaveLength(100);
  });

  test('with the same id in two namespaces are distinct', async () => {
    const script = {
      RegisterBatch: [registered(5, 6)],
      Heartbeat: [renewed([failure('a', 'FENCED', 'other')]), renewed()],
    };
    const two = [instance('a'), instance('a', { namespace: 'other' })];
    const played = await play(two, script, ['Heartbeat', 2]);
    expect(requests(played, 'Heartbeat')[1]?.['beats']).toEqual([beat('a', '5')]);
  });

  test('are not treated as taken over when a node starts to require TLS', async () => {
    const script = {
      Register: [registered(5)],
      Heartbeat: [renewed()],
      Deregister: [fails(status.FAILED_PRECONDITION, TLS_REQUIRED)],
    };
    const played = await play([instance('a')], script, ['Heartbeat', 1]);
    expect(eventsOf(played)).toEqual([]);
    expect(played.error).toMatchObject({ fate: 'retry' });
  });

  test('do not fail if the id is taken over after the last heartbeat', async () => {
    const script = {
      Register: [registered(5)],
      Heartbeat: [renewed()],
      Deregister: [fails(status.FAILED_PRECONDITION, 'generation: 9 is current')],
    };
    const played = await play([instance('a')], script, ['Heartbeat', 1]);
    expect(played.error).toBeUndefined();
    expect(eventsOf(played)).toEqual(['takenOver a']);
  });
});

describe('a registry outage', () => {
  test('at startup is reported once and retried with one request_id', async () => {
    const script = {
      Register: [...Array.from({ length: 30 }, () => noQuorum), registered(5)],
      Heartbeat: [renewed()],
    };
    const played = await play([instance('a')], script, ['Heartbeat', 1]);
    expect(played.outcome).toBe('stopped');
    expect(eventsOf(played)).toEqual(['outage', 'deregistered a']);
    expect(new Set(requests(played, 'Register').map((one) => one['request_id'])).size).toBe(1);
    // The response may be that of an early attempt whose lease has expired, so renew at once.
    expect(played.slept).not.toContain(INTERVAL_MS);
  });

  test('after startup is reported once and retried early', async () => {
    const script = {
      Register: [registered(5)],
      Heartbeat: [...Array.from({ length: 30 }, () => noQuorum), renewed()],
    };
    const played = await play([instance('a')], script, ['Heartbeat', 32]);
    expect(eventsOf(played)).toEqual(['outage', 'outageOver', 'deregistered a']);
    expect(played.slept).toContain(1000);
  });

  test('followed by rejections is reported again, once per reason', async () => {
    const rejections = ['the token was revoked', 'no right to register'].map((details) =>
      fails(status.UNAUTHENTICATED, details),
    );
    const script = {
      Register: [registered(5)],
      Heartbeat: [
        ...Array.from({ length: 30 }, () => noQuorum),
        ...rejections,
        ...rejections.slice(1),
      ],
    };
    const played = await play([instance('a')], script, ['Heartbeat', 36]);
    expect(eventsOf(played)).toEqual(['outage', 'outage', 'outage', 'deregistered a']);
    expect(played.events.slice(1, 3)).toMatchObject([
      { error: { message: 'the token was revoked' } },
      { error: { message: 'no right to register' } },
    ]);
  });

  test('followed by a final rejection fails the registration with that reason', async () => {
    const script = { Register: [noQuorum, fails(status.INVALID_ARGUMENT, 'port: 0, limit 1')] };
    const played = await play([instance('a')], script, ['Register', 9]);
    expect(played.error).toMatchObject({ message: 'port: 0, limit 1', fate: 'final' });
  });

  test('leaves no registration when the wait is cancelled', async () => {
    const played = await play([instance('a')], { Register: [noQuorum] }, ['Register', 20]);
    expect(played.error).toBeUndefined();
    expect(methods(played).filter((method) => method !== 'Register')).toEqual([]);
  });

  test('leaves no registration even if an attempt may have been applied', async () => {
    const own = ok({ instance: { ...instance('a'), generation: 5, revision: 5 } });
    const script = { Register: [lostReply], GetInstance: [own] };
    const played = await play([instance('a')], script, ['Register', 20]);
    expect(requests(played, 'Deregister')).toMatchObject([{ instance_id: 'a', generation: '5' }]);
    expect(eventsOf(played)).toEqual(['outage', 'deregistered a']);
  });
});

describe('a registration that the registry has lost', () => {
  const forgotten = renewed([failure('a', 'UNKNOWN')]);

  test('is restored with its last lifecycle', async () => {
    const withLifecycle = (lifecycle: string, revision: number, generation = 5): Reply =>
      ok({ instance: { ...instance('a'), lifecycle, generation, revision } });
    const script = {
      Register: [registered(5), registered(9)],
      // Stale state from a lagging node and state of another generation are ignored.
      Heartbeat: [renewed([], 7), renewed([], 8), renewed([], 9), forgotten, renewed([], 9)],
      GetInstance: [
        withLifecycle('DRAINING', 7),
        withLifecycle('SERVING', 6),
        withLifecycle('STARTING', 9, 4),
      ],
    };
    const starting = instance('a', { status: 'STARTING' });
    const played = await play([starting], script, ['Heartbeat', 5]);
    expect(requests(played, 'Register').map((one) => one['instance'])).toMatchObject([
      { instance_id: 'a', status: 'STARTING', lifecycle: 'UNSPECIFIED' },
      { instance_id: 'a', lifecycle: 'DRAINING' },
    ]);
    expect(eventsOf(played)).toEqual(['registeredAgain a', 'deregistered a']);
    expect(requests(played, 'Deregister')).toMatchObject([{ instance_id: 'a', generation: '9' }]);
  });

  test('adopts the newer generation if the re-registration response was lost', async () => {
    const own = ok({ instance: { ...instance('a'), generation: 9, revision: 9 } });
    const script = {
      Register: [registered(5), lostReply],
      Heartbeat: [forgotten, renewed([failure('a', 'FENCED')]), renewed()],
      GetInstance: [own],
    };
    const played = await play([instance('a')], script, ['Heartbeat', 3]);
    expect(eventsOf(played)).toEqual(['outage', 'outageOver', 'deregistered a']);
    expect(requests(played, 'Heartbeat')[2]?.['beats']).toEqual([beat('a', '9')]);
  });

  test('is abandoned if the response was lost and the id is at another address (G10)', async () => {
    const others = ok({
      instance: { ...instance('a', { host: 'g' }), generation: 9, revision: 9 },
    });
    const script = {
      Register: [registered(5), lostReply],
      Heartbeat: [forgotten, renewed([failure('a', 'FENCED')])],
      GetInstance: [others],
    };
    const played = await play([instance('a')], script, ['Heartbeat', 9]);
    expect(played.outcome).toBe('takenOver');
    expect(requests(played, 'Deregister')).toEqual([]);
  });

  test('is restored even if the registry rejects another lost one', async () => {
    const rejected = fails(status.INVALID_ARGUMENT, 'instance.weight: 9, limit 1');
    const script = {
      RegisterBatch: [registered(5, 6), rejected],
      Heartbeat: [renewed([failure('a', 'UNKNOWN'), failure('b', 'UNKNOWN')]), renewed()],
      Register: [registered(9), rejected],
    };
    const played = await play([instance('a'), instance('b')], script, ['Heartbeat', 2]);
    expect(eventsOf(played).slice(0, 2)).toEqual(['registeredAgain a', 'outage']);
    expect(played.events[1]).toMatchObject({ error: { message: 'instance.weight: 9, limit 1' } });
  });
});
