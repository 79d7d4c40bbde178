// The shares of namespaces and teams in the replicated state, which a restarted node must agree on.
import { expect, test } from 'vitest';
import {
  type CommandBody,
  decodeCommand,
  encodeCommand,
  registryDefaults,
} from '../../../../../src/core/registry/index.ts';
import { SHARES_LEVEL } from '../../../../../src/shared/model/levels/replay-levels.ts';
import { fixtureOf } from '../access-fixture.ts';
import {
  commandOf,
  deregister,
  type ItemFields,
  register,
  registerBatch,
  rev,
  type Session,
  sessionOf,
  setStatus,
} from '../fixtures.ts';

const SHARES = { maxInstances: 20, reserveShares: true };
const batch = (
  namespace: string,
  length: number,
  fields: (at: number) => ItemFields = () => ({}),
): CommandBody =>
  registerBatch(
    ...Array.from({ length }, (_, at) => ({
      namespace,
      instanceId: `i${at}`,
      port: at + 1,
      ...fields(at),
    })),
  );
const positions = ({ registry }: Session, namespace: string, instanceId = ''): readonly number[] =>
  registry.journal.find(
    { namespace, serviceName: '', instanceId, sinceMs: 0, view: undefined },
    Infinity,
    1000,
  );

test.for([{}, { grant: rev(3) }])('a log entry with %o carries the setting', (header) => {
  const command = commandOf(deregister('a'), {
    ...header,
    limits: { ...registryDefaults, ...SHARES },
  });
  expect(decodeCommand(encodeCommand(command))).toEqual(command);
});

test.for([
  [false, SHARES_LEVEL],
  [true, SHARES_LEVEL - 1],
] as const)(
  'with the setting %s at level %i, one namespace may use all instances',
  ([reserveShares, level]) => {
    const { apply, registry } = sessionOf({ ...SHARES, reserveShares }, undefined, level);
    apply(batch('shop', 15));
    expect(registry.nearLimits()).toEqual([]);
    apply(batch('shop', 16));
    expect(registry.nearLimits()).toMatchObject([{ owner: 'shop', used: 16, max: 20 }]);
    expect(apply(batch('shop', 20)).result.kind).toBe('registered');
  },
);

test('a share counts bytes, and a namespace above it can still update its instances', () => {
  const first = sessionOf(SHARES, undefined, SHARES_LEVEL);
  const large = { tags: ['x'.repeat(1024)] };
  first.apply(batch('shop', 5));
  first.apply(batch('shop', 5, () => large));
  for (const { apply } of [first, sessionOf(SHARES, first.contents(), SHARES_LEVEL)]) {
    expect(apply(register({ namespace: 'shop' })).result).toMatchObject({
      namespace: 'shop',
      limit: 10,
    });
    expect(apply(batch('bank', 5)).result.kind).toBe('registered');
    expect(apply(batch('bank', 1, () => large)).result.kind).toBe('tooManyInstances');
    expect(apply(batch('shop', 5, () => ({ ...large, version: '2' }))).result.kind).toBe(
      'registered',
    );
  }
});

test('services beyond their share of the virtual addresses wait, and delay no others', () => {
  const { apply, registry } = sessionOf({ reserveShares: true }, undefined, SHARES_LEVEL);
  const { virtualIps } = registry;
  const range = { first: 0x7f_40_00_00, bits: 28 };
  apply(batch('shop', 20, (at) => ({ serviceName: `s${at}` })));
  apply(batch('web', 1));
  apply({ kind: 'allocateVirtualAddresses', range });
  apply(register({ namespace: 'shop' }));
  apply(batch('bank', 1));
  expect([virtualIps.hasAnyIn('web'), virtualIps.hasAnyIn('bank'), virtualIps.waiting]).toEqual([
    true,
    true,
    14,
  ]);
  expect(virtualIps.needsAllocationCommand(range, 0)).toBe(false);
  expect(registry.nearLimits()).toMatchObject([{ resource: 'addresses', owner: 'shop', used: 7 }]);
  apply({ kind: 'allocateVirtualAddresses', range: { ...range, bits: 24 } });
  expect(virtualIps.waiting).toBe(0);
});

test('retained maintenance mode survives that of another namespace', () => {
  const { apply, registry } = sessionOf({}, undefined, SHARES_LEVEL);
  for (let at = 0; at <= 10_000; at++) {
    const [namespace, instanceId] = [at === 0 ? 'bank' : 'shop', `i${at}`];
    apply(register({ namespace, instanceId }));
    for (const body of [setStatus(instanceId, { maintenance: true }), deregister(instanceId)])
      apply(Object.assign(body, { namespace }));
  }
  apply(batch('bank', 1));
  apply(batch('shop', 3));
  const records = [
    registry.get('bank', 'i0'),
    registry.get('shop', 'i1'),
    registry.get('shop', 'i2'),
  ];
  expect(records.map((record) => record?.maintenance)).toEqual([true, false, true]);
}, 60_000);

test('a restarted node evicts the same deduplication entries', () => {
  const limits = { dedupEntries: 7 };
  const live = fixtureOf(
    { a: 'all:*', b: 'all:*', c: 'all:*' },
    sessionOf(limits, undefined, SHARES_LEVEL),
  );
  for (const [at, name] of 'cbbbaaacacbcccabbbbaac'.split('').entries()) {
    const loaded = sessionOf(limits, live.contents(), SHARES_LEVEL);
    for (const { apply } of [live, loaded])
      apply(register(), { ...live.as(name), requestId: `r${at}` });
    expect(loaded.registry.meta()).toEqual(live.registry.meta());
  }
});

const churn = ({ apply }: Session, rounds: number): void => {
  for (let at = 0; at < rounds; at++) {
    apply(register({ namespace: 'bank', version: `${at}` }));
    apply(batch('shop', 127, () => ({ version: `${at}` })));
  }
};

test('the journal keeps the last blocks of a namespace, also after a restart', () => {
  const live = sessionOf({}, undefined, SHARES_LEVEL);
  churn(live, 40);
  const flood = ['a', 'b'].map((version) => batch('shop', 1000, () => ({ version })));
  for (let round = 0; round < 51; round++) for (const body of flood) live.apply(body);
  const loaded = sessionOf({}, live.contents(), SHARES_LEVEL);
  for (const session of [live, loaded]) {
    expect(positions(session, 'bank')).toHaveLength(32);
    // The changes of `shop` in those blocks are followed by a gap.
    expect(positions(session, 'shop', 'i0').at(-1)).toBeGreaterThan(40 * 128);
    churn(session, 5);
    expect(positions(session, 'bank')).toHaveLength(32);
    expect(session.registry.journal.block(8 * 128)).toBeUndefined();
  }
  expect(loaded.registry.meta()).toEqual(live.registry.meta());
  expect(loaded.registry.journal.oldestRevision).toBe(live.registry.journal.oldestRevision);
}, 60_000);

test('a service can come back after another namespace has reduced its share', () => {
  const { apply } = sessionOf(SHARES, undefined, SHARES_LEVEL);
  const add = (instanceId: string, fields?: ItemFields): string =>
    apply(register({ namespace: 'shop', serviceName: 'billing', instanceId, ...fields })).result
      .kind;
  add('standby', { lifecycle: 'starting' });
  apply(batch('shop', 9));
  apply(batch('bank', 3));
  expect([add('new', { serviceName: 'new' }), add('a'), add('b')]).toEqual([
    'tooManyInstances',
    'registered',
    'tooManyInstances',
  ]);
});
