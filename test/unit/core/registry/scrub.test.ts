// G12: memory corruption shows up in the state hash and stays visible.
import { describe, expect, test } from 'vitest';
import type { Registry } from '../../../../src/core/registry/index.ts';
import { deregister, register, type Session, sessionOf } from './fixtures.ts';

function twoNodes(): readonly [Session, Session] {
  const nodes = [sessionOf(), sessionOf()] as const;
  for (const { apply } of nodes) {
    for (let n = 0; n < 20; n++) {
      apply(register({ instanceId: `i${n}` }), { requestId: n % 2 === 0 ? `r${n}` : '' });
    }
    apply(deregister('i7'));
  }
  return nodes;
}

/** Flips one bit of a record. */
function flip(registry: Registry, instanceId: string, at: number): void {
  const record = registry.get('default', instanceId);
  if (record === undefined) throw new Error('the instance was registered');
  const position = at < 0 ? record.encoded.length + at : at;
  record.encoded[position] = (record.encoded[position] ?? 0) ^ 1;
}

describe('G12: scrub', () => {
  test('finds nothing in intact memory and changes nothing', () => {
    const [{ registry }] = twoNodes();
    const before = registry.meta();
    for (let round = 0; round < 5; round++) expect(registry.scrub(11)).toBe(0);
    expect(registry.meta()).toEqual(before);
  });

  test.for([
    ['first', 0],
    ['middle', 20],
    ['last', -1],
  ] as const)('one flipped bit in the %s byte changes this node’s hash, once', ([, at]) => {
    const [corrupt, intact] = twoNodes();
    flip(corrupt.registry, 'i3', at);
    expect(corrupt.registry.meta()).toEqual(intact.registry.meta());
    let found = 0;
    // 19 instances, one last-removal record and ten deduplication entries.
    for (let checked = 0; checked < 30; checked += 5) found += corrupt.registry.scrub(5);
    expect(found).toBe(1);
    const { hash } = corrupt.registry.meta();
    expect(hash).not.toBe(intact.registry.meta().hash);
    expect(corrupt.registry.scrub(1_000)).toBe(0);
    expect(corrupt.registry.meta().hash).toBe(hash);
  });

  test('the mismatch persists if the corrupt record is replaced or removed, before or after the scrub', () => {
    for (const order of ['before', 'after'] as const) {
      for (const body of [register({ instanceId: 'i3', port: 9 }), deregister('i3')]) {
        const [corrupt, intact] = twoNodes();
        flip(corrupt.registry, 'i3', 20);
        if (order === 'after') corrupt.registry.scrub(1_000);
        corrupt.apply(body);
        intact.apply(body);
        corrupt.registry.scrub(1_000);
        expect(corrupt.registry.meta().hash).not.toBe(intact.registry.meta().hash);
        expect(corrupt.registry.meta().revision).toBe(intact.registry.meta().revision);
      }
    }
  });

  test('the mismatch persists if the bit flips back', () => {
    const [corrupt, intact] = twoNodes();
    flip(corrupt.registry, 'i3', 20);
    corrupt.registry.scrub(1_000);
    flip(corrupt.registry, 'i3', 20);
    expect(corrupt.registry.scrub(1_000)).toBe(1);
    expect(corrupt.registry.meta().hash).not.toBe(intact.registry.meta().hash);
  });

  test('a pass continues while records are added and removed', () => {
    const { apply, registry } = sessionOf();
    for (let n = 0; n < 50; n++) apply(register({ instanceId: `i${n}` }));
    for (let n = 0; n < 50; n++) {
      expect(registry.scrub(3)).toBe(0);
      apply(deregister(`i${n}`));
      apply(register({ instanceId: `j${n}` }));
    }
    flip(registry, 'j49', 0);
    let found = 0;
    for (let round = 0; round < 60; round++) found += registry.scrub(3);
    expect(found).toBe(1);
  });

  test('a restart detects that the stored state is corrupt', () => {
    const [corrupt] = twoNodes();
    flip(corrupt.registry, 'i3', 20);
    corrupt.registry.scrub(1_000);
    const contents = corrupt.contents();
    expect(() => sessionOf({}, contents)).toThrow('must match its hash');
  });
});
