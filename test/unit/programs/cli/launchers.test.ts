// `run --single` rejects the programs that have another daemon do their work.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { rejectLaunchers } from '../../../../src/programs/cli/run/launchers.ts';
import { tempDir } from '../../../support/disposable.ts';
import { runAt } from './live-cli.ts';

test.for([
  'docker run --rm billing',
  '/usr/bin/docker --context prod container start -a billing',
  'docker compose -f prod.yml up billing',
  'docker exec app ./billing',
  'sudo -u app env A=1 podman run billing',
  'sh -c while :; do docker run report >log 2>&1; sleep 60; done',
  'kubectl -n shop exec app -- ./billing',
  'sh -c cd /srv && systemd-run --wait ./billing',
  'sh -c systemctl --user start billing; sleep infinity',
  'sh -c service billing start; sleep infinity',
  'sh -c echo ./billing | at now',
  'sh -c ssh app ./billing 2>&1',
  'npx pm2 start billing.js',
  'tmux new-session ./billing',
])('rejects %s', (line) => {
  expect(() => rejectLaunchers(line.split(' '), true)).toThrow('two programs could be active: ');
});

test.for([
  './billing --mode docker run',
  'docker events',
  'systemd-run --scope ./billing',
  'sh -c docker exec db pg_isready && ./billing',
  'sh -c while :; do ssh db dump >backup; sleep 60; done',
  'sh -c systemctl is-active db && exec ./billing',
  'ssh -NT -L 5432:db:5432 gateway',
  'pm2-runtime start billing.js',
  'sh -c tmux -S socket new-session -d ./billing; sleep infinity',
])('accepts %s', (line) => {
  expect(() => rejectLaunchers(line.split(' '), true)).not.toThrow();
});

test('only root may start the program as another user', () => {
  const args = ['sudo', '-u', 'app', './billing'];
  expect(() => rejectLaunchers(args, false)).toThrow("as the program's user or as root");
  expect(() => rejectLaunchers(args, true)).not.toThrow();
  expect(() => rejectLaunchers(['sh', '-c', 'sudo mkdir x; ./billing'], false)).not.toThrow();
});

test('reads a shell script that is started, but not its comments and messages', () => {
  using directory = tempDir('script');
  const script = join(directory.path, 'start');
  writeFileSync(script, '#!/bin/sh\n# docker run x\necho "not for docker run"\nexec ./billing\n');
  expect(() => rejectLaunchers([script], true)).not.toThrow();
  writeFileSync(script, '#!/bin/sh\nexec docker \\\n  run billing\n');
  for (const args of [[script], ['bash', '-e', script]])
    expect(() => rejectLaunchers(args, true)).toThrow('docker starts the work');
  expect(() => rejectLaunchers(['./lint', script], true)).not.toThrow();
});

test('run --single exits with 2 and names the remedy before it contacts a node', async () => {
  const line = 'run --single --service billing -- /absent/docker run billing';
  expect(await runAt('127.0.0.1:1', line)).toMatchObject({
    exitCode: 2,
    err: expect.stringContaining('make rollcall run the command of the container'),
  });
});
