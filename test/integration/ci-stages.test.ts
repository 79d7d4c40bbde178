// The stage runner of the CI scripts, on stages of trivial commands.
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { tempDir } from '../support/disposable.ts';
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

describe('a resumable run', () => {
  const COMMIT = 'git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m a';

  /** Runs in a new repository. `prelude` runs there first. Returns the table's rows and skips. */
  function resume(directory: string, prelude: string): readonly string[] {
    const { stdout } = run(
      ['good'],
      `cd '${directory}'; unset TEST_SEED
      [[ -d .git ]] || { git init -q; echo '.tmp' >.git/info/exclude; ${COMMIT}; }
      second=true
      ${prelude}
      resume_from .tmp/progress
      stage_good() {
        label=install run_command 1 true
        label=first step 1 true
        label=second step 1 sh -c "$second"
      }`,
    );
    const rows = [...stdout.matchAll(/^good +(\w+) +\d+ +(\w+)$/gm)];
    const skips = stdout.match(/^\w+: skipped: .*/gm) ?? [];
    return [...rows.map(([, result, name]) => `${name} ${result}`), ...skips];
  }

  test.for([
    ['a failure', 'second=false'],
    ['a kill', 'second="kill -9 $$"'],
  ] as const)('continues with the same seed after %s, and installs again', ([, prelude]) => {
    using temp = tempDir('resume');
    resume(temp.path, `export TMPDIR='${temp.path}/.tmp'; ${prelude}`);
    expect(resume(temp.path, '')).toEqual(['install passed', 'first earlier', 'second passed']);
    expect(readFileSync(join(temp.path, '.tmp/progress'), 'utf8')).toMatch(
      /^([\da-f]{40}\t\d+\tgood)\tfirst\t\d+\n\1\tsecond\t\d+\n$/,
    );
  });

  test('still lists the tests that an earlier step skipped', () => {
    using temp = tempDir('resume');
    resume(temp.path, 'second="echo skipped: needs root"');
    expect(resume(temp.path, '').slice(2)).toEqual([
      'second earlier',
      'second: skipped: needs root',
    ]);
  });

  test.for([
    ['another commit', COMMIT],
    ['another seed', 'TEST_SEED=2'],
    ['uncommitted changes', 'TEST_SEED=1; touch changed'],
  ] as const)('repeats every step with %s', ([, prelude]) => {
    using temp = tempDir('resume');
    resume(temp.path, 'TEST_SEED=1');
    expect(resume(temp.path, prelude)).toEqual(['install passed', 'first passed', 'second passed']);
  });
});
