// Checks lists, pages and summaries, at current and older revisions, against filters over a plain
// copy of the state.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../../../src/shared/lib/random.ts';
import { singleStep } from '../../../../../src/shared/scheduling/time-slicing.ts';
import {
  type RevisionChanges,
  decodeInstance,
  type InstanceRecord,
  type ListPosition,
  matches,
  type Registry,
  type Selector,
  type ServiceSummary,
  UndoOverlay,
} from '../../../../../src/core/registry/index.ts';
import { forAll } from '../../../../support/properties.ts';
import { history, NAMESPACES, SERVICES, WINDOW_MS } from '../arbitrary-command.ts';
import {
  deregister,
  register,
  registerBatch,
  selectorOf,
  sessionOf,
  sessionWith,
  setStatus,
  NO_LIMIT,
} from '../fixtures.ts';

const status = fc.constantFrom('starting', 'healthy', 'unhealthy', 'draining');
const selector: fc.Arbitrary<Selector> = fc.record({
  namespace: fc.constantFrom(...NAMESPACES, '*', 'none'),
  services: fc.oneof(
    fc.constant([]),
    fc.uniqueArray(fc.constantFrom(...SERVICES, 'zz')).map((names) => names.toSorted()),
  ),
  healthyOnly: fc.boolean(),
  tags: fc.constantFrom([], [], ['t'], ['t', 'u']),
  metadata: fc.constant(new Map()),
  zone: fc.constant(''),
  region: fc.constant(''),
  version: fc.constant(''),
  statuses: fc.uniqueArray(status, { maxLength: 2 }),
});

/** The records and summaries observed at a revision. */
interface Observed {
  readonly records: readonly InstanceRecord[];
  readonly services: readonly ServiceSummary[];
}

function observe(registry: Registry): Observed {
  const records = [...registry.records()].toSorted((left, right) =>
    sortKey(left) < sortKey(right) ? -1 : 1,
  );
  return { records, services: registry.services('*', undefined, 1_000).services };
}

function sortKey(record: InstanceRecord): string {
  return `${record.namespace} ${record.serviceName} ${record.instanceId}`;
}

/** Fetches all pages, each starting after the end of the previous one. */
function listAll(
  registry: Registry,
  query: Selector,
  pageSize: number,
  undo: readonly RevisionChanges[] | undefined,
): readonly InstanceRecord[] {
  const records: InstanceRecord[] = [];
  let after: ListPosition | undefined;
  for (;;) {
    const page = registry.list(query, after, { count: pageSize, bytes: 1e9 }, undo);
    expect(page.records.length).toBeLessThanOrEqual(pageSize);
    records.push(...page.records);
    after = page.records.at(-1);
    if (!page.more) return records;
    expect(page.records.length).toBe(pageSize);
  }
}

function allServices(
  registry: Registry,
  namespace: string,
  pageSize: number,
  undo: readonly RevisionChanges[] | undefined,
): readonly ServiceSummary[] {
  const services: ServiceSummary[] = [];
  for (;;) {
    const page = registry.services(namespace, services.at(-1), pageSize, undo);
    expect(page.services.length).toBeLessThanOrEqual(pageSize);
    services.push(...page.services);
    if (!page.more) return services;
    expect(page.services.length).toBe(pageSize);
  }
}

describe('reads at any revision', () => {
  const view = fc.record({ selector, pageSize: fc.integer({ min: 1, max: 4 }), back: fc.nat() });

  test('return the lists, pages, summaries and all_unhealthy observed at that revision', async () => {
    let older = 0;
    let found = 0;
    await forAll(
      [history, fc.array(view, { minLength: 4, maxLength: 8 })],
      { numRuns: 150 },
      (commands, views) => {
        const { registry } = sessionOf({ dedupWindowMs: WINDOW_MS });
        const groups: RevisionChanges[] = [];
        const past: Observed[] = [observe(registry)];
        for (const command of commands) {
          const { group } = registry.apply(command);
          if (group === undefined) continue;
          groups.push(group);
          past.push(observe(registry));
        }
        for (const { selector: query, pageSize, back } of views) {
          const at = registry.revision - (back % (registry.revision + 1));
          const undo = groups.slice(at);
          const seen = past[at];
          if (seen === undefined) throw new Error('every revision was observed');
          const expected = seen.records.filter((record) => matches(query, record));
          expect(listAll(registry, query, pageSize, undo)).toEqual(expected);
          const anyHealth = { ...query, healthyOnly: false, statuses: [] };
          const related = seen.records.filter((record) => matches(anyHealth, record));
          expect(registry.allUnhealthy(query, undo)).toBe(
            related.length > 0 && related.every((record) => record.status !== 'healthy'),
          );
          const { namespace } = query;
          expect(allServices(registry, namespace, pageSize, undo)).toEqual(
            seen.services.filter((one) => namespace === '*' || one.namespace === namespace),
          );
          if (undo.length > 0) older += 1;
          found += expected.length;
        }
      },
    );
    // Typically about 700 and 580, with high variance. These bounds only rule out a vacuous run.
    expect(older).toBeGreaterThan(100);
    expect(found).toBeGreaterThan(100);
  });

  test('summaries have the right counts and the sorted union of tags', async () => {
    await forAll([history], { numRuns: 50 }, (commands) => {
      const { registry } = sessionOf({ dedupWindowMs: WINDOW_MS });
      for (const [index, command] of commands.entries()) {
        registry.apply(command);
        // Query occasionally, to exercise both the full and the incremental tag count.
        if (index % 7 !== 3) continue;
        for (const one of registry.services('*', undefined, 100).services) {
          const records = [...registry.records()].filter(
            (record) =>
              record.namespace === one.namespace && record.serviceName === one.serviceName,
          );
          expect(one.total).toBe(records.length);
          expect(one.healthy).toBe(records.filter((each) => each.status === 'healthy').length);
          const tags = new Set(records.flatMap((each) => decodeInstance(each.encoded).tags));
          expect(one.tags).toEqual([...tags].toSorted());
          expect(one.total).toBeGreaterThan(0);
        }
      }
    });
  });
});

describe('a service’s revision', () => {
  test('is that of its last change, including removals', () => {
    const { apply, registry } = sessionOf();
    const revisions = () =>
      registry
        .services('default', undefined, 10)
        .services.map((one) => [one.serviceName, one.revision]);
    apply(registerBatch({ instanceId: 'a' }, { instanceId: 'b' }));
    apply(register({ instanceId: 'c', serviceName: 'orders' }));
    expect(revisions()).toEqual([
      ['orders', 2],
      ['payments', 1],
    ]);
    apply(deregister('a'));
    expect(revisions()).toContainEqual(['payments', 3]);
    apply(setStatus('b', { maintenance: true }));
    expect(revisions()).toContainEqual(['payments', 4]);
    // A move touches both services.
    apply(registerBatch({ instanceId: 'd' }));
    apply(register({ instanceId: 'd', serviceName: 'orders' }));
    expect(revisions()).toEqual([
      ['orders', 6],
      ['payments', 6],
    ]);
  });
});

test('the summary of a large service from the journal reads few records in each step', () => {
  const { apply, registry } = sessionOf();
  for (let n = 0; n < 2000; n++) apply(register({ instanceId: `i${n}` }));
  const { revision } = registry;
  apply(register({ instanceId: 'later' }));
  // The journal does not store the revisions of services.
  const overlay = new UndoOverlay();
  let reads = 0;
  for (const record of registry.records()) {
    const { revision: value, instanceId } = record;
    if (instanceId === 'later') overlay.add({ before: undefined, after: record });
    Object.defineProperty(record, 'revision', { get: () => (reads++, value) });
  }
  const steps = registry
    .at({ undoOverlay: () => singleStep(() => overlay) })
    .services('default', undefined, 1);
  let step = steps.next();
  for (; step.done !== true; step = steps.next()) {
    expect(reads).toBeLessThan(600);
    reads = 0;
  }
  expect(reads).toBeLessThan(600);
  expect(step.value.services).toMatchObject([{ total: 2000, revision }]);
});

describe('pages', () => {
  test('end at the byte limit, and hold at least one instance', () => {
    const { apply, registry } = sessionOf();
    for (let n = 0; n < 9; n++) apply(register({ instanceId: `i${n}` }));
    const size = registry.get('default', 'i0')?.encoded.length ?? 0;
    const page = (bytes: number) => registry.list(selectorOf(), undefined, { count: 100, bytes });
    expect(page(1).records).toHaveLength(1);
    expect(page(3 * size)).toMatchObject({ more: true, records: { length: 3 } });
    expect(page(3 * size - 1).records).toHaveLength(2);
    expect(page(9 * size)).toMatchObject({ more: false, records: { length: 9 } });
  });

  test('report no more results if only non-matching instances remain', () => {
    const { apply, registry } = sessionWith('a');
    apply(register({ instanceId: 'b', lifecycle: 'draining' }));
    const one = { count: 1, bytes: 1e6 };
    const healthy = selectorOf({ healthyOnly: true });
    expect(registry.list(healthy, undefined, one).more).toBe(false);
    expect(registry.list(selectorOf(), undefined, one).more).toBe(true);
    expect(registry.list(selectorOf({ tags: ['none'] }), undefined, one).records).toEqual([]);
  });

  test('continue after a position that no longer exists', () => {
    const { apply, registry } = sessionOf();
    for (const id of ['a', 'c']) apply(register({ instanceId: id, serviceName: 'm' }));
    apply(register({ instanceId: 'a', serviceName: 'z' }));
    const from = (serviceName: string, instanceId: string) =>
      registry
        .list(selectorOf(), { namespace: 'default', serviceName, instanceId }, NO_LIMIT)
        .records.map((record) => `${record.serviceName}/${record.instanceId}`);
    expect(from('m', 'b')).toEqual(['m/c', 'z/a']);
    expect(from('n', 'b')).toEqual(['z/a']);
    expect(from('zz', '')).toEqual([]);
  });
});

describe('S1: a lookup by service and status', () => {
  test('reads only the instances it returns, in a service of 8,000 with 3 healthy ones', () => {
    const { apply, registry } = sessionOf();
    const random = seededRandom(1);
    for (let n = 0; n < 8_000; n++) {
      const healthy = n % 3_000 === 1;
      const instanceId = `i${random.integer(0, 1e9)}-${n}`;
      apply(register({ instanceId, lifecycle: healthy ? 'serving' : 'starting' }));
    }
    let reads = 0;
    for (const record of registry.records()) {
      for (const [field, value] of Object.entries(record)) {
        const get = () => {
          reads += 1;
          return value;
        };
        Object.defineProperty(record, field, { get });
      }
    }
    const healthy = selectorOf({ services: ['payments'], healthyOnly: true });
    const { records, more } = registry.list(healthy, undefined, NO_LIMIT);
    expect(records).toHaveLength(3);
    expect(more).toBe(false);
    expect(registry.allUnhealthy(healthy)).toBe(false);
    // A few reads per returned instance; a full scan would take 8,000.
    expect(reads).toBeLessThan(100);
    expect(registry.services('default', undefined, 1).services).toMatchObject([
      { healthy: 3, total: 8_000 },
    ]);
  });
});
