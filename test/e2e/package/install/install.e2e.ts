// npm run suite -- install: installs a fresh clone into an empty project, packed or by git URL.
// `npx rollcall dev` must start a cluster there, and the register command that it prints must work.
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { aroundAll } from 'vitest';
import { assert, defined } from '../../../../src/shared/lib/assert.ts';
import { tempDir } from '../../../support/disposable.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { makeClient, checkBundlers, checkClient } from './client.ts';
import { checkLinkedFiles, checkNpxInCheckout } from './contents.ts';
import { REGISTER_HINT, withCluster } from './dev-cluster.ts';
import { lintPackage, checkExports } from './exports.ts';
import { emptyProject, freshClone, pack } from './project.ts';

const run = promisify(execFile);
const timeoutMs = 60_000;

/** Not the version that the package depends on, so the project has two copies of grpc-js. */
const OLDER_GRPC = '@grpc/grpc-js@1.14.4';

type FullPackage = 'pack' | 'git';
type InstallMethod = FullPackage | 'client' | 'client-git';

/** Produces the argument of `npm install` from an unbuilt clone. */
const packages: Readonly<Record<FullPackage, (clone: string) => Promise<string>>> = {
  pack: async (clone) => {
    const file = await pack(clone);
    await lintPackage(file, clone);
    return file;
  },
  git: (clone) => Promise.resolve(`git+file://${clone}`),
};

/** Runs the command that `dev` printed verbatim, in a directory without the package. */
async function runHint(output: string, otherDir: string): Promise<void> {
  const hint = defined(REGISTER_HINT.exec(output)?.[1], 'a command to run next');
  const once = hint.replace(' --keep', '');
  assert(once !== hint, 'the command keeps the instance registered');
  const options = { cwd: otherDir, shell: '/bin/sh', timeout: timeoutMs };
  const { stdout } = await run(once, [], options);
  assert(stdout.startsWith('registered payment'), `it registers: ${stdout}`);
}

/** Fetches the console page and its first module, which the build puts next to the program. */
async function checkConsole(endpoint: string): Promise<void> {
  const { hostname, port } = new URL(`http://${endpoint}`);
  for (const path of ['', 'console/programs/console/main.js', 'console/preact.mjs']) {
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
    return await withCluster(project, async (endpoints, output) => {
      await runHint(output, home);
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

const clientFolder = (): Promise<string> => (sharedClient ??= makeClient(sharedClone));
const check = (method: InstallMethod): Promise<string> =>
  checkPackage(method, sharedClone, clientFolder);

scenario('npm pack', () => check('pack'));
scenario('git URL', () => check('git'));
scenario('npm pack of the client', () => check('client'));
scenario('the client under bundlers', async () => checkBundlers(await clientFolder()), FULL);
scenario('git URL of the client', () => check('client-git'));
