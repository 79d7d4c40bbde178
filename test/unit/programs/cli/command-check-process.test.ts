// The command checks of `rollcall agent`.
import { expect, test } from 'vitest';
import { runCommandCheck } from '../../../../src/programs/cli/agent/command-check.ts';
import { until } from '../../../support/poll.ts';
import { isGone } from '../../../support/process-state.ts';

const environment = { ...process.env, ROLLCALL_TOKEN: 'secret' };
const run = (command: readonly string[], timeoutMs = 60_000) =>
  runCommandCheck(command, timeoutMs, environment, new AbortController().signal);

test.each([
  ['echo "ok$ROLLCALL_TOKEN"', 'passed', 'ok'],
  ['echo slow >&2; exit 1', 'failed', 'slow'],
  ['exit 2', 'failed', 'exit code 2'],
  ['kill $$', 'failed', 'ended by SIGTERM'],
  [
    String.raw`head -c 5000000 /dev/zero | tr '\0' x; echo ' end'`,
    'passed',
    `${'x'.repeat(2043)} … ${'x'.repeat(1979)} end`,
  ],
])('%s is %s', async (script, result, output) => {
  expect(await run(['sh', '-c', script])).toEqual({ result, output });
});

test('a missing program and a timeout fail', async () => {
  expect((await run(['/no/such/program'])).result).toBe('failed');
  expect(await run(['sleep', '600'], 1)).toEqual({
    result: 'failed',
    output: 'timed out after 1 ms',
  });
});

test('no child outlives the command', async () => {
  const { output } = await run(['sh', '-c', 'sleep 600 & echo $!']);
  expect(output).toMatch(/^\d+$/);
  await until('the child to end', () => isGone(Number(output)));
});

test('a timeout keeps the output so far', async () => {
  let timeoutMs = 25;
  const command = ['sh', '-c', 'echo connecting; sleep 600'];
  await until('a run that prints before its timeout', async () =>
    (await run(command, (timeoutMs *= 2))).output.endsWith(' ms: connecting'),
  );
  expect(timeoutMs).toBeLessThan(60_000);
});
