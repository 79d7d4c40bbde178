// npm run suite -- install: installs a fresh clone into an empty project, packed or by git URL.
// `npx rollcall dev` must start a cluster there, and the register command that it prints must work.
import { execFile, spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { aroundAll } from 'vitest';
import { assert, defined } from '../../../../src/lib/assert.ts';
import { tempDir } from '../../../support/disposable.ts';
import { pollUntil } from '../../../support/poll.ts';
import { freeBasePort } from '../../../support/free-ports.ts';
import { scenario } from '../../../support/scenario.ts';
import { makeClient, checkClient } from './client.ts';
import { checkLinkedFiles, checkNpxInCheckout } from './contents.ts';
import { lintPackage, checkExports } from './exports.ts';
import { emptyProject, freshClone, installTimeoutMs } from './project.ts';

const run = promisify(execFile);
const timeoutMs = 60_000;
/** Matches the command that `dev` prints once the cluster accepts writes. */
const REGISTER_HINT = /^ {2}(.* register .*)\n/m;

/** Not the version that the package depends on, so the project has two copies of grpc-js. */
const OLDER_GRPC = '@grpc/grpc-js@1.14.4';

type FullPackage = 'pack' | 'git';
type InstallMethod = FullPackage | 'client' | 'client-git';

/** Produces the argument of `npm install` from an unbuilt clone. */
const packages: Readonly<Record<FullPackage, (clone: string) => Promise<string>>> = {
  pack: async (clone) => {
    const { stdout } = await run('npm', ['pack', '--silent'], {
      cwd: clone,
      timeout: installTimeoutMs,
    });
    const file = join(clone, defined(stdout.trim().split('\n').at(-1), 'npm names the file'));
    await lintPackage(file, clone);
    return file;
  },
  git: (clone) => Promise.resolve(`git+file://${clone}`),
};

/** Starts a single-node cluster with `npx rollcall dev` and captures its output. */
async function withCluster<T>(
  project: string,
  use: (output: () => string) => Promise<T>,
): Promise<T> {
  const basePort = await freeBasePort();
  const args = ['rollcall', 'dev', '--nodes', '1', '--base-port', String(basePort)];
  // Use a separate process group and signal all of it, like Ctrl-C: npx does not forward signals.
  const stdio = ['ignore', 'pipe', 'pipe'] as const;
  const dev = spawn('npx', args, { cwd: project, detached: true, stdio: [...stdio] });
  const closed = new Promise((resolve) => dev.once('close', resolve));
  let output = '';
  for (const stream of [dev.stdout, dev.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
  }
  try {
    await pollUntil(() => REGISTER_HINT.test(output), {
      what: 'the cluster to accept writes and print the next command',
      timeoutMs,
      explain: () => output,
    });
    return await use(() => output);
  } finally {
    if (dev.pid !== undefined) process.kill(-dev.pid, 'SIGTERM');
    await closed;
  }
}

/** Runs the command that `dev` printed verbatim, in a directory without the package. */
async function runHint(output: string, otherDir: string): Promise<string> {
  const hint = defined(REGISTER_HINT.exec(output)?.[1], 'a command to run next');
  const once = hint.replace(' --keep', '');
  assert(once !== hint, 'the command keeps the instance registered');
  const options = { cwd: otherDir, shell: '/bin/sh', timeout: timeoutMs };
  const { stdout } = await run(once, [], options);
  assert(stdout.startsWith('registered payment'), `it registers: ${stdout}`);
  return hint;
}

/** Fetches the console page and its first module, which the build puts next to the program. */
async function checkConsole(endpoint: string): Promise<void> {
  const { hostname, port } = new URL(`http://${endpoint}`);
  for (const path of ['', 'console/main.js', 'console/preact.mjs']) {
    const url = `http://${hostname}:${Number(port) + 2}/${path}`;
    const { status } = await fetch(url, { headers: { accept: 'text/html' } });
    assert(status === 200, `the package must include the console: ${url} returned ${status}`);
  }
}

const newHome = (): Promise<string> => mkdtemp(join(tmpdir(), 'rollcall-install-'));

/** All install methods share `clone`, because its build dependencies are slow to install. */
async function checkPackage(
  method: InstallMethod,
  clone: string,
  clientFolder: () => Promise<string>,
): Promise<string> {
  const home = await newHome();
  try {
    if (method === 'client' || method === 'client-git') {
      return await checkClient(method, await clientFolder(), home);
    }
    const project = await emptyProject(home, [await packages[method](clone), OLDER_GRPC]);
    checkLinkedFiles(join(project, 'node_modules', 'rollcall'));
    if (method === 'pack') await checkNpxInCheckout(clone, home);
    return await withCluster(project, async (output) => {
      const hint = await runHint(output(), home);
      const endpoints = defined(/--endpoints (\S+)/.exec(hint)?.[1], 'the address of the cluster');
      const npx = async (...args: readonly string[]): Promise<string> => {
        const all = ['rollcall', ...args, '--endpoints', endpoints, '--json'];
        return (await run('npx', all, { cwd: project, timeout: timeoutMs })).stdout;
      };
      assert((await npx('status')).includes('"role":"leader"'), 'status shows the leader');
      assert((await npx('instances', 'payment')).includes('"port":8080'), 'the instance is there');
      await checkConsole(endpoints);
      await checkExports(project, 'rollcall', endpoints);
      return 'dev, register, status, the console and the exports work in an empty project';
    });
  } finally {
    await rm(home, { recursive: true, force: true });
  }
}

let sharedClone: string;
let sharedClient: Promise<string> | undefined;

aroundAll(async (runScenarios) => {
  using home = tempDir('install');
  sharedClone = await freshClone(home.path);
  await runScenarios();
});

const check = (method: InstallMethod): Promise<string> =>
  checkPackage(method, sharedClone, () => (sharedClient ??= makeClient(sharedClone)));

scenario('npm pack', () => check('pack'));
scenario('git URL', () => check('git'));
scenario('npm pack of the client', () => check('client'));
scenario('git URL of the client', () => check('client-git'));
