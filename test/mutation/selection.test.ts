// Tests which mutants a change makes a shard run again.
import { expect, test } from 'vitest';
import { mutants } from './catalogue.ts';
import { selectMutants } from './selection.ts';

test('a change to no source file and no detector selects no mutant', () => {
  expect(selectMutants({}, ['README.md', 'src/programs/console/main.tsx', ''])).toEqual([]);
});

test('a changed source file selects its mutants, with all their detectors', () => {
  const file = 'core/raft/replication.ts';
  const expected = mutants.filter(({ patches }) => patches.some((patch) => patch.file === file));
  expect(expected).not.toEqual([]);
  expect(selectMutants({}, [`src/${file}`])).toEqual(expected);
});

test('a changed detector selects only its own runs', () => {
  const selected = selectMutants({}, ['test/support/harness/nemesis.ts']);
  expect(selected).not.toEqual([]);
  expect(selected).toEqual(selectMutants({ detector: ['chaos'] }));
});

test('a changed test file selects each mutant that it detects', () => {
  for (const { name, detectors } of mutants) {
    const files = detectors.flatMap((one) => (one.kind === 'tests' ? one.files : []));
    for (const file of files) {
      expect(selectMutants({}, [`test/${file}`]).map((one) => one.name)).toContain(name);
    }
  }
});

test('a changed catalogue selects every mutant', () => {
  expect(selectMutants({}, ['test/mutation/mutants/dns-mutants.ts'])).toEqual(mutants);
});
