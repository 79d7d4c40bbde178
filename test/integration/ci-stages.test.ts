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
  expect(stdout).toMatch(/bad +FAILED +\d+ +\d+ +false\nbad +passed +\d+ +\d+ +true\ngood +passed/);
  expect(status).toBe(1);
});

test('the output of a failed step is repeated after the last step', () => {
  const { stdout } = run([], "stage_bad() { label=broken step 1 sh -c 'echo cause; false'; }");
  expect(stdout).toContain('needs root\n\n== failed: broken\ncause\n\nSTAGE');
});

test('a named stage runs alone, and the table lists what it skipped', () => {
  const { status, stdout } = run(['good']);
  expect(stdout).toMatch(/STEP\ngood +passed +\d+ +\d+ +probe\nprobe: skipped: needs root\n/);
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

test('the table has the CPU time of a step and its children', () => {
  const burn = `node -e 'while (process.cpuUsage().user < 1e6);'`;
  const { stdout } = run(['good'], `stage_good() { label=burn step 1 sh -c "${burn}; true"; }`);
  expect(stdout).toMatch(/good +passed +\d+ +[1-9]\d* +burn\n/);
  expect(stdout).toMatch(/with [1-9]\d* s of CPU: good\n$/);
});

test('a stage starts after its own tools, and beside those of later stages', () => {
  const { status, stdout } = run(
    [],
    `tools_bad() { step 1 mkfifo "$logs/pipe"; }
    stage_bad() { label=writer step 1 sh -c 'test -p "$0" && echo >"$0"' "$logs/pipe"; }
    tools_good() { label=reader step 1 cat "$logs/pipe"; }`,
  );
  expect(stdout).toMatch(/good +passed .* reader\n(.*\n)?good +passed .* probe\n/);
  expect(status).toBe(0);
});

test("a step's label does not reach its command, which may be another run", () => {
  const override = `stage_good() { label=outer step 1 sh -c 'test -z "$label"'; }`;
  expect(run(['good'], override).status).toBe(0);
});

test('a failed installation fails the run', () => {
  const { status, stdout } = run(['good'], 'tools_good() { step 1 false; }');
  expect(stdout).toMatch(/good +FAILED .* false\n/);
  expect(status).toBe(1);
});

test('the two longest steps of the lanes run first and at once, each with its own log', () => {
  const { status, stdout } = run(
    ['good'],
    `stage_good() {
      mkfifo "$logs/pipe"
      lane step 1 test -e "$logs/pipe.read"
      lane step 2 sh -c 'echo w1; touch "$0.read"; echo >"$0"; echo w2' "$logs/pipe"
      lane step 3 sh -c 'echo r1; read -r _ <"$0"; echo r2' "$logs/pipe"
    }`,
  );
  expect(stdout).toContain('\nw1\nw2\n');
  expect(stdout).toContain('\nr1\nr2\n');
  expect(stdout.match(/^good +passed/gm)).toHaveLength(3);
  expect(status).toBe(0);
});

test('a failed step of a lane fails the run in the name of its stage', () => {
  const { status, stdout } = run([], "stage_bad() { lane step 1 sh -c 'echo cause; false'; }");
  expect(stdout).toContain('== failed: sh -c echo cause; false\ncause\n');
  expect(stdout).toMatch(/\nfailed after .*: bad\n$/);
  expect(status).toBe(1);
});

test.for([
  ['the table is lost', 'stage_good() { step 1 false; rm "$logs/table"; }'],
  ['the queue is lost', 'stage_good() { await_tools; lane step 1 true; rm -r "$logs"; }'],
  ['a lane is killed', 'die() { kill -9 $BASHPID; }; stage_good() { lane die 1; }'],
  ['the installer is killed', 'tools_good() { kill -9 $BASHPID; }'],
  ['an entry of a lane is misspelt', 'stage_good() { lane stepp 1 true; }'],
] as const)('the run fails if %s', ([, override]) => {
  expect(run(['good'], override).status).toBe(1);
});

test('SIGTERM ends the steps of the lanes', () => {
  // The step holds a pipe to the output open, so the run returns only once the step has ended.
  const { status, stdout } = run(
    ['good'],
    `exec 3>&1
    stage_good() { lane step 1 sh -c "kill $$; sleep 30; echo survived >&3"; }`,
  );
  expect(stdout).not.toMatch(/^survived/m);
  expect(status).toBe(130);
});

test.for([
  ['go1.27', 'Go 1.27\n'],
  ['go1.100.1', 'Go 1.100.1\n'],
  ['go1.9.7', "Go 1.27 or newer is required, but 'go version' reports 1.9.7"],
  ['unknown', "Go 1.27 or newer is required, but 'go version' reports none"],
] as const)('the check of the toolchains compares %s with the minimum', ([version, message]) => {
  const script = `for name in node python3 javac mvn; do eval "$name() { false; }"; done
    go() { echo 'go version ${version} linux/amd64'; }
    source .ci/check-toolchains 2>&1`;
  const options = { cwd: repositoryRoot(), encoding: 'utf8' } as const;
  const { status, stdout } = spawnSync('bash', ['-c', script], options);
  expect(stdout).toContain(message);
  expect(status).toBe(1);
});
