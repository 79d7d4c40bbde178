// The table of commands: the order of the help, and loading one command alone.
import { Command } from 'commander';
import { expect, test } from 'vitest';
import { loadCommands } from '../../../../src/programs/cli/commands/all.ts';
import { commandName } from '../../../../src/programs/cli/options/global-options.ts';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { FakeContext } from '../../../support/cli-context.ts';

async function commandsFor(name?: string): Promise<readonly Command[]> {
  const program = new Command('rollcall');
  (await loadCommands(name))(program, new FakeContext());
  return program.commands;
}

const helpOf = (command: Command): string => command.helpInformation();

test('the help lists the everyday commands first', async () => {
  const context = new FakeContext();
  await runProgram(['--help'], context, '0.0.0');
  const sections = context.out.join('\n').split('\n\n');
  const first = sections[sections.findIndex((text) => text.startsWith('Options:')) + 1];
  expect(first?.match(/(?<=^|^ {2})\S+/gm)?.join(' ')).toBe(
    'Everyday: dev run proxy services instances explain maintenance status',
  );
});

test('each name loads its own command, and completion loads all', async () => {
  const all = await commandsFor();
  for (const command of all) {
    const expected = command.name() === 'completion' ? all : [command];
    expect((await commandsFor(command.name())).map(helpOf)).toEqual(expected.map(helpOf));
  }
});

test.for(['servces', 'help', '--help', 'constructor'])('%s loads all commands', async (name) => {
  expect(await commandsFor(name)).toHaveLength((await commandsFor()).length);
});

test.for([
  ['services', 'services'],
  ['-n status --json services', 'services'],
  ['-nprod --endpoints=a:1 -A get status', 'get'],
  ['--help services', '--help'],
  ['--json -n', undefined],
] as const)('the command of "%s" is %s', ([line, name]) => {
  expect(commandName(line.split(' '))).toBe(name);
});
