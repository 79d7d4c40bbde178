// Virtual addresses are unique and stay stable while the service exists, across changes of
// instances, range and level, and across restarts.
import { describe, expect, test } from 'vitest';
import type { Ipv4Range } from '../../../../../src/shared/net/address/ipv4.ts';
import type { CommandBody } from '../../../../../src/core/registry/index.ts';
import { deregister, register, registerBatch, sessionOf } from '../fixtures.ts';
import { DAY_MS } from '../naive-registry.ts';

type Session = ReturnType<typeof sessionOf>;

/** 127.64.0.0/12 */
const WIDE: Ipv4Range = { first: 0x7f_40_00_00, bits: 12 };
/** 10.1.2.16/28: 14 addresses. */
const SMALL: Ipv4Range = { first: 0x0a_01_02_10, bits: 28 };
const OTHER: Ipv4Range = { first: 0x0a_02_00_00, bits: 24 };

const allocate = (range = WIDE): CommandBody => ({ kind: 'allocateVirtualAddresses', range });
const put = (instanceId: string, serviceName = 'web', port = 80, ports = {}): CommandBody =>
  register({ instanceId, serviceName, port, ports: new Map(Object.entries(ports)) });
const entryOf = ({ registry }: Session, serviceName = 'web') =>
  registry.virtualIps.of('default', serviceName);
const addressOf = (session: Session, serviceName?: string): string | undefined =>
  entryOf(session, serviceName)?.address;

function sessionAt(range: Ipv4Range | undefined = WIDE): Session {
  const session = sessionOf({}, undefined, 4);
  session.apply(allocate(range));
  return session;
}

/** Asserts that a restart or snapshot preserves the addresses. */
function expectSameAfterRestart(session: Session): void {
  const restarted = sessionOf({}, session.contents());
  const names = Array.from({ length: 20 }, (_, at) => `s${at}`);
  for (const name of ['web', 'api', ...names]) {
    expect(entryOf(restarted, name)).toEqual(entryOf(session, name));
  }
  const { waiting, taken, capacity } = session.registry.virtualIps;
  expect(restarted.registry.virtualIps).toMatchObject({ waiting, taken, capacity });
  expect(restarted.registry.meta()).toEqual(session.registry.meta());
}

describe('a service', () => {
  test('has the named ports of every instance of a batch', () => {
    const session = sessionAt();
    session.apply(
      registerBatch(
        { instanceId: 'a', serviceName: 'web', port: 80 },
        { instanceId: 'b', serviceName: 'web', port: 80, ports: new Map([['admin', 81]]) },
        { instanceId: 'c', serviceName: 'api', port: 80, ports: new Map([['metrics', 81]]) },
        { instanceId: 'd', serviceName: 'web', port: 80, ports: new Map([['probe', 81]]) },
      ),
    );
    expect([...(entryOf(session)?.ports.keys() ?? [])]).toEqual(['admin', 'probe']);
    expect([...(entryOf(session, 'api')?.ports.keys() ?? [])]).toEqual(['metrics']);
  });

  test('gets address and port with its first registration, and keeps both', () => {
    const session = sessionAt();
    session.apply(put('a', 'web', 80, { admin: 81 }));
    const first = entryOf(session);
    expect(first).toMatchObject({ port: 80, ports: new Map([['admin', 81]]) });
    expect(first?.address).toMatch(/^127\.(6[4-9]|7\d)\.\d+\.\d+$/);
    session.apply(put('b', 'web', 9080, { admin: 9081, metrics: 9082 }));
    session.apply(deregister('a'));
    const ports = new Map([
      ['admin', 81],
      ['metrics', 9082],
    ]);
    expect(entryOf(session)).toEqual({ ...first, ports });
    expect(session.registry.virtualIps.at(first?.address ?? '')).toEqual(entryOf(session));
    const [summary] = session.registry.services('default', undefined, 10).services;
    expect(summary?.virtualAddress).toEqual(entryOf(session));
    expectSameAfterRestart(session);
  });

  test('takes the port of the first instance of a batch', () => {
    const session = sessionAt();
    const [first, second] = ['z', 'a'].map((instanceId, at) => ({ instanceId, port: at + 1 }));
    const serviceName = 'web';
    session.apply(registerBatch({ ...first, serviceName }, { ...second, serviceName }));
    expect(entryOf(session)?.port).toBe(1);
  });

  test('keeps its address for a day after its last instance is removed', () => {
    const session = sessionAt();
    session.apply(put('a'));
    const address = addressOf(session);
    session.apply(deregister('a'), { registryTimeMs: 1000 });
    expect(addressOf(session)).toBe(address);
    expectSameAfterRestart(session);
    // Re-registered in time, with another port: the entry is unchanged and the timer resets.
    session.apply(put('a', 'web', 81), { registryTimeMs: DAY_MS + 999 });
    expect(entryOf(session)).toMatchObject({ address, port: 80 });
    session.apply(allocate(), { registryTimeMs: 3 * DAY_MS });
    expect(addressOf(session)).toBe(address);
    session.apply(deregister('a'), { registryTimeMs: 3 * DAY_MS });
    session.apply(allocate(), { registryTimeMs: 4 * DAY_MS - 1 });
    expect(addressOf(session)).toBe(address);
    const restarted = sessionOf({}, session.contents());
    for (const one of [session, restarted]) {
      one.apply(allocate(), { registryTimeMs: 4 * DAY_MS });
      expect(addressOf(one)).toBeUndefined();
      expect(one.registry.virtualIps).toMatchObject({ taken: 0, waiting: 0 });
    }
    expectSameAfterRestart(session);
  });

  test('keeps its ports, its reverse entry and an intact record while it is empty', () => {
    const session = sessionAt();
    session.apply(put('a', 'web', 65_535, { admin: 200 }));
    const entry = entryOf(session);
    session.apply(deregister('a'), { registryTimeMs: 2 ** 40 });
    for (const one of [session, sessionOf({}, session.contents())]) {
      expect(entryOf(one)).toEqual(entry);
      expect(one.registry.virtualIps.at(entry?.address ?? '')).toEqual(entry);
      expect([one.registry.scrub(100), one.registry.scrubPasses]).toEqual([0, 1]);
    }
  });

  test('that became empty first loses its address first, also after a restart', () => {
    const session = sessionAt();
    // Deliberately not in name order.
    for (const name of ['web', 'api']) session.apply(put(name, name));
    session.apply(deregister('web'), { registryTimeMs: 1 });
    session.apply(deregister('api'), { registryTimeMs: 2 });
    const restarted = sessionOf({}, session.contents());
    for (const one of [session, restarted]) {
      one.apply(allocate(), { registryTimeMs: DAY_MS + 1 });
      expect([addressOf(one), typeof addressOf(one, 'api')]).toEqual([undefined, 'string']);
    }
    expect(restarted.registry.meta()).toEqual(session.registry.meta());
  });

  test('keeps its address when its instance moves to another service', () => {
    const session = sessionAt();
    session.apply(put('a', 'web'));
    const web = addressOf(session);
    session.apply(put('a', 'api'));
    const api = addressOf(session, 'api');
    expect(api).not.toBe(web);
    expect(addressOf(session)).toBe(web);
    session.apply(put('a', 'web'), { registryTimeMs: DAY_MS - 1 });
    expect([addressOf(session), addressOf(session, 'api')]).toEqual([web, api]);
    expectSameAfterRestart(session);
  });
});

describe('the range', () => {
  test('when full leaves a service without an address until one is freed', () => {
    const session = sessionAt(SMALL);
    for (let at = 0; at < 16; at++) session.apply(put(`i${at}`, `s${at}`));
    const given = Array.from({ length: 16 }, (_, at) => addressOf(session, `s${at}`));
    const last = given.slice(0, 14).map((address) => Number(address?.split('.')[3]));
    // Neither 10.1.2.16 nor 10.1.2.31.
    expect(last.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 14 }, (_, at) => at + 17));
    expect(given.slice(14)).toEqual([undefined, undefined]);
    expect(session.registry.virtualIps).toMatchObject({ waiting: 2, taken: 14, capacity: 14 });
    expectSameAfterRestart(session);
    session.apply(deregister('i3'));
    session.apply(deregister('i15'));
    expect(session.registry.virtualIps.waiting).toBe(1);
    session.apply(allocate(SMALL), { registryTimeMs: DAY_MS });
    expect(addressOf(session, 's14')).toBe(given[3]);
    expect(session.registry.virtualIps).toMatchObject({ waiting: 0, taken: 14 });
    expectSameAfterRestart(session);
  });

  test('when changed applies only to new services', () => {
    const session = sessionAt(SMALL);
    for (let at = 0; at < 15; at++) session.apply(put(`i${at}`, `s${at}`));
    const before = addressOf(session, 's0');
    session.apply(allocate(OTHER));
    expect(addressOf(session, 's0')).toBe(before);
    expect(addressOf(session, 's14')).toMatch(/^10\.2\.0\.\d+$/);
    expect(session.registry.virtualIps).toMatchObject({ waiting: 0, taken: 1, capacity: 254 });
    expectSameAfterRestart(session);
  });

  test('never assigns an address that ends in .0 or .255', () => {
    const session = sessionAt({ first: 0x0a_02_00_00, bits: 22 });
    for (let at = 0; at < 1016; at++) session.apply(put(`i${at}`, `n${at}`));
    const given = Array.from({ length: 1016 }, (_, at) => addressOf(session, `n${at}`) ?? '');
    expect(new Set(given).size).toBe(1016);
    expect(given.filter((address) => /\.(0|255)$/.test(address))).toEqual([]);
    expect(given.every((address) => /^10\.2\.[0-3]\.\d+$/.test(address))).toBe(true);
  });
});

describe('below level 4', () => {
  test('no service has an address; existing services get one when the level is raised', () => {
    const session = sessionOf({}, undefined, 3);
    for (let at = 0; at < 1500; at++) session.apply(put(`i${at}`, `s${at % 1200}`, 1000 + at));
    session.apply(put('late', 's7', 1, { admin: 9 }));
    expect(session.registry.virtualIps).toMatchObject({ waiting: 0, taken: 0 });
    expect([...session.contents().records].filter(({ key }) => key.startsWith('v/'))).toEqual([]);
    session.registry.raiseLevel(4);
    const restarted = sessionOf({}, session.contents());
    for (const one of [session, restarted]) {
      expect(one.registry.virtualIps.waiting).toBe(1200);
      while (one.registry.virtualIps.needsAllocationCommand(WIDE, 0)) one.apply(allocate());
      expect(one.registry.virtualIps).toMatchObject({ waiting: 0, taken: 1200 });
      // The port of the oldest registration, not of the lowest id.
      expect(entryOf(one, 's7')).toMatchObject({ port: 1007, ports: new Map([['admin', 9]]) });
    }
    expect(restarted.registry.meta()).toEqual(session.registry.meta());
  });
});
