// Which measurements the benchmark of width flags.
import { expect, test } from 'vitest';
import { flagsOf, type Measurement } from '../bench/width/flags.ts';

const smaller: Measurement = {
  size: 1000,
  result: 100_000,
  unit: 'bytes',
  elapsedMs: 100,
  nodeMs: 10,
  firstNodeMs: 30,
  blockMs: 2,
  nodeMegabytes: 100,
  clientMs: 200,
  clientMegabytes: 80,
};

test.each<[string, Partial<Measurement>, RegExp | undefined]>([
  ['the same cost', {}, undefined],
  ['a cost that follows the result', { result: 10_000_000, nodeMs: 1500 }, undefined],
  ['a scan for the same result', { nodeMs: 45 }, /^node CPU grows/],
  ['a cost that outgrows the result', { result: 1_000_000, nodeMs: 300 }, /^node CPU grows/],
  ['a client that scans', { clientMs: 500 }, /^client CPU grows/],
  ['a client that keeps all instances', { clientMegabytes: 400 }, /^client memory grows/],
  ['a long block', { blockMs: 51 }, /^blocks/],
])('%s', (_, larger, flag) => {
  const flags = flagsOf({ ...smaller, size: 100_000, ...larger }, smaller);
  expect(flags).toEqual(flag === undefined ? [] : [expect.stringMatching(flag)]);
});

test('a scan of the history is flagged, although it has the same cost at every size', () => {
  const scan = { ...smaller, result: 300, nodeMs: 90, clientMs: undefined };
  expect(flagsOf(scan, scan)).toEqual(['a small result takes more than 50 ms']);
  expect(flagsOf({ ...scan, unit: 'instances' })).toEqual([]);
});
