// The skip reporter and `requireProgram`, in a vitest run of a sample file.
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { tempDirForEach } from '../support/hooks.ts';
import { repositoryRoot } from '../support/repository-root.ts';

const directory = tempDirForEach('skip-reporter');
const pathOf = (path: string): string => join(repositoryRoot(), path);

function run(args: readonly string[], requireTools = ''): SpawnSyncReturns<string> {
  const config = `import { skipReporter } from '${pathOf('test/support/skip-reporter.ts')}';
    export default { test: { globals: true, reporters: [skipReporter()] } };`;
  const sample = `import { requireProgram } from '${pathOf('test/support/required-program.ts')}';
    test('runs', () => {});
    test.skipIf(true)('conditional', () => {});
    test('tool', (context) => requireProgram(context, 'no-such-program'));`;
  writeFileSync(join(directory, 'vitest.config.mjs'), config);
  writeFileSync(join(directory, 'sample.test.js'), sample);
  const env = { ...process.env, TEST_REQUIRE_TOOLS: requireTools };
  const command = [pathOf('node_modules/vitest/vitest.mjs'), 'run', ...args];
  return spawnSync(process.execPath, command, { cwd: directory, env, encoding: 'utf8' });
}

test('every skipped test is printed', () => {
  expect(run([])).toMatchObject({
    status: 0,
    stdout:
      'skipped: conditional: see sample.test.js\nskipped: tool: no-such-program is not installed\n',
  });
});

test('a missing program fails its test if tools are required', () => {
  expect(run([], '1')).toMatchObject({ status: 1, stdout: expect.not.stringContaining('tool:') });
});

test('a filter that matches nothing fails the run, and what it leaves out is not printed', () => {
  expect(run(['-t', 'renamed'])).toMatchObject({ status: 1, stdout: 'no test ran\n' });
});
