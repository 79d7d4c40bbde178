// The bounds of the table of KV reads.
import { expect, test } from 'vitest';
import { KvReads } from '../../../../../src/integrations/consul/api/kv-reads.ts';

test('keeps the latest clients and keys for a day', () => {
  let nowMs = 0;
  const reads = new KvReads({ unixNow: () => nowMs });
  for (let client = 0; client < 20; client++) reads.add(`10.0.0.${client}`, 'a');
  for (const key of 'bcdefghii') reads.add('10.0.0.4', key);
  expect(reads.warnings()).toHaveLength(16);
  expect(reads.warnings().at(-1)).toMatch(/^10.0.0.4 read "b", .*"h", "i" and more from/);
  nowMs += 24 * 3_600_000;
  reads.add('10.0.0.4', 'z');
  expect(reads.warnings()).toEqual([expect.stringContaining('10.0.0.4 read "z" from')]);
});
