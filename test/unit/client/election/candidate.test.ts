// Candidates on the in-memory registry, each with its own faulty connection and clock (G28).
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import type { RegistryApi } from '../../../../src/client/core/registry-api.ts';
import type { ClientRuntime } from '../../../../src/client/core/runtime.ts';
import type { CandidateOptions } from '../../../../src/client/election/candidate.ts';
import { ClientError, runCandidate, type Tenure } from '../../../../src/client/index.ts';
import { ManualClock } from '../../../../src/client/testing/manual-clock.ts';
import { memoryApi } from '../../../../src/client/testing/memory-api.ts';
import { MemoryRegistry } from '../../../../src/client/testing/memory-registry.ts';

const LEASE = { instance_id: 'billing:active' };
const INSTANCE = { service_name: 'billing', host: '127.0.0.1', port: 1, ttl_ms: 10_000 };
const CHECKS = [{ name: 'http', http: { path: '/healthz' }, interval_ms: 1000 }];
const never = (): Promise<never> => new Promise(() => undefined);

interface Setup extends Partial<Omit<CandidateOptions, 'api'>> {
  readonly api?: Partial<RegistryApi>;
}

function election() {
  const clock = new ManualClock();
  const memory = new MemoryRegistry(clock);
  const api = memoryApi(memory);
  const tenures: (Tenure & { name: string })[] = [];
  const warnings: string[] = [];
  let requests = 0;
  async function start(name: string, setup: Setup = {}) {
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const work = (tenure: Tenure): Promise<string> => {
      tenures.push(Object.assign(tenure, { name }));
      void tenure.serve();
      return setup.work?.(tenure) ?? once(tenure.signal, 'abort').then(() => 'stopped');
    };
    const options: CandidateOptions = {
      newRequestId: () => `request-${requests++}`,
      drainMs: 0,
      minDrainMs: 0,
      report: () => undefined,
      warn: (_, message) => warnings.push(message),
      onFailure: ({ text }, count) => warnings.push(`${count}: ${text}`),
      ...setup,
      instance: { ...INSTANCE, ...setup.instance, instance_id: name },
      api: { ...api, ...setup.api },
      work,
    };
    void runCandidate(options, stop.signal).catch(() => undefined);
    await clock.advance(0);
    return stop;
  }
  /** The candidates whose work has not got its signal. */
  async function after(ms: number): Promise<readonly string[]> {
    await clock.advance(ms);
    return tenures.filter(({ signal }) => !signal.aborted).map(({ name }) => name);
  }
  async function removals(): Promise<readonly string[]> {
    const { entries } = await api.history(LEASE);
    return entries.flatMap(({ change, reason }) => (change?.kind === 'REMOVE' ? [reason] : []));
  }
  /** A watch that ends once `isCut` returns true. */
  const watchUntil = (isCut: () => boolean): RegistryApi['watch'] =>
    async function* (options) {
      for await (const message of api.watch(options)) yield isCut() ? await never() : message;
    };
  return { clock, memory, api, tenures, warnings, start, after, removals, watchUntil };
}

const runtimeOf = (clock: ManualClock, overrides: Partial<ClientRuntime>): ClientRuntime => ({
  now: () => clock.now(),
  unixNow: () => clock.unixNow(),
  random: () => clock.random(),
  sleep: (ms, signal) => clock.sleep(ms, signal),
  ...overrides,
});

test('pending renewals delay neither the signal nor the deadline', async () => {
  const { tenures, start, after } = election();
  const deadlines: number[] = [];
  await start('a', {
    api: { heartbeat: never },
    work: never,
    onDeadline: (ms) => deadlines.push(ms),
  });
  expect([await after(6666), await after(1), deadlines]).toEqual([['a'], [], [9000]]);
  await after(2332);
  expect(tenures[0]?.overdue.aborted).toBe(false);
  await after(1);
  expect(tenures[0]?.overdue.aborted).toBe(true);
});

test('a holder without a watch learns from a renewal that its lease is gone', async () => {
  const { api, start, after, watchUntil } = election();
  let isCut = false;
  await start('a', { api: { watch: watchUntil(() => isCut) } });
  isCut = true;
  await api.deregister(LEASE);
  expect([await after(999), await after(1)]).toEqual([['a'], []]);
});

test("a former holder's release and renewals leave its successor's lease alone", async () => {
  const { api, start, after } = election();
  await start('a');
  const { generation } = await api.register({ instance: { ...INSTANCE, ...LEASE } });
  expect(await after(1000)).toEqual([]);
  expect((await api.getInstance(LEASE)).instance?.generation).toBe(generation);
});

test.each(['vacant', 'expired'])('a stale view of a %s lease replaces no holder', async (state) => {
  const { api, tenures, start, after, watchUntil } = election();
  let isCut = false;
  const go = new AbortController();
  const gate = once(go.signal, 'abort');
  if (state === 'expired') await api.register({ instance: { ...INSTANCE, ...LEASE } });
  await start('late', {
    api: {
      watch: asLastResort({ watch: watchUntil(() => isCut) }),
      register: async (request) => {
        if (request.instance?.instance_id === LEASE.instance_id) await gate;
        return api.register(request);
      },
    },
  });
  isCut = true;
  if (state === 'expired') await api.deregister({ ...LEASE, reason: 'lease_released: test' });
  await start('a');
  expect(await after(1000)).toEqual(['a']);
  go.abort();
  expect([await after(30_000), tenures.length]).toEqual([['a'], 1]);
});

test('each tenure of one candidate has its own token, even if no release arrived', async () => {
  const { api, tenures, start, after } = election();
  const lost = new ClientError('lost', { fate: 'unknown', status: 'UNAVAILABLE' });
  await start('a', {
    api: { deregister: () => Promise.reject(lost), watch: asLastResort(api) },
    work: () => Promise.resolve('ended'),
  });
  await after(30_000);
  const tokens = tenures.map(({ token }) => token);
  expect([tokens.length > 1, tokens]).toEqual([true, [...new Set(tokens)]]);
});

test('a holder stops at once after a suspend, which its monotonic clock does not count', async () => {
  const { clock, tenures, start, after } = election();
  let suspendedMs = 0;
  // As on a system that reports whole seconds.
  const uptimeMs = (): number => 1000 * Math.floor((clock.now() + suspendedMs) / 1000);
  await start('a', { api: { runtime: runtimeOf(clock, { uptimeMs }) }, work: never });
  expect(await after(20_500)).toEqual(['a']);
  suspendedMs = 3000;
  expect(await after(2000)).toEqual(['a']);
  suspendedMs += 20_000;
  expect([await after(50), tenures[0]?.overdue.reason]).toEqual([
    [],
    expect.stringContaining('the host was suspended'),
  ]);
});

test('a holder that is paused during its lock delay starts no work', async () => {
  const { clock, api, tenures, start, after } = election();
  let pausedMs = 0;
  const history: RegistryApi['history'] = (request) => {
    pausedMs = 20_000;
    return api.history(request);
  };
  const runtime = runtimeOf(clock, { now: () => clock.now() + pausedMs });
  await start('a', { api: { runtime, history, watch: untilLease(api) } });
  expect([await after(0), tenures]).toEqual([[], []]);
});

test('a release has a code', async () => {
  const { start, after, removals } = election();
  (await start('a')).abort();
  await after(0);
  const failing = await start('b', { work: () => Promise.resolve('it ended') });
  await after(500);
  failing.abort();
  const last = await start('c');
  const hung = await start('d', {
    stopTimeoutMs: 100,
    work: ({ overdue }) => once(overdue, 'abort').then(() => Promise.reject(new Error('hung'))),
  });
  await after(0);
  last.abort();
  expect(await after(0)).toEqual(['d']);
  hung.abort();
  await after(100);
  expect(await removals()).toEqual([
    'lease_abandoned: the work did not stop',
    'lease_released: the process is stopping',
    'lease_failed: it ended',
    'lease_released: the process is stopping',
  ]);
});

test('a candidate whose metadata is at the limit still stands by', async () => {
  const { api, start, after } = election();
  const register: RegistryApi['register'] = (request) =>
    Object.keys(request.instance?.metadata ?? {}).length > 1
      ? Promise.reject(new ClientError('limit', { fate: 'final', status: 'INVALID_ARGUMENT' }))
      : api.register(request);
  await start('a', { api: { register } });
  expect(await after(0)).toEqual(['a']);
});

test.each([
  [undefined, ['1: a health check has not passed within 30000 ms'], ['a']],
  [35_000, Array.from({ length: 2 }, () => '1: a health check has not passed within 35000 ms'), []],
])('a program that needs 40 s, with a startup time of %s', async (startupMs, expected, active) => {
  const { clock, memory, api, warnings, start, after } = election();
  const work = async ({ signal }: Tenure): Promise<string> => {
    memory.setCheckResult('default', LEASE.instance_id, '503');
    await clock.sleep(40_000, signal);
    if (signal.aborted) return 'stopped';
    memory.passChecks('default', LEASE.instance_id);
    return once(signal, 'abort').then(() => 'stopped');
  };
  await start('a', { startupMs, work, instance: { ...INSTANCE, ...LEASE, checks: CHECKS } });
  expect([await after(71_500), warnings]).toEqual([active, expected]);
  const { instances } = await api.listInstances({ selector: { services: ['billing'] } });
  expect(instances.filter(({ status }) => status === 'HEALTHY')).toHaveLength(active.length);
});

test('a check without a result is reported, and does not stop the work', async () => {
  const { start, after } = election();
  const messages: string[] = [];
  const checks = [{ name: 'reported', reported: { ttl_ms: 60_000 } }];
  const report = (_: string, message: string): number => messages.push(message);
  await start('a', { report, instance: { ...INSTANCE, ...LEASE, checks } });
  expect(await after(40_000)).toEqual(['a']);
  expect(messages.filter((one) => one.includes('rollcall explain billing:active'))).toHaveLength(1);
});

test('a candidate that runs once leaves no standby after a failure', async () => {
  const { clock, api, start, after } = election();
  await start('a', { once: true, work: () => clock.sleep(1000).then(() => 'exited') });
  await after(30_000);
  const { entries } = await api.history({ service_name: 'billing' });
  expect(entries[0]?.reason).toBe('lease_failed: exited');
});

test('failures in quick succession are counted', async () => {
  const { clock, warnings, start, after } = election();
  const runsMs = [8000, 8000, 60_000, 8000];
  await start('a', { work: () => clock.sleep(runsMs.shift() ?? 1e9).then(() => 'exited') });
  await after(100_000);
  expect(warnings).toEqual(['1: exited', '2: exited', '1: exited', '2: exited']);
});

test('a candidate replaces a last resort with checks', async () => {
  const { api, start, after } = election();
  await api.register({ instance: { ...INSTANCE, ...LEASE, checks: CHECKS, ttl_ms: 10_000 } });
  let isDead = true;
  const watch = asLastResort(api, () => isDead);
  await start('a', { api: { watch } });
  const generation = async () => (await api.getInstance(LEASE)).instance?.generation;
  const dead = await generation();
  await after(1999);
  expect(await generation()).toBe(dead);
  isDead = false;
  expect([await after(10_000), await after(1)]).toEqual([[], ['a']]);
});

/** Reports the lease as a last resort. */
function asLastResort(api: Pick<RegistryApi, 'watch'>, applies = () => true): RegistryApi['watch'] {
  return async function* (options) {
    for await (const message of api.watch(options)) {
      for (const { instance } of message.changes)
        if (instance?.instance_id === LEASE.instance_id && applies())
          instance.condition = 'last_resort';
      yield message;
    }
  };
}

/** Ends before the first message about the lease, which would wake the holder. */
function untilLease(api: RegistryApi): RegistryApi['watch'] {
  return async function* (options) {
    for await (const message of api.watch(options)) {
      const ids = message.changes.map(({ instance }) => instance?.instance_id);
      yield ids.includes(LEASE.instance_id) ? await never() : message;
    }
  };
}
