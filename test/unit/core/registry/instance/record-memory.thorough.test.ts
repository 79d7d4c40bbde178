// Records share slabs, and one record keeps its whole slab alive. A few surviving records must not
// pin all slabs.
import { expect, test } from 'vitest';
import { SLAB_BYTES } from '../../../../../src/core/registry/instance/record-memory.ts';
import { deregister, hex, register, sessionOf } from '../fixtures.ts';

const ids = Array.from({ length: 1000 }, (_, n) => `i${n}`);

test('sparse slabs are compacted without changing the records', () => {
  const { apply, registry } = sessionOf();
  for (const instanceId of ids) apply(register({ instanceId }));
  const memory = (): number => {
    const buffers = new Set([...registry.records()].map(({ encoded }) => encoded.buffer));
    return [...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0);
  };
  const full = memory();
  for (const [at, instanceId] of ids.entries()) if (at % 20 > 0) apply(deregister(instanceId));
  const left = [...registry.records()];
  const bytes = left.map(({ encoded }) => hex(encoded));
  const { hash } = registry.meta();
  // The last slab may have held only a few records.
  expect(memory()).toBeGreaterThanOrEqual(full - SLAB_BYTES);

  // One scrub pass finds the sparse slabs, and the next compacts them.
  for (const from = registry.scrubPasses; registry.scrubPasses < from + 2;) registry.scrub(7);

  // Overhead: the slab being filled, and two compaction targets if the first was almost full.
  expect(memory()).toBeLessThanOrEqual(full / 20 + 3 * SLAB_BYTES);
  const after = [...registry.records()];
  expect(after.every((record, at) => record === left[at])).toBe(true);
  expect(after.map(({ encoded }) => hex(encoded))).toEqual(bytes);
  expect(registry.meta().hash).toBe(hash);
  while (registry.scrubPasses < 8) expect(registry.scrub(100)).toBe(0);
});

test('a large record gets its own buffer', () => {
  const { apply, registry } = sessionOf();
  apply(register({ instanceId: 'large', metadata: new Map([['text', 'x'.repeat(4000)]]) }));
  const { encoded, encodedFrom } = registry.get('default', 'large') ?? {};
  expect(encoded?.buffer.byteLength).toBe((encodedFrom ?? 0) + (encoded?.length ?? 0));
});
