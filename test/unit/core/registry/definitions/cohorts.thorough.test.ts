// Splits of a large service, which are planned by cohort. The tests count records, not time.
import { expect, test } from 'vitest';
import { MIN_LEVEL, NEWEST_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import { runSteps } from '../../../../../src/shared/scheduling/time-slicing.ts';
import { type CommandBody, type Subset } from '../../../../../src/core/registry/index.ts';
import { deregister, type ItemFields, register, registerBatch } from '../fixtures.ts';
import {
  definitionOf,
  finish,
  instancesOf,
  MEMBER_LIMIT,
  newSession,
  put,
  subset,
  undefine,
} from './definition-fixture.ts';

const SIZE = 4000;

const fieldsOf = (at: number): ItemFields => ({
  serviceName: 'web',
  instanceId: `i-${at}`,
  port: 1 + at,
  version: at % 100 === 0 ? 'v3' : at % 3 === 0 ? 'v2' : 'v1',
  weight: at % 7 === 0 ? 300 : 100,
  lifecycle: at % 50 === 1 ? 'draining' : 'serving',
});

/** The follower applies the same entries, and has prepared no index for them. */
function replicas(level = NEWEST_LEVEL) {
  const [leader, follower] = [newSession(level), newSession(level)];
  const { registry } = leader;
  const changes: number[] = [];
  const apply = (body: CommandBody): void => {
    changes.push(leader.apply(body).group?.changes.length ?? 0);
    follower.apply(body);
  };
  const write = (body: CommandBody): readonly number[] => {
    changes.length = 0;
    apply(body);
    finish({ registry, apply }, MEMBER_LIMIT);
    expect(follower.registry.meta()).toEqual(registry.meta());
    return changes;
  };
  write(registerBatch(...Array.from({ length: SIZE }, (_, at) => fieldsOf(at))));
  return { registry, write, split: (...split: Subset[]) => write(put(registry, { split })) };
}

const registered = ({ instanceId }: { instanceId: string }): number =>
  fieldsOf(Number(instanceId.slice(2))).weight ?? 0;

/** Checks the share of each version, and each instance's part of that. */
function expectShares(
  { registry }: ReturnType<typeof replicas>,
  shares: Record<string, number>,
): void {
  const healthy = instancesOf(registry).filter(({ status }) => status === 'healthy');
  const total = healthy.reduce((all, { weight }) => all + weight, 0);
  const versions = Map.groupBy(healthy, ({ version }) => version);
  expect([...versions.keys()].toSorted()).toEqual(Object.keys(shares));
  for (const [version, members] of versions) {
    const own = members.reduce((all, { weight }) => all + weight, 0);
    expect(Math.abs((100 * own) / total - (shares[version] ?? 0))).toBeLessThanOrEqual(0.25);
    const factor = own / members.reduce((all, one) => all + registered(one), 0);
    const isUnfair = (one: (typeof members)[number]): boolean =>
      Math.abs(one.weight - factor * registered(one)) >
      Math.max(1.05, 0.21 * factor * registered(one));
    expect(members.filter(isUnfair)).toEqual([]);
  }
}

test('each split gives its shares in bounded entries, and repeating it writes nothing', () => {
  const cluster = replicas();
  for (const [v2, v3] of [
    [10, 1],
    [11, 1],
    [60, 0],
    [0, 5],
    [30, 30],
  ] as const) {
    const entries = cluster.split(subset('v2', v2), subset('v3', v3));
    expect(Math.max(...entries)).toBeLessThan(520);
    expect(entries.reduce((all, one) => all + one)).toBeLessThanOrEqual(SIZE);
    expectShares(cluster, { v1: 100 - v2 - v3, ...(v2 && { v2 }), ...(v3 && { v3 }) });
    expect(cluster.split(subset('v2', v2), subset('v3', v3))).toEqual([0]);
  }
  cluster.write(undefine());
  expect(cluster.registry.definitions.list('*')).toEqual([]);
  expect(new Set(instancesOf(cluster.registry).map(({ weight }) => weight))).toEqual(
    new Set([100, 300]),
  );
});

test('the shares hold while instances join and leave, at a few writes for each', () => {
  const cluster = replicas();
  cluster.split(subset('v2', 10), subset('v3', 1));
  let writes = 0;
  for (let at = 0; at < 300; at++) {
    const body = at % 3 === 0 ? register(fieldsOf(SIZE + 2 + at)) : deregister(`i-${at}`);
    for (const count of cluster.write(body)) writes += count;
  }
  expect(writes).toBeLessThan(300 * 20);
  expectShares(cluster, { v1: 89, v2: 10, v3: 1 });
});

test('the status and the preview equal those that are computed from each member', () => {
  const [byCohort, byMember] = [NEWEST_LEVEL, MIN_LEVEL].map((level) => {
    const { registry, split } = replicas(level);
    split(subset('v2', 10));
    const next = put(registry, { split: [subset('v2', 40), subset('v3', 0)] });
    const result = registry.definitions.preview(next, { actor: '', unixTimeMs: 0 });
    return {
      status: registry.definitions.status('default', 'web'),
      preview: result.kind === 'definitionWritten' && result.status,
      traffic: registry.definitions
        .previewTraffic(next)
        .map(({ version, before, after }) => `${version} ${before.toFixed(2)} ${after.toFixed(2)}`)
        .toSorted(),
    };
  });
  expect(byCohort).toEqual(byMember);
});

test('an index that is built while the service changes gives the same weights', () => {
  const cluster = replicas();
  const split = [subset('v2', 10), subset('v3', 1)];
  const steps = cluster.registry.definitions.scan(definitionOf({ split }));
  for (let at = 0; at < 8; at++) {
    steps.next();
    cluster.write(deregister(`i-${at * 431}`));
    cluster.write(register({ ...fieldsOf(at * 397 + 5), version: 'v2' }));
  }
  runSteps(steps);
  cluster.split(...split);
  expectShares(cluster, { v1: 89, v2: 10, v3: 1 });
});
