// Tests the built CLI as processes: server startup, startup errors, shutdown and `rollcall dev`.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { clientFor } from '../support/client-for.ts';
import { tempDirForEach } from '../support/hooks.ts';
import { pollUntil } from '../support/poll.ts';
import { freeBasePort, freePorts } from '../support/free-ports.ts';
import { repositoryRoot } from '../support/repository-root.ts';
import { killTree } from '../support/spawned-program.ts';

const main = join(repositoryRoot(), 'dist', 'cli', 'main.js');
const READY = '"event":"ready"';

let children: ChildProcess[] = [];
const directory = tempDirForEach('process');
beforeEach(() => {
  children = [];
});
afterEach(async () => {
  // A node that outlived `dev` could create its deleted directory again.
  for (const child of children)
    if (!hasEnded(child) && child.pid !== undefined) killTree(child.pid);
  await pollUntil(() => children.every(hasEnded), { what: 'all to exit', timeoutMs: 10_000 });
});

const hasEnded = (child: ChildProcess): boolean =>
  child.exitCode !== null || child.signalCode !== null;

class CliProcess {
  readonly child: ChildProcess;
  readonly messages: unknown[] = [];
  output = '';

  constructor(args: readonly string[], ipc: boolean, variables: NodeJS.ProcessEnv = {}) {
    this.child = spawn(process.execPath, [main, ...args], {
      stdio: ['ignore', 'pipe', 'pipe', ...(ipc ? ['ipc' as const] : [])],
      env: { ...process.env, UV_THREADPOOL_SIZE: '8', ...variables },
    });
    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream?.on('data', (chunk: Buffer) => {
        this.output += chunk.toString();
      });
    }
    this.child.on('message', (message) => this.messages.push(message));
    children.push(this.child);
  }

  async prints(text: string, timeoutMs = 20_000): Promise<void> {
    const isPrinted = (): boolean => this.output.includes(text);
    await pollUntil(isPrinted, { what: text, timeoutMs, explain: () => this.output });
  }

  async exitCode(timeoutMs = 20_000): Promise<number | null> {
    const ended = (): boolean => hasEnded(this.child);
    await pollUntil(ended, { what: 'the exit', timeoutMs, explain: () => this.output });
    return this.child.exitCode;
  }
}

const run = (...args: readonly string[]): CliProcess => new CliProcess(args, false);

/** Runs a client command to completion. */
async function cli(endpoint: string, line: string): Promise<{ code: number | null; text: string }> {
  const command = run(...line.split(' '), '--endpoints', endpoint);
  return { code: await command.exitCode(), text: command.output };
}

async function plan(name: string) {
  const [clientPort = 0, peerPort = 0] = await freePorts(2);
  const client = `127.0.0.1:${clientPort}`;
  const peer = `127.0.0.1:${peerPort}`;
  const flags = [
    `--node-id=${name}`,
    `--data-dir=${join(directory, name)}`,
    `--listen-client=${client}`,
    `--listen-peer=${peer}`,
    `--initial-members=${name}=${peer}`,
  ];
  return { flags, client, peer };
}

describe('a server', () => {
  test('serves, exits with 0 promptly on SIGTERM, and keeps its data across a restart (G1)', async () => {
    const { flags, client } = await plan('n1');
    const first = run('server', ...flags);
    await first.prints(READY);
    const register = await cli(client, 'register --service s --host h --port 1 --id i');
    expect(register.code, register.text).toBe(0);
    const stoppedAt = performance.now();
    first.child.kill('SIGTERM');
    expect(await first.exitCode()).toBe(0);
    expect(performance.now() - stoppedAt).toBeLessThan(5000);

    const second = run('server', ...flags);
    await second.prints(READY);
    const get = await cli(client, 'get i --json');
    expect(get.code, get.text).toBe(0);
    expect(get.text).toContain('"instance_id":"i"');
  });

  test('loads no code of features that are not in use', async () => {
    const { flags } = await plan('n1');
    // V8's coverage report names every script and top-level function that was loaded.
    const reports = join(directory, 'coverage');
    const args = ['server', ...flags, '--listen-http=127.0.0.1:0'];
    const server = new CliProcess(args, false, { NODE_V8_COVERAGE: reports });
    await server.prints(READY);
    server.child.kill('SIGTERM');
    expect(await server.exitCode()).toBe(0);
    const report = readdirSync(reports).map((name) => readFileSync(join(reports, name), 'utf8'));
    const used = ['"createHttpServer"', 'node_modules/fastify/'];
    const unused = [
      '"adsHandler"',
      '"createDnsServer"',
      '"createConsulServer"',
      '"autopilotWith"',
      '"BackupSchedule"',
      'node_modules/ajv/',
      'node_modules/@grpc/grpc-js/',
    ];
    const loaded = [...used, ...unused].filter((name) => report.join().includes(name));
    expect(loaded).toEqual(used);
  });

  test('exits with its parent process, even if its log pipe is closed', async () => {
    const { flags, client, peer } = await plan('n1');
    const server = new CliProcess(['server', ...flags], true);
    await server.prints(READY);
    const isReady = (): boolean => server.messages.length > 0;
    await pollUntil(isReady, { what: 'the ready notice', timeoutMs: 5000 });
    expect(server.messages).toEqual([{ kind: 'ready', clientAddress: client, peerAddress: peer }]);
    server.child.stdout?.destroy();
    server.child.stderr?.destroy();
    server.child.disconnect();
    expect(await server.exitCode()).toBe(0);
  });

  test('rejects a data-dir that is in use or belongs to another node: exit code 14', async () => {
    const { flags } = await plan('n1');
    const first = run('server', ...flags);
    await first.prints(READY);
    const { client, peer } = await plan('n1');
    const second = run('server', ...flags, `--listen-client=${client}`, `--listen-peer=${peer}`);
    expect(await second.exitCode()).toBe(14);
    expect(second.output).toContain('is in use by process');
    expect(second.output).not.toContain('"stack"');
    first.child.kill('SIGTERM');
    expect(await first.exitCode()).toBe(0);
    const other = run('server', ...flags, '--node-id=n2');
    expect(await other.exitCode()).toBe(14);
    expect(other.output).toContain('belongs to node n1, not to n2');
  });

  test('refuses to start with an empty data-dir and no members, or with a port in use: exit code 2', async () => {
    const alone = ['--node-id=n9', '--listen-client=127.0.0.1:0', '--listen-peer=127.0.0.1:0'];
    const missing = run('server', ...alone, `--data-dir=${join(directory, 'n9')}`);
    expect(await missing.exitCode()).toBe(2);
    expect(missing.output).toMatch(
      /^rollcall: --initial-members: required while .* is empty, .*\n$/,
    );
    expect(existsSync(join(directory, 'n9'))).toBe(false);

    const { flags, client } = await plan('n1');
    const first = run('server', ...flags);
    await first.prints(READY);
    const second = run('server', ...(await plan('n2')).flags, `--listen-client=${client}`);
    expect(await second.exitCode()).toBe(2);
    expect(second.output).toBe(`rollcall: --listen-client: ${client} is already in use\n`);
    expect(existsSync(join(directory, 'n2'))).toBe(false);
  });
});

test('sizes its thread pool and warns only if it is configured too small', async () => {
  const program = join(repositoryRoot(), 'dist', 'cli', 'rollcall.cjs');
  const { UV_THREADPOOL_SIZE: _, ...environment } = process.env;
  // Fails for lack of members, after printing all startup warnings.
  const args = ['server', '--node-id=n9', `--data-dir=${join(directory, 'n9')}`];
  const listen = ['--listen-client=127.0.0.1:0', '--listen-peer=127.0.0.1:0'];
  const startWith = async (env: NodeJS.ProcessEnv): Promise<string> => {
    const attempt = promisify(execFile)(program, [...args, ...listen], { env });
    const ended: unknown = await attempt.catch((error: unknown) => error);
    return `${Object(ended).stdout}${Object(ended).stderr}`;
  };
  expect(await startWith(environment)).toMatch(/^rollcall: --initial-members: required/);
  const few = await startWith({ ...environment, UV_THREADPOOL_SIZE: '4' });
  expect(few).toContain('UV_THREADPOOL_SIZE is 4 in this process');
});

describe('rollcall dev', () => {
  test('runs a cluster, restarts a killed node, stops on a repeated signal and keeps its data', async () => {
    const basePort = await freeBasePort();
    const args = ['dev', '--nodes=1', `--base-port=${basePort}`, `--data-dir=${directory}`];
    const endpoint = `127.0.0.1:${basePort}`;
    const dev = run(...args);
    await dev.prints('The cluster accepts writes.');
    await dev.prints(' pid ');
    await dev.prints('Consul API: http://127.0.0.1:');
    const pid = Number(/^n1 {2}.* pid (\d+) /m.exec(dev.output)?.[1]);
    if (process.platform === 'linux') {
      const given = readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0');
      expect(given).toEqual(expect.arrayContaining(['UV_THREADPOOL_SIZE=8', 'MALLOC_ARENA_MAX=1']));
      expect(given).not.toContainEqual(expect.stringContaining('semi-space'));
    }
    const register = await cli(endpoint, 'register --service s --host h --port 1 --id i');
    expect(register.code, register.text).toBe(0);

    process.kill(pid, 'SIGKILL');
    await dev.prints('n1 died (killed by SIGKILL); restarting in 0.5 s');
    const wait = await cli(endpoint, 'status --wait 20');
    expect(wait.code, wait.text).toBe(0);
    expect(wait.text).toContain('leader');

    dev.child.kill('SIGINT');
    dev.child.kill('SIGINT');
    expect(await dev.exitCode(), dev.output).toBe(0);
    expect(dev.output).toContain('All nodes have stopped.');

    const again = run(...args);
    await again.prints('The cluster accepts writes.');
    const get = await cli(endpoint, 'get i');
    expect(get.code, get.text).toBe(0);
    again.child.kill('SIGTERM');
    expect(await again.exitCode()).toBe(0);
  });

  test('with --secure, serves TLS to the printed commands and keeps its certificates', async () => {
    const basePort = await freeBasePort();
    const args = ['dev', '--secure', '--nodes=3', `--base-port=${basePort}`];
    const start = () => run(...args, `--data-dir=${directory}`);
    const dev = start();
    await dev.prints('HTTP API: ');
    const [, variables = ''] = /^ {2}(export .*)$/m.exec(dev.output) ?? [];
    const [, curl = ''] = /^HTTP API: (curl .*)$/m.exec(dev.output) ?? [];
    const endpoint = `127.0.0.1:${basePort}`;
    const plain = await cli(endpoint, 'services');
    expect([plain.code, plain.text]).toEqual([1, expect.stringContaining('speaks TLS')]);
    const shell = `${variables}; node ${main} register --service s --host h --port 1 --id i --endpoints ${endpoint} && ${curl}`;
    const { stdout } = await promisify(execFile)('bash', ['-euc', shell]);
    expect(stdout).toContain('"service_name":"s"');
    dev.child.kill('SIGTERM');
    expect(await dev.exitCode(), dev.output).toBe(0);

    const files = readdirSync(join(directory, 'certs')).map((name) =>
      join(directory, 'certs', name),
    );
    const before = files.map((file) => readFileSync(file, 'utf8'));
    const again = start();
    await again.prints('HTTP API: ');
    expect(files.map((file) => readFileSync(file, 'utf8'))).toEqual(before);
    again.child.kill('SIGTERM');
    expect(await again.exitCode()).toBe(0);
  });

  test('passes shared settings to its nodes, but not node-specific ones from the shell', async () => {
    const basePort = await freeBasePort();
    const args = ['dev', '--nodes=1', `--base-port=${basePort}`, `--data-dir=${directory}`];
    const variables = {
      ROLLCALL_VIRTUAL_CIDR: '127.80.0.0/16',
      ROLLCALL_DNS_ZONE: 'overruled.example',
      ROLLCALL_NODE_ID: 'elsewhere',
      ROLLCALL_SUBNET: '127.0.0.0/8',
    };
    const dev = new CliProcess([...args, '--dns-zone', 'shop.example'], false, variables);
    await dev.prints('The cluster accepts writes.');
    expect(dev.output).toContain('ROLLCALL_SUBNET is not known and was ignored');
    const endpoint = `127.0.0.1:${basePort}`;
    using client = clientFor([endpoint], { timeoutMs: 60_000 });
    const instance = { service_name: 's', instance_id: 'i', host: '10.0.0.1', port: 1 };
    await client.register({ instance: { ...instance, ttl_ms: 600_000 }, request_id: 'i' });
    let address: string | undefined;
    const isReady = async (): Promise<boolean> => {
      address = (await client.listServices({})).services[0]?.virtual_address;
      return address?.startsWith('127.80.') === true;
    };
    await pollUntil(isReady, { what: 'an address of the range', timeoutMs: 20_000 });
    const resolver = new Resolver({ timeout: 5000 });
    resolver.setServers([`127.0.0.1:${basePort + 53}`]);
    expect(await resolver.resolve4('s.virtual.default.svc.shop.example')).toEqual([address]);
  });

  test('rejects an invalid node setting under the name that the user gave', async () => {
    const dev = run('dev', '--virtual-cidr', '127.0.0.0/31');
    expect(await dev.exitCode()).toBe(2);
    expect(dev.output).toMatch(/^rollcall: --virtual-cidr: .*\n$/);
  });

  test('exits with the code of its only node if that data-dir is in use', async () => {
    const { flags } = await plan('n1');
    const server = run('server', ...flags);
    await server.prints(READY);
    const basePort = await freeBasePort();
    const dev = run('dev', '--nodes=1', `--base-port=${basePort}`, `--data-dir=${directory}`);
    expect(await dev.exitCode(), dev.output).toBe(14);
    expect(dev.output).toContain('n1 died (exit code 14, data-dir in use');
    expect(dev.output).toContain('rollcall: the cluster cannot continue\n');
    expect(dev.output).not.toContain('had to be killed');
  });

  test('rejects a data-dir that cannot be created with a one-line error: exit code 2', async () => {
    const file = join(directory, 'file');
    writeFileSync(file, '');
    const basePort = await freeBasePort();
    const dev = run('dev', '--nodes=1', `--base-port=${basePort}`, `--data-dir=${file}`);
    expect(await dev.exitCode(), dev.output).toBe(2);
    expect(dev.output).toMatch(/^rollcall: --data-dir: .* cannot be created: ENOTDIR.*\n$/);
  });
});
