// A version identifies one content of a definition, also across a delete.
import { expect, test } from 'vitest';
import { DeletedVersions } from '../../../../../src/core/registry/state/deleted-versions.ts';
import { emptyTracker } from '../../../../../src/core/registry/catalog/record-tracker.ts';
import { sessionOf } from '../fixtures.ts';
import { put, undefine } from './definition-fixture.ts';

test.for([
  [13, 0, 'definitionWritten'],
  [14, 0, 'definitionRejected'],
  [14, 1100, 'definitionRejected'],
  [20, 0, 'definitionRejected'],
  [20, 1100, 'definitionRejected'],
] as const)(
  'at level %i, after %i other changes, the version of a deleted definition gives %s',
  ([level, others, kind]) => {
    const first = sessionOf({}, undefined, level);
    expect(first.apply(put(first.registry)).result).toMatchObject({ version: 1 });
    first.apply(undefine());
    for (let at = 1; at <= others; at++)
      first.apply(put(first.registry, { name: 'b', minHealthy: at }));
    const { apply, registry } = sessionOf({}, first.contents());
    apply(put(registry, { failover: ['west'] }));
    expect(apply({ ...put(registry), ifVersion: 1 }).result.kind).toBe(kind);
  },
);

test.for([
  [19, 101],
  [20, 1],
] as const)('at level %i, a new name starts at %i after 1100 changes', ([level, version]) => {
  const { apply, registry } = sessionOf({}, undefined, level);
  for (let at = 0; at < 550; at++) {
    apply(put(registry, { name: `s${at}` }));
    apply(undefine(`s${at}`));
  }
  expect(apply(put(registry)).result).toMatchObject({ version });
});

test('a namespace that deletes over 10,000 names affects only its own first versions', () => {
  const [deleted, tracker] = [new DeletedVersions(), emptyTracker()];
  for (let at = 1; at <= 10_100; at++)
    deleted.add(tracker, { namespace: 'shop', name: `s${at}`, version: at });
  deleted.add(tracker, { namespace: 'bank', name: 'old', version: 3 });
  expect([...deleted.records()]).toHaveLength(10_002);
  expect(deleted.highest('shop', 's10050')).toBe(10_100);
  expect([deleted.highest('bank', 'old'), deleted.highest('bank', 'new')]).toEqual([3, 0]);
});
