// Queries by host and by a definition's selector visit their matches, not the namespace.
import { expect, test } from 'vitest';
import { pinFromChanges } from '../../../../../src/core/registry/catalog/pinned-revision.ts';
import type { Selector } from '../../../../../src/core/registry/index.ts';
import { definitionOf, label, newSession } from '../definitions/definition-fixture.ts';
import { deregister, NO_LIMIT, register, registerBatch, selectorOf } from '../fixtures.ts';
import { withCost } from './with-cost.ts';

const fieldsOf = (at: number) => ({
  instanceId: `i-${at}`,
  serviceName: `s-${at % 3}`,
  host: `Host-${at >> 2}`,
  port: 1 + at,
  ...label(`a-${at >> 2}`),
});

function fleet() {
  const session = newSession();
  session.apply(registerBatch(...Array.from({ length: 3000 }, (_, at) => fieldsOf(at))));
  return session;
}

test('only the first definition on a metadata key reads the namespace', () => {
  const { registry, apply } = fleet();
  const scan = (value: string) =>
    withCost(registry.definitions.scan(definitionOf({ selector: selectorOf(label(value)) })));
  expect(scan('a-0').cost).toBeGreaterThan(2000);
  apply(register({ ...fieldsOf(4), ...label('other') }));
  apply(register({ ...fieldsOf(0), ...label('a-1') }));
  apply(deregister('i-5'));
  expect(scan('a-1')).toMatchObject({ result: { instanceIds: ['i-0', 'i-6', 'i-7'] }, cost: 3 });
  const list = registry.at(pinFromChanges()).list(selectorOf(label('a-1')), undefined, NO_LIMIT);
  expect(withCost(list)).toMatchObject({ result: { records: { length: 3 } }, cost: 0 });
});

test('only the first list by a metadata key reads the namespace', () => {
  const { registry, apply } = fleet();
  const list = (value: string) =>
    withCost(registry.at(pinFromChanges()).list(selectorOf(label(value)), undefined, NO_LIMIT));
  expect(list('a-0').cost).toBeGreaterThan(2000);
  apply(deregister('i-5'));
  expect(list('a-1')).toMatchObject({ result: { records: { length: 3 } }, cost: 0 });
});

test('the indexes of many small namespaces are built in many steps', () => {
  const { registry, apply } = newSession();
  const fields = Array.from({ length: 1000 }, (_, at) => ({
    ...fieldsOf(at),
    namespace: `n-${at % 10}`,
  }));
  apply(registerBatch(...fields));
  const selector = selectorOf({ namespace: '*', ...label('a-1') });
  expect([...registry.at(pinFromChanges()).list(selector, undefined, NO_LIMIT)]).toHaveLength(10);
});

test('a list by host follows changes, also at an older revision and in pages', () => {
  const { registry, apply, groups } = fleet();
  const selector: Selector = selectorOf({ namespace: '*', hosts: ['host-1'] });
  const building = registry.at(pinFromChanges()).list(selector, undefined, NO_LIMIT);
  building.next();
  const since = groups.length;
  apply(register({ ...fieldsOf(4), host: 'elsewhere' }));
  apply(register({ ...fieldsOf(2999), host: 'host-1' }));
  apply(deregister('i-5'));
  const ids = (undo: typeof groups): readonly string[] => {
    const first = registry.list(selector, undefined, { ...NO_LIMIT, count: 2 }, undo).records;
    const rest = registry.list(selector, first.at(-1), NO_LIMIT, undo).records;
    return [...first, ...rest].map(({ instanceId }) => instanceId);
  };
  expect(ids([])).toEqual(['i-6', 'i-7', 'i-2999']);
  expect(ids(groups.slice(since))).toEqual(['i-6', 'i-4', 'i-7', 'i-5']);
  expect(withCost(registry.at(pinFromChanges()).list(selector, undefined, NO_LIMIT)).cost).toBe(0);
});
