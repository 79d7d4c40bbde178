// A token on the command line is neither sent nor printed, whatever the command and the position.
import { Command } from 'commander';
import { expect, test } from 'vitest';
import { loadCommands } from '../../../../src/programs/cli/commands/all.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { runScripted, run } from '../../../support/cli-run.ts';

const SECRET = 'Zx9-aB3_kQ7mN2pR5tV8wY1cE4gH6jL0oS3uX5zA7bC';
const TOKEN = `rct_${SECRET}`;

function commandLines(command: Command, path: readonly string[]): readonly (readonly string[])[] {
  const [option] = command.options.filter(({ long, required }) => required && long !== undefined);
  return [
    [...path, `--token=${TOKEN}`],
    ...(path[0] === 'run'
      ? []
      : [
          [...path, TOKEN],
          [...path, 'a', `"${TOKEN}"`],
        ]),
    ...(option === undefined ? [] : [[...path, option.long ?? '', TOKEN]]),
    ...command.commands.flatMap((one) => commandLines(one, [...path, one.name()])),
  ];
}

test('every command rejects it as a usage error', async () => {
  const program = new Command();
  const addAllCommands = await loadCommands();
  addAllCommands(program, new FakeContext());
  for (const line of commandLines(program, [])) {
    const { exitCode, out, err } = await run(line);
    expect([line, exitCode]).toEqual([line, 2]);
    expect(out + err).not.toContain(SECRET.slice(0, 8));
  }
});

test.for([TOKEN, TOKEN.slice(0, -2), `old,${TOKEN}`])(
  'token revoke sends nothing for %s',
  async (name) => {
    const { exitCode, err, requests } = await runScripted(['token', 'revoke', name], () => {
      throw new Error('no call is expected');
    });
    expect([exitCode, requests]).toEqual([2, []]);
    expect(err).toContain('is a token value, but a token name is expected');
  },
);

test.for(['ROLLCALL_ENDPOINTS', 'ROLLCALL_TLS_CA', 'ROLLCALL_USE_PROXY'])(
  'an error about %s masks it',
  async (variable) => {
    const context = new FakeContext();
    context.environment[variable] = TOKEN;
    const { exitCode, err } = await run('services', context);
    expect([exitCode, err]).toEqual([2, expect.stringContaining('rct_…')]);
    expect(err).not.toContain(SECRET.slice(0, 8));
  },
);
