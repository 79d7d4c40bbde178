// How the CI scripts choose a shard, and the checks for a change. Each test has a new git repository.
import { spawnSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { tempDir } from '../support/disposable.ts';
import { repositoryRoot } from '../support/repository-root.ts';

const PRELUDE = `set -uo pipefail; unset TEST_SEED
  source "$0/.ci/shards.sh"; source "$0/.ci/changed.sh"
  commit() { git add -A; git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m a; }
  edit() { for file; do mkdir -p "$(dirname "$file")"; echo >>"$file"; done; }
  git init -q; cp "$0/CONTRIBUTING.md" .; commit
  STAGES=(one two); FINAL_SHARDS=(two); LIMIT_MINUTES=5; RESULTS=.git/results
  LAST_RELEASE=$(git rev-parse HEAD)
  stage_setup() { true; }
  stage_one() { step 1 true; }
  stage_two() { step 1 true; }
  shard() { (shard_main "$@") >/dev/null; }
  status() { shard_main --status | awk 'NF == 7 && NR > 1 { print $1, $3, $5, $7 }'; }`;

/** Returns the lines that the script prints. */
function run(script: string): readonly string[] {
  using temp = tempDir('ci');
  const args = ['-c', `${PRELUDE}\n${script}`, repositoryRoot()];
  return spawnSync('bash', args, { cwd: temp.path, encoding: 'utf8' }).stdout.trim().split('\n');
}

describe('shards', () => {
  test('a run replaces the line of its shard, and draws a new seed', () => {
    const lines = run('shard two; shard one; cat $RESULTS; commit; shard one; cat $RESULTS');
    for (const line of lines) expect(line).toMatch(/^(one|two)\t[\da-f]{8}\t\d+\tpassed\t\d+$/);
    const [before, two, after, twoAgain, more] = lines.map((line) => line.split('\t'));
    expect([twoAgain, more]).toEqual([two, undefined]);
    expect(after?.[1]).not.toBe(before?.[1]);
    expect(after?.[2]).not.toBe(before?.[2]);
  });

  test('the status has the age in commits, and a pass lasts across commits', () => {
    expect(run('commit; shard one; commit; commit; status')).toEqual([
      'one 2 passed ready',
      'two - - due',
    ]);
  });

  test('--next takes a shard without a result, and then the oldest', () => {
    const next = 'commit; (shard_main --next) | grep -o "^shard [a-z]*"';
    expect(run(`shard one; ${next}; ${next}; ${next}`)).toEqual([
      'shard two',
      'shard one',
      'shard two',
    ]);
  });

  test.for([
    ['a failure', 'stage_one() { step 1 false; }; shard one', 'one 0 failed due'],
    ['a skipped step', 'stage_one() { record skipped 0 0 a; }; shard one', 'one 0 partial due'],
    ['a skipped test', 'stage_one() { step 1 echo skipped: a; }; shard one', 'one 0 partial due'],
    ['a release', 'LAST_RELEASE=HEAD', 'one 0 passed due'],
    ['a reset', 'git reset -q --soft HEAD~', 'one - passed due'],
  ] as const)('a shard that has passed is due again after %s', ([, event, row]) => {
    expect(run(`commit; shard one; ${event}; status`)[0]).toBe(row);
  });

  test('a change to src makes only the final shards due, and the status fails', () => {
    const status = 'status; shard --status; echo $?';
    expect(
      run(`commit; shard one; shard two; ${status}; edit src/a.ts; commit; ${status}`),
    ).toEqual([
      'one 0 passed ready',
      'two 0 passed ready',
      '0',
      'one 1 passed ready',
      'two 1 passed due',
      '1',
    ]);
  });

  test('a failed shard fails the command, and an unknown one is rejected', () => {
    const script = 'stage_one() { step 1 false; }; shard one; echo $?; shard typo; echo $?';
    expect(run(script)).toEqual(['1', '2']);
  });

  test.for(['edit a', 'stage_one() { edit a; }', 'stage_one() { commit; }'])(
    'a run of anything but one commit is not recorded: %s',
    (change) => {
      expect(run(`commit; ${change}; shard one; status`)[0]).toBe('one - - due');
    },
  );
});

const select = (changes: string): readonly string[] =>
  run(`${changes}; select_changed "$LAST_RELEASE"
      echo "tests: \${changed_tests[*]}"; echo "suites: \${changed_suites[*]}"
      echo "unlisted: \${unlisted[*]}."`);

describe('--changed', () => {
  test('committed and new files select the rows of their folders', () => {
    expect(select('edit src/integrations/xds/a.ts; commit; edit src/shared/config/a.ts')).toEqual([
      'tests: test/unit/integrations/xds test/unit/shared/config',
      'suites: helm traffic xds-clients',
      'unlisted: .',
    ]);
  });

  test('a test selects itself, a page nothing, and any other file is reported', () => {
    expect(select('edit test/a.test.ts docs/a.png README.md src/apis/a.ts')).toEqual([
      'tests: test/a.test.ts',
      'suites: ',
      'unlisted: src/apis/a.ts.',
    ]);
  });

  test('an unknown base fails', () => {
    expect(run('select_changed typo; echo $?')).toEqual(['128']);
  });
});
