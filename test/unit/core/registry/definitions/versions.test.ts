// A version identifies one content of a definition, also across a delete.
import { expect, test } from 'vitest';
import { sessionOf } from '../fixtures.ts';
import { put, undefine } from './definition-fixture.ts';

test.for([
  [13, 0, 'definitionWritten'],
  [14, 0, 'definitionRejected'],
  [14, 1100, 'definitionRejected'],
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
