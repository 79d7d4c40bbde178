// npm run suite -- examples: installs and runs each server and client of examples/node in a
// temporary directory, and tests graceful shutdown with third-party software.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { aroundAll } from 'vitest';
import { rollcall } from '../../../../src/client/sdk.ts';
import { assert } from '../../../../src/shared/lib/assert.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { scenario } from '../../../support/scenario.ts';
import { SHUTDOWN_PACKAGES, shutdownCases } from './shutdown.ts';

const run = promisify(execFile);
const MAX_LINES = 30;
const TIMEOUT_MS = 60_000;
const INSTALL_MS = 300_000;
/** The example that only the gRPC client can call. */
const GRPC = 'grpc.js';

const root = repositoryRoot();
const home = mkdtempSync(join(tmpdir(), 'rollcall-examples-'));

async function install(): Promise<void> {
  cpSync(join(root, 'examples/node'), home, { recursive: true });
  cpSync(join(root, 'test/e2e/interop/examples/programs'), join(home, 'programs'), {
    recursive: true,
  });
  await run(process.execPath, [join(root, 'build/packaging/client-package.js')]);
  const { stdout } = await run('npm', ['pack', '--silent', join(root, 'build/client-package')], {
    cwd: home,
  });
  const args = ['install', '--no-audit', '--no-fund', '--ignore-scripts', `./${stdout.trim()}`];
  await run('npm', [...args, ...SHUTDOWN_PACKAGES], { cwd: home, timeout: INSTALL_MS });
}

const filesOf = (folder: string): readonly string[] => readdirSync(join(home, folder)).toSorted();

/**
 * Starts the server, runs every compatible client against it, and stops it as a supervisor does.
 */
async function tryServer(file: string, env: NodeJS.ProcessEnv): Promise<string> {
  const lines = readFileSync(join(home, 'servers', file), 'utf8')
    .trimEnd()
    .split('\n').length;
  assert(lines <= MAX_LINES, `servers/${file} has ${lines} lines, more than ${MAX_LINES}`);
  const server = spawn(process.execPath, [`servers/${file}`], { cwd: home, env });
  let output = '';
  for (const stream of [server.stdout, server.stderr]) {
    stream.on('data', (text) => {
      output += String(text);
    });
  }
  try {
    const isUp = (): boolean => output.includes('listens on port') || server.exitCode !== null;
    await pollUntil(isUp, { what: file, timeoutMs: TIMEOUT_MS, explain: () => output });
    const client = rollcall({ endpoints: env['ROLLCALL_ENDPOINTS'] ?? '' });
    // Wait until its health check passes.
    await client.service(file === GRPC ? 'ledger' : 'payment').ready();
    await client.close();
    const callers = filesOf('callers').filter((name) => (name === GRPC) === (file === GRPC));
    const by = file.replace('.js', '');
    for (const caller of callers) {
      const { stdout } = await run(process.execPath, [`callers/${caller}`], {
        cwd: home,
        env,
        timeout: TIMEOUT_MS,
      });
      assert(stdout.includes(`by: '${by}'`), `callers/${caller} printed ${stdout}`);
    }
    const code = await stop(server);
    assert(code === 0, `it exited with ${code}: ${output}`);
    return `called by ${callers.map((name) => name.replace('.js', '')).join(', ')}`;
  } finally {
    // Stop it even after a failure, so that it gets no calls meant for the next server.
    if (server.exitCode === null && server.signalCode === null) await stop(server);
  }
}

async function stop(server: ChildProcess): Promise<number | null> {
  const exited = once(server, 'exit');
  server.kill('SIGTERM');
  const [code] = (await exited) as [number | null];
  return code;
}

let endpoints: readonly string[];

aroundAll(async (runScenarios) => {
  try {
    await install();
    await using cluster = await ProcessCluster.start({ nodes: 1, startWithinMs: TIMEOUT_MS });
    endpoints = cluster.endpoints;
    await runScenarios();
  } finally {
    rmSync(home, { recursive: true, force: true });
  }
});

for (const file of readdirSync(join(root, 'examples/node/servers')).toSorted()) {
  scenario(file, () => tryServer(file, { ...process.env, ROLLCALL_ENDPOINTS: endpoints.join() }));
}
scenario('graceful shutdown', () => shutdownCases(home, endpoints));
