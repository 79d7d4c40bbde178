// Load balancing under a traffic split: each subset gets its share whatever its size, speed or zone,
// and the policy applies within it.
import { describe, expect, test } from 'vitest';
import type { Picked } from '../../../../src/client/balancer/picked.ts';
import { Picker } from '../../../../src/client/balancer/picker.ts';
import { type PolicyName, policyNames } from '../../../../src/client/balancer/policies.ts';
import { EndpointGroups } from '../../../../src/client/balancer/endpoint-groups.ts';
import { Endpoint } from '../../../../src/client/balancer/endpoint.ts';
import { subsetsOf } from '../../../../src/client/balancer/subsets.ts';
import { instanceFrom } from '../../../../src/client/discovery/instance.ts';
import { FilteredView } from '../../../../src/client/discovery/filtered-view.ts';
import { WatchedService } from '../../../../src/client/discovery/watched-service.ts';
import { ManualClock } from '../../../../src/client/testing/manual-clock.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { seededRandom } from '../../../../src/shared/lib/random.ts';
import { instanceMessage } from '../../../support/instance-message.ts';

const REQUESTS = 10_000;

interface Member {
  readonly version: string;
  readonly zone?: string;
  readonly weight?: number;
  /** The mean response time. Default: 5. Infinity means that connections are refused. */
  readonly responseMs?: number;
}

const many = (count: number, member: Member): Member[] =>
  Array.from({ length: count }, () => member);

/** The records of a service with 10% for v2. The index of a member is its id. */
const splitRecords = (members: readonly Member[]) =>
  members.map(({ version, zone = '', weight = 100 }, index) => {
    const subset = members.filter((other) => other.version === version);
    const sum = subset.reduce((total, other) => total + (other.weight ?? 100), 0);
    const instance = instanceMessage({
      instance_id: String(index),
      version,
      subset: version,
      zone,
      port: 8000 + index,
      revision: String(members.length),
      weight: Math.round((600 * (version === 'v2' ? 10 : 90) * weight) / sum),
      registered_weight: weight,
    });
    return { kind: 'PUT', instance, reason: '', actor: '' } as const;
  });

const fetchChecks = (): Promise<[]> => Promise.resolve([]);

function watched(runtime: ManualClock) {
  const closed = new AbortController().signal;
  const parts = { namespace: 'default', name: 'pay', runtime, closed, fetchChecks };
  const service = new WatchedService(parts);
  return { service, view: new FilteredView(service, { tags: [], port: undefined }, runtime) };
}

interface Load {
  readonly policy: PolicyName;
  readonly inFlight?: number;
  readonly zone?: string;
  readonly hasKeys?: boolean;
  /** The number of members, from the first, that exist before the others join. Default: all. */
  readonly initial?: number;
}

/** The percentage of the requests that each member receives from a closed loop. */
function percentages(members: readonly Member[], load: Load): number[] {
  const { policy, inFlight = 1, zone, hasKeys = false, initial } = load;
  const random = seededRandom(inFlight);
  const runtime = new ManualClock();
  let nowMs = 0;
  runtime.now = () => nowMs;
  runtime.random = () => random.next();
  const { service, view } = watched(runtime);
  service.applySnapshot(1, splitRecords(members.slice(0, initial)));
  const picker = new Picker({ view, runtime, policy, zone });
  service.apply(2, splitRecords(members));
  const shares = members.map(() => 0);
  const open: { readonly picked: Picked; readonly endMs: number }[] = [];
  for (let count = 0; count < REQUESTS; count += 1) {
    const picked = picker.pick(undefined, hasKeys ? `user-${count}` : undefined);
    if (picked === undefined) throw new Error('no instance was picked');
    const index = Number(picked.instance.id);
    shares[index] = (shares[index] ?? 0) + 100 / REQUESTS;
    const { responseMs = 5 } = members[index] ?? {};
    if (responseMs === Number.POSITIVE_INFINITY) {
      picked.fail(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }));
      picked[Symbol.dispose]();
      continue;
    }
    open.push({ picked, endMs: nowMs + responseMs * (0.5 + random.next()) });
    open.sort((left, right) => right.endMs - left.endMs);
    const done = open.length < inFlight ? undefined : open.pop();
    nowMs = done?.endMs ?? nowMs;
    done?.picked.answered();
    done?.picked[Symbol.dispose]();
  }
  return shares;
}

function expectTenPercent(members: readonly Member[], load: Load): number[] {
  const shares = percentages(members, load);
  const canary = shares.reduce(
    (sum, one, at) => sum + (members[at]?.version === 'v2' ? one : 0),
    0,
  );
  expect.soft(Math.abs(canary - 10), `${canary}% of ${JSON.stringify(load)}`).toBeLessThan(2);
  return shares;
}

const [V1, V2] = [{ version: 'v1' }, { version: 'v2' }];

describe.for(policyNames)('%s gives a canary its 10%%', (policy) => {
  test.for([
    [1, 1, 50],
    // All weights are equal.
    [9, 1, 50],
    [2, 7, 0.5],
    [30, 2, 5],
  ] as const)(
    'with %i other instances, %i canaries and %d ms',
    ([stable, canaries, responseMs]) => {
      const members = [...many(stable, V1), ...many(canaries, { ...V2, responseMs })];
      for (const inFlight of [1, 4, 32]) expectTenPercent(members, { policy, inFlight });
    },
  );

  test('from every zone, and keeps the other requests in the zone', () => {
    const members = [
      { ...V1, zone: 'a' },
      { ...V1, zone: 'b' },
      { ...V2, zone: 'b' },
    ];
    expect(expectTenPercent(members, { policy, zone: 'a' })[1]).toBe(0);
    expect(expectTenPercent(members, { policy, zone: 'b' })[0]).toBe(0);
  });

  test('while other instances are in slow start', () => {
    expectTenPercent([V2, ...many(4, V1)], { policy, inFlight: 32, initial: 2 });
  });

  test('while one of its instances refuses connections', () => {
    expectTenPercent([V1, V2, { ...V2, responseMs: Number.POSITIVE_INFINITY }], { policy });
  });

  test('unless all of them do', () => {
    const [canary] = percentages([{ ...V2, responseMs: Number.POSITIVE_INFINITY }, V1], { policy });
    expect(canary).toBeLessThan(0.1);
  });
});

test.for([
  ['balanced', 2],
  ['least-connections', 5],
] as const)('%s avoids a slow instance within a subset of unequal weights', ([policy, limit]) => {
  const members = [{ ...V1, weight: 70, responseMs: 50 }, V1, { ...V1, weight: 110 }, V2];
  const [slow] = expectTenPercent(members, { policy, inFlight: 32 });
  expect(slow).toBeLessThan(limit);
});

test('session affinity gives a canary 10% of the keys', () => {
  expectTenPercent([...many(3, V1), ...many(2, V2)], { policy: 'balanced', hasKeys: true });
});

test.for([
  [{ status: 'STARTING', registered_weight: 100 }, 'at 0% of the split'],
  [{ status: 'STARTING', registered_weight: 100, lifecycle: 'STARTING' }, 'starting'],
  [{ status: 'STARTING', registered_weight: 100, copy_of: 'a' }, 'starting or at 0% of the split'],
  [{ status: 'UNHEALTHY', copy_of: 'a' }, 'unhealthy'],
] as const)('explain() describes %j as %s', ([fields, reason]) => {
  const { service, view } = watched(new ManualClock());
  service.watchStatus = { live: true, lastMessageMs: 0 };
  service.apply(1, [{ kind: 'PUT', instance: instanceMessage(fields), reason: '', actor: '' }]);
  expect(view.explain()).toBe(`1 registered: 1 ${reason}`);
});

/** Three records without a split. The first has a new version in each revision. */
const plainRecords = (revision: number) =>
  splitRecords([{ version: `v${revision}` }, V1, V1]).map((change) => ({
    ...change,
    instance: { ...change.instance, revision: `${revision}`, weight: 100, registered_weight: 0 },
  }));

test('without a split, a change of version does not disturb the rotation', () => {
  const runtime = new ManualClock();
  runtime.random = () => 0;
  const { service, view } = watched(runtime);
  service.applySnapshot(1, plainRecords(1));
  const picker = new Picker({ view, runtime, policy: 'least-connections', zone: undefined });
  const ids = [2, 3, 4].map((revision) => {
    service.apply(revision, plainRecords(revision));
    using picked = picker.pick();
    return picked?.instance.id;
  });
  expect(new Set(ids)).toEqual(new Set(['0', '1', '2']));
});

test('a named subset stays one subset although its weights differ', () => {
  const endpoints = (['rest', '1', 'rest'] as const).map((subset, at) => {
    const record = instanceMessage({ subset, weight: 500 + 50 * at, registered_weight: 100 });
    return new Endpoint(instanceFrom(record), 0);
  });
  const groups = new EndpointGroups(false);
  for (const endpoint of endpoints) groups.add(endpoint);
  expect(subsetsOf(groups.all, undefined).map(({ weight }) => weight)).toEqual([550, 1100]);
});

test('a change of one instance reads no other than those picked', () => {
  const runtime = new ManualClock();
  const { service, view } = watched(runtime);
  const records = splitRecords([...many(90, { version: 'v1' }), ...many(10, { version: 'v2' })]);
  service.applySnapshot(1, records);
  const picker = new Picker({ view, runtime, policy: 'random', zone: 'a' });
  picker.pick();
  const read = new Set<string>();
  for (const instance of view.instances) {
    const { id } = instance;
    for (const [field, value] of Object.entries<unknown>({ ...instance })) {
      Object.defineProperty(instance, field, { get: () => read.add(id) && value });
    }
  }
  const change = (revision: number, fields: object): void => {
    const first = defined(records[0], 'a record');
    const instance = { ...first.instance, revision: String(revision), ...fields };
    service.apply(revision, [{ ...first, instance }]);
  };
  change(200, { metadata: { build: '2' } });
  picker.pick();
  expect(read.size).toBeLessThanOrEqual(2);
  expect(picker.instanceWith('0')?.metadata).toEqual({ build: '2' });
  change(201, { status: 'DRAINING' });
  picker.pick();
  expect(read.size).toBeLessThanOrEqual(3);
  expect([picker.size, view.instances.length]).toEqual([99, 99]);
  expect(Array.from({ length: 500 }, () => picker.pick()?.instance.id)).not.toContain('0');
});

test('after any series of changes, each instance gets its share by weight', () => {
  const runtime = new ManualClock();
  const { service, view } = watched(runtime);
  const picker = new Picker({ view, runtime, policy: 'round-robin', zone: undefined });
  const random = seededRandom(7);
  let nowMs = 0;
  runtime.now = () => nowMs;
  for (let revision = 1; revision <= 300; revision++) {
    const instance = instanceMessage({
      instance_id: String(random.integer(0, 11)),
      port: random.integer(1, 2),
      weight: random.integer(1, 3),
      revision: String(revision),
    });
    const kind = random.next() < 0.3 ? 'REMOVE' : 'PUT';
    service.apply(revision, [{ kind, instance, reason: '', actor: '' }]);
    if (revision % 10 !== 0) continue;
    // Slow start ends.
    nowMs += 10_000;
    const total = view.instances.reduce((sum, { weight }) => sum + weight, 0);
    const picks = Array.from({ length: 50 * total }, () => picker.pick()?.instance);
    expect(new Set(picks)).toEqual(new Set(view.instances));
    for (const one of view.instances) {
      const count = picks.filter((picked) => picked === one).length;
      expect(Math.abs(count - 50 * one.weight)).toBeLessThan(10);
    }
  }
});
