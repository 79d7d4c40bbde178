// Definitions at the size of a fleet and at their limits. The tests count records, not time.
import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import { runSteps } from '../../../../../src/shared/scheduling/time-slicing.ts';
import {
  type CommandBody,
  decodeInstance,
  type Definition,
} from '../../../../../src/core/registry/index.ts';
import { deregister, type ItemFields, register, registerBatch, selectorOf } from '../fixtures.ts';
import {
  finish,
  instancesOf,
  label,
  LEGACY_LEVEL,
  unprotectedSession,
  put,
  subset,
  undefine,
  weightsOf,
} from './definition-fixture.ts';

const range = (count: number): readonly number[] => Array.from({ length: count }, (_, at) => at);

/** A registry that also applies the follow-up entries, and sums the weights of `web` by version. */
function fleet(memberLimit = 250_000, level = NEWEST_LEVEL) {
  const session = unprotectedSession(level);
  const { registry } = session;
  const weights: Record<string, number> = {};
  const entries: { changes: number; share: number }[] = [];
  const share = (): number =>
    (100 * (weights['v2'] ?? 0)) / ((weights['v1'] ?? 0) + (weights['v2'] ?? 0));
  const apply = (body: CommandBody): void => {
    const changes = session.apply(body).group?.changes ?? [];
    for (const { before, after } of changes) {
      for (const record of [before, after]) {
        if (record?.serviceName !== 'web' || record.status !== 'healthy') continue;
        const { version, weight } = decodeInstance(record.encoded);
        weights[version] = (weights[version] ?? 0) + (record === after ? weight : -weight);
      }
    }
    entries.push({ changes: changes.length, share: share() });
  };
  const write = (body: CommandBody): void => {
    apply(body);
    finish({ registry, apply }, memberLimit);
  };
  return {
    registry,
    entries,
    share,
    apply,
    write,
    define: (fields: Partial<Definition>) => write({ ...put(registry, fields), memberLimit }),
    add: (prefix: string, count: number, fields: ItemFields = {}) =>
      write(
        registerBatch(
          ...range(count).map((at) => ({
            serviceName: 'web',
            instanceId: `${prefix}-${at}`,
            version: prefix,
            ...fields,
          })),
        ),
      ),
    healthy: (name = 'web', namespace = 'default') =>
      registry.definitions.status(namespace, name).healthy,
  };
}

test.for([
  { size: 100, percent: 10 },
  { size: 100, percent: 1 },
  { size: 700, percent: 1 },
])(
  'replacing $size instances under a split of $percent changes few weights',
  ({ size, percent }) => {
    const { add, define, write, entries } = fleet();
    add('v1', size);
    define({ split: [subset('v2', percent)] });
    entries.length = 0;
    for (const at of range(size - 1)) {
      write(register({ serviceName: 'web', instanceId: `v2-${at}`, version: 'v2' }));
      write(deregister(`v1-${at}`));
    }
    expect(entries.reduce((sum, { changes }) => sum + changes, 0) / (2 * size) - 1).toBeLessThan(
      10,
    );
    expect(
      entries.filter(({ share }) => !(Math.abs(share - percent) <= Math.min(1, percent / 5)))
        .length,
    ).toBe(0);
  },
);

test('a blue-green switch and its rollback take bounded entries, and never empty the service', () => {
  const { registry, add, define, write, entries, share, healthy } = fleet(100);
  add('v1', 2500);
  define({ split: [subset('v2', 0)] });
  entries.length = 0;
  add('v2', 2500);
  expect(entries.splice(0).map((one) => one.share)).toEqual([0]);
  for (const percent of [1, 100, 0]) {
    define({ split: [subset('v2', percent)] });
    expect(share()).toBeCloseTo(percent, 1);
  }
  expect(healthy()).toBe(2500);
  write(undefine());
  expect(new Set(Object.values(weightsOf(registry)))).toEqual(new Set([100]));
  expect([healthy(), registry.definitions.limit]).toEqual([5000, 0]);
  expect(entries.filter((one) => one.changes > 510 || Number.isNaN(one.share))).toEqual([]);
});

test('a selector copies more instances than one scan names', () => {
  const { add, define, healthy } = fleet();
  add('v1', 3000, { serviceName: 'pods', ...label('x') });
  define({ selector: selectorOf(label('x')) });
  expect(healthy()).toBe(3000);
});

test('1200 services fail over in the revision that takes their instances', () => {
  const { registry, add, define, apply, write, healthy } = fleet();
  const names = range(1200).map((at) => `s${at}`);
  const all = (lifecycle: 'serving' | 'draining'): CommandBody =>
    registerBatch(...names.map((name) => ({ serviceName: name, instanceId: name, lifecycle })));
  add('v1', 5, { serviceName: 'west' });
  write(all('serving'));
  for (const name of names) define({ name, failover: ['west'] });
  apply(all('draining'));
  expect(names.filter((name) => healthy(name) === 0)).toEqual([]);
  for (const at of range(5))
    expect(registry.definitions.copiesOf('default', `v1-${at}`).length).toBeGreaterThan(150);
  finish({ registry, apply }, 250_000);
  expect(registry.definitions.used).toBe(6000);
  expect(
    registry.definitions.batchOf(range(5), (at) => registry.get('default', `v1-${at}`)),
  ).toEqual([0]);
  write(all('serving'));
  expect(registry.definitions.used).toBe(0);
});

test('at the limit, each service and namespace gets an equal share, and then freed capacity', () => {
  const { registry, add, define, write, healthy } = fleet(100);
  add('v1', 100, { serviceName: 'west' });
  define({ name: 'first', failover: ['west'] });
  define({ failover: ['west'], minHealthy: 3 });
  expect([healthy(), registry.definitions.incomplete()]).toEqual([50, ['default/web']]);
  write(register({ serviceName: 'first' }));
  expect([healthy(), registry.definitions.incomplete()]).toEqual([100, []]);
  add('v1', 80, { namespace: 'bank', serviceName: 'west' });
  define({ namespace: 'bank', name: 'pay', failover: ['west'] });
  expect(healthy('pay', 'bank')).toBe(50);
});

test('services whose last copies leave find the instances that the limit kept out', () => {
  const { add, define, apply, healthy } = fleet(1);
  const names = range(7).map((at) => `s${at}`);
  for (const name of names) define({ name, selector: selectorOf(label('x')) });
  add('v1', 1, label('x'));
  add('v2', 2, label('x'));
  apply(deregister('v1-0'));
  expect(names.filter((name) => healthy(name) === 0)).toEqual([]);
});

test('a definition that the old limit left incomplete is completed by the upgrade', () => {
  const { registry, add, define, apply, share, healthy } = fleet(500, LEGACY_LEVEL);
  define({ split: [subset('v2', 0)] });
  define({ name: 'all', selector: selectorOf({ services: ['web'] }) });
  add('v1', 300);
  add('v2', 300);
  expect(share()).toBeGreaterThan(0);
  registry.raiseLevel(NEWEST_LEVEL);
  finish({ registry, apply }, 250_000);
  expect([share(), healthy('all'), registry.definitions.incomplete()]).toEqual([0, 600, []]);
});

test('a canary keeps its share in a service that fails over to its own', () => {
  const { registry, add, define, share } = fleet();
  for (const version of ['v1', 'v2']) add(version, 2, { serviceName: 'spare' });
  define({ name: 'spare', split: [subset('v2', 1)] });
  add('local', 2);
  define({ failover: ['spare'], minHealthy: 3 });
  expect(share()).toBeCloseTo(1);
  expect(weightsOf(registry)['local-0']).toBe(60_000 / 6);
});

test('an instance without a port prevents failover only to others without one', () => {
  const { registry, add, define } = fleet();
  add('own', 1, { port: 0 });
  add('portless', 1, { serviceName: 'west', port: 0 });
  add('callable', 1, { serviceName: 'west' });
  define({ failover: ['west'] });
  expect(instancesOf(registry).map(({ version }) => version)).toEqual(['callable', 'own']);
});

test('derived weights neither hide nor evict the other changes in the journal', () => {
  const { registry, add, define } = fleet();
  add('v1', 1000);
  for (const at of range(110)) define({ split: [subset('v2', at % 2 === 0 ? 10 : 50)] });
  const query = { namespace: '*', serviceName: '', instanceId: '', sinceMs: 0, view: undefined };
  expect(registry.journal.find(query, Infinity, Infinity).length).toBeGreaterThan(105_000);
  expect(
    registry.journal.find({ ...query, skipsReweights: true }, Infinity, Infinity),
  ).toHaveLength(1000);
});

test('a canary gets no extra traffic while a large failover or split ends', () => {
  const { add, define, write, entries } = fleet();
  const highestShare = (): number => Math.max(...entries.splice(0).map(({ share }) => share || 0));
  add('v1', 1600, { serviceName: 'spare' });
  add('v2', 400, { serviceName: 'spare' });
  define({ name: 'spare', split: [subset('v2', 1)] });
  define({ failover: ['spare'] });
  entries.length = 0;
  add('w', 1600, { version: 'v1' });
  expect(highestShare()).toBeLessThan(1.2);
  add('a', 400, { version: 'v2' });
  define({ split: [subset('v2', 1)] });
  entries.length = 0;
  write(undefine());
  expect(highestShare()).toBeLessThan(20.5);
});

test('neither a rollback nor another namespace waits for a backlog', () => {
  const { registry, add, define, apply } = fleet();
  const sources = ['default', 'other'].flatMap((namespace) =>
    range(20).map((at) => ({ namespace, serviceName: 'west', instanceId: `w${at}` })),
  );
  for (const at of range(400)) define({ name: `s${at}`, failover: ['west'] });
  define({ namespace: 'other', name: 'pay', failover: ['west'] });
  add('v2', 600);
  apply(registerBatch(...sources));
  apply(put(registry, { split: [subset('v2', 0)] }));
  const { services } = runSteps(registry.definitions.prepareFollowUp(250_000));
  expect(services.map(({ name }) => name)).toEqual(expect.arrayContaining(['web', 'pay']));
});
