// SDKs of 0.3.0 infer a subset from the ratio of weight to registered weight, and prefer their zone
// only within a subset. Instances in several zones therefore need the same ratio.
import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import {
  PORT_SHARES_LEVEL,
  PROTECTION_LEVEL,
} from '../../../../../src/shared/model/levels/replay-levels.ts';
import type { CommandBody } from '../../../../../src/core/registry/index.ts';
import { deregister, register, registerBatch } from '../fixtures.ts';
import {
  finish,
  instancesOf,
  MEMBER_LIMIT,
  newSession,
  put,
  subset,
} from './definition-fixture.ts';
import { range } from './tenant-fixture.ts';

const instance = (at: number) => ({
  serviceName: 'web',
  instanceId: `i${at}`,
  version: 'v1',
  zone: `z${at % 3}`,
});

function splitService(size: number, percent: number, level = NEWEST_LEVEL) {
  const session = newSession(level);
  const write = (body: CommandBody): void => {
    session.apply(body);
    finish(session, MEMBER_LIMIT);
  };
  write(registerBatch(...range(size).map(instance)));
  write(register({ serviceName: 'web', instanceId: 'canary', version: 'v2' }));
  write(put(session.registry, { split: [subset('v2', percent)] }));
  const check = (): void => {
    const all = instancesOf(session.registry);
    const weights = all.filter(({ version }) => version === 'v1').map(({ weight }) => weight);
    const total = all.reduce((sum, { weight }) => sum + weight, 0);
    expect(new Set(weights).size).toBe(1);
    expect(100 - (100 * weights.length * (weights[0] ?? 0)) / total).toBeCloseTo(percent, 0.3);
  };
  return { ...session, write, check };
}

test.for([
  [30, 10],
  [100, 50],
  [990, 1],
  [990, 50],
] as const)(
  '%i instances in three zones keep equal weights beside a canary of %i %',
  ([size, percent]) => {
    const { write, check } = splitService(size, percent);
    for (const at of range(9)) {
      write(register(instance(size + at)));
      check();
    }
    write(deregister('i0'));
    check();
  },
);

const weighted = (at: number) => ({ ...instance(at), weight: 7 + 10 * (at % 4) });

/** The number of records that a follow-up entry without any work rewrites, for each size. */
function needlessWrites(level: number): readonly number[] {
  return range(20).map((extra) => {
    const { apply, groups, registry } = newSession(level);
    apply(registerBatch(...range(11 + extra).map(weighted)));
    apply(put(registry, { split: [subset('v1', 100)] }));
    groups.length = 0;
    const services = [{ namespace: 'default', name: 'web', version: 1, scan: undefined }];
    apply({ kind: 'resolveDefinitions', memberLimit: MEMBER_LIMIT, services });
    return groups.flatMap(({ changes }) => changes).length;
  });
}

test('resolving an unchanged service changes no weight, except in the entries of 0.5.0', () => {
  expect(Math.max(...needlessWrites(NEWEST_LEVEL))).toBe(0);
  expect(Math.max(...needlessWrites(PROTECTION_LEVEL))).toBeGreaterThan(0);
});

test('the upgrade makes unequal weights equal', () => {
  const { registry, write, check } = splitService(30, 10, PORT_SHARES_LEVEL);
  for (const at of range(9)) write(register(instance(30 + at)));
  expect(check).toThrow('to be 1');
  registry.raiseLevel(NEWEST_LEVEL);
  write(deregister('none'));
  check();
});

test('replacing the instances of a large subset one by one changes no other weight', () => {
  const { write, groups } = splitService(600, 10);
  groups.length = 0;
  for (const at of range(10)) {
    write(register(instance(600 + at)));
    write(deregister(`i${at}`));
  }
  expect(groups.flatMap(({ changes }) => changes)).toHaveLength(20);
});
