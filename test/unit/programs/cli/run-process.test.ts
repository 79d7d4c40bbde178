// `rollcall run` and `register --keep` as real processes: which process gets which signal, and
// that none is left behind. `exited` waits for every process that has inherited the output.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'rolldown';
import { describe, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { bodyOf, SpawnedProgram } from '../../../support/spawned-program.ts';

const ports = [...(await freePorts(20))];
const fixture = disposeAfterAll(await startFixture());

const MAIN = join(repositoryRoot(), 'dist/cli/rollcall.cjs');
const WORKERS = join(import.meta.dirname, 'programs/workers.mjs');
const shell = (script: string): readonly string[] => ['--', 'sh', '-c', script];
/** Runs the program in a shell script. */
const PROGRAM = '"$NODE" "$WORKERS"';

class Command extends SpawnedProgram {
  readonly port: number;

  constructor(name: string, args: readonly string[]) {
    const port = ports.pop() ?? 0;
    const instance = `--service shop --id shop-${port} --host 127.0.0.1 --port ${port}`.split(' ');
    const env = { ROLLCALL_ENDPOINTS: fixture.address, PORT: String(port), WORKERS };
    super([process.execPath, MAIN, name, ...instance, ...args], {
      env: { ...env, NODE: process.execPath, npm_config_update_notifier: 'false' },
    });
    this.port = port;
  }

  get isRegistered(): boolean {
    return fixture.node.registry.get('default', `shop-${this.port}`) !== undefined;
  }
}

describe.concurrent('rollcall run', () => {
  test.for([
    ['directly', 'SIGTERM', 'SIGTERM', ['--', process.execPath, WORKERS]],
    ['under sh', 'SIGTERM', 'SIGTERM', shell(`${PROGRAM}; true`)],
    ['under npx', 'SIGTERM', 'SIGTERM', ['--', 'npx', '--offline', '-c', `${PROGRAM}; true`]],
    ['under npx', 'SIGINT', 'SIGINT', ['--', 'npx', '--offline', '-c', `${PROGRAM}; true`]],
    ['under a trap', 'SIGTERM', 'SIGTERM', shell(`trap 'kill $!' TERM; ${PROGRAM} & wait`)],
    ['with a stop signal', 'SIGTERM', 'SIGUSR2', ['--stop-signal', 'usr2', ...shell(PROGRAM)]],
  ] as const)('lets a program %s stop its workers on %s', async (row, { expect, skip }) => {
    const [, sent, received, args] = row;
    skip(process.platform !== 'linux' && args[1] !== process.execPath, 'needs /proc');
    using run = new Command('run', args);
    await run.prints('registered');
    const body = bodyOf(run.port, '/');
    await run.prints('request');
    run.kill(sent);
    expect(await body).toBe('ok');
    await run.exited();
    expect([run.count(`primary got ${received}`), run.isRegistered]).toEqual([1, false]);
  });

  test('kills the program when its own process group is killed', async ({ expect }) => {
    using run = new Command('run', shell(`${PROGRAM}; true`));
    await run.prints('registered');
    run.killGroup('SIGKILL');
    expect(await run.exited()).toBe('SIGKILL');
  });

  test('drains and stops the orphans of a program', async ({ expect }) => {
    using run = new Command('run', shell(`trap 'exit 3' HUP; ${PROGRAM} & wait`));
    await run.prints('registered');
    run.kill('SIGHUP');
    expect(await run.exited()).toBe(3);
    expect(run.output).toMatch(/exited with code 3.*deregistered.*primary got SIGTERM/s);
  });

  test('waits for --min-drain, and kills after --kill-after', async ({ expect }) => {
    const flags = ['--min-drain', '700ms', '--kill-after', '200ms', '--check', 'tcp'];
    const script = `trap '' TERM; echo started; sleep 600; true`;
    using run = new Command('run', [...flags, ...shell(script)]);
    await Promise.all([run.prints('registered'), run.prints('started')]);
    const startMs = performance.now();
    run.kill('SIGTERM');
    expect(await run.exited()).toBe(137);
    expect(performance.now() - startMs).toBeGreaterThan(890);
    expect(run.output).toContain('still running 200 ms after SIGTERM; sending SIGKILL');
  });
});

test.concurrent('the watchdog works without a shell', async ({ expect, onTestFinished }) => {
  const script = `
    const { spawn } = await import('node:child_process');
    const { startWatchdog } = await import(process.argv[1]);
    const program = spawn('sleep', ['100'], { stdio: 'inherit', detached: true });
    startWatchdog(console.error, false).guard(program.pid);
    console.log('guarded');`;
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-watchdog-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const source = join(repositoryRoot(), 'src/programs/cli/run');
  await build({
    input: {
      main: join(source, 'watchdog.ts'),
      'lease-watchdog': join(source, 'lease-watchdog-main.ts'),
    },
    platform: 'node',
    output: { dir: join(directory, 'cli'), format: 'cjs' },
  });
  const watchdog = join(directory, 'cli/main.js');
  using parent = new SpawnedProgram([
    process.execPath,
    '--input-type=module',
    '-e',
    script,
    watchdog,
  ]);
  await parent.prints('guarded');
  parent.kill('SIGKILL');
  expect(await parent.exited()).toBe('SIGKILL');
});

test.concurrent('register --keep deregisters on SIGHUP', async ({ expect }) => {
  using keep = new Command('register', ['--keep']);
  await keep.prints('registered');
  keep.kill('SIGHUP');
  expect([await keep.exited(), keep.isRegistered]).toEqual([0, false]);
  expect(keep.output).toContain('received SIGHUP, deregistering');
});
