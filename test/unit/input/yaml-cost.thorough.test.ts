// The cost of a YAML mapping is linear in its keys. Compares CPU time, which load does not affect.
import { expect, test } from 'vitest';
import { parseRawDocuments } from '../../../src/input/raw-value.ts';

function cpuOf(prefix: string): number {
  const text = Array.from({ length: 20_000 }, (_, at) => `${prefix}k${at}: v\n`).join('');
  const before = process.cpuUsage();
  parseRawDocuments(text);
  return process.cpuUsage(before).user;
}

test('one mapping with 20,000 keys costs about as much as 20,000 mappings with one', () => {
  const separate = cpuOf('- ');
  expect(cpuOf('') / separate).toBeLessThan(3);
});
