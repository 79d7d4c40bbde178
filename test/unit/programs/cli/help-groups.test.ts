// The help of the commands with many options lists each option once, in groups.
import { Command } from 'commander';
import { expect, test } from 'vitest';
import { loadCommands } from '../../../../src/programs/cli/commands/all.ts';
import { FakeContext } from '../../../support/cli-context.ts';

test.for([
  ['run', '--service'],
  ['proxy', '--service'],
  ['server', '--config'],
])('the help of %s starts with a few common options, and omits none', async ([name, first]) => {
  const program = new Command();
  (await loadCommands())(program, new FakeContext());
  const command = program.commands.find((one) => one.name() === name) ?? program;
  const groups = command
    .helpInformation()
    .split('\n\n')
    .map((text) => [...text.matchAll(/^ {2}(?:-\w, )?(--[\w-]+)/gm)].map(([, flag]) => flag))
    .filter((flags) => flags.length > 0);

  const visible = command.createHelp().visibleOptions(command);
  expect(groups.flat()).toHaveLength(visible.length);
  expect(new Set(groups.flat())).toEqual(new Set(visible.map(({ long }) => long)));
  expect(groups[0]?.[0]).toBe(first);
  expect(groups[0]?.length).toBeLessThanOrEqual(12);
});
