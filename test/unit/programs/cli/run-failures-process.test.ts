// What `rollcall run --single` logs, and how it exits, when its program fails.
import { join } from 'node:path';
import { test } from 'vitest';
import { freePorts } from '../../../support/free-ports.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';

const MAIN = join(repositoryRoot(), 'dist/cli/rollcall.cjs');
const [closedPort] = await freePorts(1);
const cluster = disposeAfterAll(await ProcessCluster.start({ nodes: 1 }));
const node = await cluster.waitForLeader();

function single(service: string, flags: string, script: string, more = {}): SpawnedProgram {
  const args = `run --single --service ${service} --host 127.0.0.1 ${flags} -- sh -c`.split(/ +/);
  const env = { ROLLCALL_ENDPOINTS: node.clientAddress, ...more };
  return new SpawnedProgram([process.execPath, MAIN, ...args, script], { env });
}

test.concurrent.for([
  ['crashes', 'exit 3', 'crash loop: the program has failed 2 times'],
  ['leaves-orphans', 'sleep 600 & exit 3', 'crash loop: the program has failed 2 times'],
  ['succeeds', 'exit 0', 'put a periodic job in a loop'],
] as const)('warns and stands by if the program %s', async ([name, script, text], { expect }) => {
  using run = single(name, '', script);
  await run.prints(text);
  await run.prints('active, with fencing token', 2);
  run.kill('SIGTERM');
  await run.exited();
  expect(run.output).toContain('--no-restart');
});

test.concurrent.for([0, 3])('--no-restart exits with the code %i', async (code, { expect }) => {
  using run = single(`once-${code}`, '--no-restart', `echo started; exit ${code}`);
  expect([await run.exited(), run.count('started\n')]).toEqual([code, 1]);
});

test.concurrent('a check that never passes names --port-wait', async ({ expect }) => {
  const flags = `--no-restart --port ${closedPort} --check tcp --port-wait 500ms`;
  using run = single('slow', flags, 'exec sleep 600');
  expect(await run.exited()).toBe(1);
  expect(run.output).toMatch(/has not passed within 500 ms.*raise --port-wait/s);
});

test.concurrent('stops the program after a suspend, and names that cause', async ({ expect }) => {
  // From SIGHUP on, the uptime runs far ahead of the monotonic clock.
  const suspend = `import os from 'node:os'; import { syncBuiltinESMExports as sync } from 'node:module';
    const { uptime } = os; let isResumed = false, seconds = 0;
    os.uptime = () => uptime() + (isResumed ? (seconds += 60) : 0);
    sync(); process.on('SIGHUP', () => (isResumed = true));`;
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(suspend)}`;
  using run = single('suspended', '', 'trap "" HUP; echo started; exec sleep 600', {
    NODE_OPTIONS,
  });
  await run.prints('started');
  run.kill('SIGHUP');
  await run.prints('the program exited');
  expect(run.output).toContain('because the host was suspended');
});
