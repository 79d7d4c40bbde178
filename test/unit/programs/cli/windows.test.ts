// On native Windows, the commands that cannot work say so at once, and the others run.
import { expect, test } from 'vitest';
import { FakeContext } from '../../../support/cli-context.ts';
import { run } from '../../../support/cli-run.ts';

const onWindows = (line: string) =>
  run(line, Object.assign(new FakeContext(), { platform: 'win32' }));

test.for([
  ['dev', '', 14],
  ['server', '', 14],
  ['check-data', '--data-dir data', 14],
  ['recover', '--data-dir data', 14],
  ['snapshot restore', 'backup', 14],
  ['run', '--service web --port 8080 -- node web.js', 1],
] as const)('%s points to WSL and Compose', async ([command, args, code]) => {
  const { exitCode, out, err } = await onWindows(`${command} ${args}`);
  expect(err).toMatch(
    new RegExp(`^rollcall: ${command} does not work on Windows.*WSL 2.*Compose.*$`),
  );
  expect({ exitCode, out }).toEqual({ exitCode: code, out: '' });
});

test.for(['server --help', 'completion bash'])('%s works', async (line) => {
  expect(await onWindows(line)).toMatchObject({ exitCode: 0, err: '' });
});
