// The stage runner of the CI scripts, on stages of trivial commands.
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { expect, test } from 'vitest';
import { repositoryRoot } from '../support/repository-root.ts';

function run(stages: readonly string[], override = ''): SpawnSyncReturns<string> {
  const script = `set -uo pipefail; source .ci/stages.sh
    STAGES=(bad good); LIMIT_MINUTES=5
    stage_setup() { true; }
    stage_bad() { step 1 false; step 1 true; }
    stage_good() { label=probe step 1 echo 'skipped: needs root'; }
    ${override}
    main "$@"`;
  const options = { cwd: repositoryRoot(), encoding: 'utf8' } as const;
  return spawnSync('bash', ['-c', script, 'run', ...stages], options);
}

test('a failed step fails the run, and the later steps still run', () => {
  const { status, stdout } = run([]);
  expect(stdout).toMatch(/bad +FAILED +\d+ +false\nbad +passed +\d+ +true\ngood +passed/);
  expect(status).toBe(1);
});

test('the output of a failed step is repeated after the last step', () => {
  const { stdout } = run([], "stage_bad() { label=broken step 1 sh -c 'echo cause; false'; }");
  expect(stdout).toContain('needs root\n\n== failed: broken\ncause\n\nSTAGE');
});

test('a named stage runs alone, and the table lists what it skipped', () => {
  const { status, stdout } = run(['good']);
  expect(stdout).toMatch(/STEP\ngood +passed +\d+ +probe\nprobe: skipped: needs root\n/);
  expect(status).toBe(0);
});

test('a step fails if the run has no time left', () => {
  const { status, stdout } = run(['good'], 'LIMIT_MINUTES=0');
  expect(stdout).toMatch(/good +TIMEOUT/);
  expect(status).toBe(1);
});

test('an unknown stage is rejected before any step runs', () => {
  expect(run(['good', 'typo'])).toMatchObject({ status: 2, stdout: '' });
});
