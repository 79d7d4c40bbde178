// Load balancing on a manual clock: weights, zones and circuit breakers.
import { describe, expect, test } from 'vitest';
import type { Service, ServiceOptions } from '../../../../src/client/sdk.ts';
import { testRegistry, type PutInstance } from '../../../../src/client/testing/test-registry.ts';

const MANY = 10_000;
/** The tolerance of a share, well above the sampling error. */
const TOLERANCE = 0.02;

async function setup(instances: Readonly<Record<string, Partial<PutInstance>>>) {
  const registry = testRegistry();
  const client = registry.client();
  const put = (id: string, more: Partial<PutInstance> = {}): string =>
    registry.put('pay', { id, host: '10.0.0.1', port: 1, ...more });
  for (const [id, more] of Object.entries(instances)) put(id, more);
  const service = async (options: ServiceOptions = {}): Promise<Service> => {
    const found = client.service('pay', options);
    await found.ready();
    return found;
  };
  return { registry, put, service, [Symbol.asyncDispose]: () => client.close() };
}

/** The share of requests that each instance gets, when all finish immediately. */
function sharesOf(service: Service, total = MANY): Readonly<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (let call = 0; call < total; call += 1) {
    using it = service.pick();
    const { id } = it.instance;
    counts[id] = (counts[id] ?? 0) + 1 / total;
  }
  return counts;
}

const POLICIES = ['balanced', 'round-robin', 'least-connections', 'random'] as const;

describe.for(POLICIES)('%s', (policy) => {
  test('spreads requests evenly over equal instances', async () => {
    await using env = await setup({ a: {}, b: {}, c: {}, d: {} });
    const shares = sharesOf(await env.service({ policy }));
    for (const id of ['a', 'b', 'c', 'd'])
      expect(Math.abs((shares[id] ?? 0) - 0.25)).toBeLessThan(TOLERANCE);
  });

  test('never picks an instance that was tried or removed', async () => {
    await using env = await setup({ a: {}, b: {} });
    const service = await env.service({ policy });
    env.registry.remove('a');
    await env.registry.advance(0);
    expect(sharesOf(service, 100)).toEqual({ b: expect.closeTo(1) });
  });
});

test('round robin rotates strictly over equal instances', async () => {
  await using env = await setup({ a: {}, b: {}, c: {} });
  const service = await env.service({ policy: 'round-robin' });
  const order = Array.from({ length: 9 }, () => service.pick().instance.id);
  for (let at = 0; at < 9; at += 3) expect(new Set(order.slice(at, at + 3)).size).toBe(3);
});

describe('the local zone', () => {
  test('gets all traffic while it has enough capacity', async () => {
    await using env = await setup({
      a: { zone: 'x' },
      b: { zone: 'x' },
      c: { zone: 'y' },
      d: { zone: 'y' },
    });
    const shares = sharesOf(await env.service({ zone: 'x' }));
    expect(Object.keys(shares).toSorted()).toEqual(['a', 'b']);
  });

  test('spills excess traffic to other zones', async () => {
    const y = { zone: 'y' };
    await using env = await setup({ a: { zone: 'x' }, b: y, c: y, d: y });
    const shares = sharesOf(await env.service({ zone: 'x' }));
    // Half of the callers are in x, where a quarter of the instances are.
    expect(shares['a']).toBeCloseTo(0.5, 1);
    expect(shares['b']).toBeCloseTo(1 / 6, 1);
  });

  test('spills in round-robin order if configured', async () => {
    const y = { zone: 'y' };
    await using env = await setup({ a: { zone: 'x' }, b: y, c: y, d: y });
    const shares = sharesOf(await env.service({ zone: 'x', policy: 'round-robin' }));
    for (const id of ['b', 'c', 'd']) expect(shares[id]).toBeCloseTo(1 / 6, 1);
  });

  test('does no harm if it has no instances', async () => {
    await using env = await setup({ a: { zone: 'x' }, b: { zone: 'y' } });
    expect(Object.keys(sharesOf(await env.service({ zone: 'z' })))).toHaveLength(2);
  });
});

test('balanced avoids a stalled instance, however busy the others are', async () => {
  await using env = await setup({ hanging: {}, well: {} });
  const service = await env.service();
  for (const it of Array.from({ length: 6 }, () => service.pick())) {
    if (it.instance.id === 'well') it.answered();
  }
  await env.registry.advance(500);
  const busy = Array.from({ length: 10 }, () => service.pick());
  for (const it of busy) it.answered();
  expect(new Set(busy.map(({ instance }) => instance.id))).toEqual(new Set(['well']));
});

test.for(['balanced', 'least-connections'] as const)(
  '%s shifts requests from a stalled instance to new ones',
  async (policy) => {
    await using env = await setup({ old: {} });
    const service = await env.service({ policy });
    service.pick()[Symbol.dispose]();
    for (const id of ['a', 'b', 'c']) env.put(id);
    await env.registry.advance(0);
    // The old instance has stopped responding; the others respond at once.
    let hanging = 0;
    for (let call = 0; call < 1000; call += 1) {
      const it = service.pick();
      if (it.instance.id === 'old') hanging += 1;
      else it[Symbol.dispose]();
    }
    expect(hanging).toBeLessThanOrEqual(10);
  },
);

test('a hanging instance is not picked just because its neighbours are no better', async () => {
  await using env = await setup({ hanging: {}, dead: {}, a: {}, b: {} });
  const service = await env.service();
  const refused = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
  failAt(service, 'dead', 1, refused);
  let hanging = 0;
  for (let call = 0; call < 1000; call += 1) {
    const it = service.pick();
    if (it.instance.id === 'hanging') hanging += 1;
    else it[Symbol.dispose]();
  }
  expect(hanging).toBeLessThanOrEqual(3);
});

test('slow start ramps a new instance up to its full share in ten seconds', async () => {
  await using env = await setup({ a: {} });
  const service = await env.service({ policy: 'random' });
  service.pick()[Symbol.dispose]();
  env.put('b');
  await env.registry.advance(0);
  expect(sharesOf(service)['b']).toBeLessThan(0.15);
  await env.registry.advance(10_000);
  expect(sharesOf(service)['b']).toBeCloseTo(0.5, 1);
});

/** Fails `times` requests to the instance. */
const failAt = (service: Service, id: string, times: number, error?: Error): void => {
  let failed = 0;
  for (let call = 0; call < 100 && failed < times; call += 1) {
    using it = service.pick();
    if (it.instance.id !== id) continue;
    it.fail(error);
    failed += 1;
  }
  expect(failed).toBe(times);
};

describe('the circuit breaker', () => {
  test('opens after three failures, probes after ten seconds, and closes on success', async () => {
    await using env = await setup({ a: {}, b: {}, c: {} });
    const service = await env.service({ policy: 'round-robin' });
    failAt(service, 'a', 3);
    expect(service.explain()).toBe('3 registered: 1 open breaker in this client');
    expect(sharesOf(service, 100)['a']).toBeUndefined();
    await env.registry.advance(10_000);
    const probes = Array.from({ length: 30 }, () => service.pick());
    expect(probes.filter(({ instance }) => instance.id === 'a')).toHaveLength(1);
    for (const probe of probes) probe[Symbol.dispose]();
    expect(sharesOf(service)['a']).toBeCloseTo(1 / 3, 1);
  });

  test('stays open twice as long after a failed probe', async () => {
    await using env = await setup({ a: {}, b: {}, c: {} });
    const service = await env.service({ policy: 'round-robin' });
    failAt(service, 'a', 3);
    await env.registry.advance(10_000);
    failAt(service, 'a', 1);
    await env.registry.advance(19_999);
    expect(sharesOf(service, 100)['a']).toBeUndefined();
    await env.registry.advance(1);
    expect(sharesOf(service, 100)['a']).toBeGreaterThan(0);
  });

  test('ejects at most half of the instances', async () => {
    await using env = await setup({ a: {}, b: {}, c: {}, d: {} });
    const service = await env.service({ policy: 'round-robin' });
    for (const id of ['a', 'b', 'c']) failAt(service, id, 3);
    expect(Object.keys(sharesOf(service, 100)).toSorted()).toEqual(['c', 'd']);
  });

  test('opens at once on a refused connection, and is bypassed if all instances refuse', async () => {
    const refused = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
    await using env = await setup({ a: {}, b: {} });
    const service = await env.service({ policy: 'round-robin' });
    failAt(service, 'a', 1, new TypeError('fetch failed', { cause: refused }));
    expect(Object.keys(sharesOf(service, 100))).toEqual(['b']);
    failAt(service, 'b', 1, refused);
    expect(Object.keys(sharesOf(service, 100)).toSorted()).toEqual(['a', 'b']);
  });

  test('opens when one request in four fails', async () => {
    await using env = await setup({ a: {}, b: {}, c: {} });
    const service = await env.service({ policy: 'round-robin' });
    let picks = 0;
    for (let call = 0; call < 60; call += 1) {
      using it = service.pick();
      if (it.instance.id !== 'a') continue;
      picks += 1;
      if (picks % 4 === 0) it.fail();
    }
    // Counted from the first failure; the rate needs at least ten samples.
    expect(picks).toBe(16);
    expect(service.explain()).toBe('3 registered: 1 open breaker in this client');
  });

  test('probes again if the application never ended the previous probe', async () => {
    await using env = await setup({ a: {}, b: {}, c: {} });
    const service = await env.service({ policy: 'round-robin' });
    failAt(service, 'a', 3);
    await env.registry.advance(10_000);
    expect(Array.from({ length: 3 }, () => service.pick().instance.id)).toContain('a');
    expect(sharesOf(service, 100)['a']).toBeUndefined();
    await env.registry.advance(10_000);
    expect(sharesOf(service, 100)['a']).toBeGreaterThan(0.3);
  });

  test('resets when the id is re-registered', async () => {
    await using env = await setup({ a: {}, b: {}, c: {} });
    const service = await env.service({ policy: 'round-robin' });
    const before = Array.from({ length: 12 }, () => service.pick());
    env.put('a', { metadata: { process: '2' } });
    await env.registry.advance(0);
    for (const it of before) {
      if (it.instance.id === 'a') it.fail();
      it[Symbol.dispose]();
    }
    expect(service.explain()).toBe('3 registered');
  });

  test('closes on the first success when all instances were ejected', async () => {
    const refused = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
    await using env = await setup({ a: {}, b: {} });
    const service = await env.service({ policy: 'round-robin' });
    for (const id of ['a', 'b']) failAt(service, id, 1, refused);
    await env.registry.advance(1000);
    for (let call = 0; call < 4; call += 1) {
      using it = service.pick();
      if (it.instance.id === 'b') it.fail(refused);
    }
    expect(sharesOf(service, 100)).toEqual({ a: expect.closeTo(1) });
  });

  test('opens on failures in the middle of responses', async () => {
    await using env = await setup({ a: {}, b: {}, c: {} });
    const service = await env.service({ policy: 'round-robin' });
    for (let call = 0; call < 60; call += 1) {
      using it = service.pick();
      it.answered();
      if (it.instance.id === 'a') it.fail();
    }
    expect(service.explain()).toBe('3 registered: 1 open breaker in this client');
  });
});
