// The script that runs `npm test` under the limits of macOS.
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { tempDir } from '../support/disposable.ts';
import { repositoryRoot } from '../support/repository-root.ts';

const SCRIPT = join(repositoryRoot(), '.ci/macos-limits');
const PROBE = `process.exitCode = 7;
  console.log('proc', fs.existsSync('/proc/self/stat'));
  console.log('flock', child_process.spawnSync('flock').error?.code);
  console.log('link', fs.realpathSync(os.tmpdir()) !== os.tmpdir());
  net.createServer().on('error', ({ code }) => console.log(code)).listen(0, '127.0.0.2').unref();`;

/** Replaces programs with shell scripts. A real build could delete files that other tests need. */
function runWith(programs: Readonly<Record<string, string>>) {
  using bin = tempDir('bin');
  for (const [name, script] of Object.entries({ npm: 'true', ...programs }))
    writeFileSync(join(bin.path, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return spawnSync(SCRIPT, ['node', '-e', PROBE], {
    cwd: repositoryRoot(),
    encoding: 'utf8',
    env: { ...process.env, PATH: `${bin.path}:${process.env['PATH']}`, FORCE_COLOR: '0' },
  });
}

test('the command runs under the limits, and its exit code is kept', ({ skip }) => {
  const { status, stdout } = runWith({});
  skip(stdout.startsWith('skipped:'), 'this host allows no namespaces');
  expect(stdout).toBe('proc false\nflock ENOENT\nlink true\nEADDRNOTAVAIL\n');
  expect(status).toBe(7);
});

test('without namespaces, the skip is recorded and the command still runs', () => {
  const { status, stdout } = runWith({ unshare: 'echo not permitted >&2; exit 1' });
  expect(stdout).toMatch(/^skipped: .*: not permitted\nproc /);
  expect(status).toBe(7);
});
