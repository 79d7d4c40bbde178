// Runs HAProxy and Caddy in front of the same instances. They must be on the PATH
// (Debian: `apt-get install haproxy caddy`).
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { defined } from '../../../src/shared/lib/assert.ts';
import { pollUntil } from '../../support/poll.ts';
import { freePorts } from '../../support/free-ports.ts';

export interface PeerProxy extends AsyncDisposable {
  readonly pid: number;
  readonly address: string;
}

/** Returns undefined if the program is not installed. */
export function peerVersion(program: 'haproxy' | 'caddy'): string | undefined {
  const argument = program === 'haproxy' ? '-v' : 'version';
  const { stdout, status } = spawnSync(program, [argument], { encoding: 'utf8' });
  return status === 0 ? /\d+\.\d+\.\d+/.exec(stdout)?.[0] : undefined;
}

/** Uses one core, like `rollcall proxy`. */
export const startHaProxy = (
  instances: readonly number[],
  mode: 'tcp' | 'http',
): Promise<PeerProxy> =>
  start('haproxy', ['-db', '-f'], (port) => [
    'global',
    '  nbthread 1',
    'defaults',
    '  timeout connect 2s',
    '  timeout client 60s',
    '  timeout server 60s',
    `listen ${mode}`,
    `  mode ${mode}`,
    `  bind 127.0.0.1:${port}`,
    '  balance random(2)',
    ...(mode === 'http' ? ['  option forwardfor', '  http-reuse always'] : []),
    ...instances.map((one, at) => `  server s${at} 127.0.0.1:${one}`),
  ]);

/** Go uses `threads` cores at most. With more than one, a request costs more CPU time. */
export const startCaddy = (instances: readonly number[], threads: number): Promise<PeerProxy> =>
  start(
    'caddy',
    ['run', '--adapter', 'caddyfile', '--config'],
    (port) => [
      '{',
      '  admin off',
      '  auto_https off',
      '}',
      `:${port} {`,
      '  bind 127.0.0.1',
      `  reverse_proxy ${instances.map((one) => `127.0.0.1:${one}`).join(' ')}`,
      '}',
    ],
    { GOMAXPROCS: String(threads) },
  );

/** The path of the configuration file is appended to `args`. */
async function start(
  program: string,
  args: readonly string[],
  configuration: (port: number) => readonly string[],
  variables: Readonly<Record<string, string>> = {},
): Promise<PeerProxy> {
  const [port = 0] = await freePorts(1);
  const directory = mkdtempSync(join(tmpdir(), `${program}-peer-`));
  const file = join(directory, 'configuration');
  writeFileSync(file, `${configuration(port).join('\n')}\n`);
  // Caddy saves its state there.
  const homes = { XDG_CONFIG_HOME: directory, XDG_DATA_HOME: directory };
  const env = { ...process.env, ...homes, ...variables };
  const child = spawn(program, [...args, file], { stdio: 'ignore', env });
  const ended = once(child, 'exit');
  await pollUntil(() => accepts(port), { what: program, timeoutMs: 20_000 });
  return {
    pid: defined(child.pid, `the pid of ${program}`),
    address: `127.0.0.1:${port}`,
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL');
      await ended;
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

const accepts = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('error', () => resolve(false));
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
  });
