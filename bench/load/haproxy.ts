// Runs HAProxy in front of the same instances, on one core like `rollcall proxy`. It must be on the
// PATH (Debian: `apt-get install haproxy`).
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { defined } from '../../src/shared/lib/assert.ts';
import { pollUntil } from '../../test/support/poll.ts';
import { freePorts } from '../../test/support/free-ports.ts';

export interface HaProxy extends AsyncDisposable {
  readonly pid: number;
  /** The addresses for TCP and HTTP load balancing. */
  readonly tcp: string;
  readonly http: string;
}

/** Returns undefined if HAProxy is not installed. */
export function haProxyVersion(): string | undefined {
  const { stdout, status } = spawnSync('haproxy', ['-v'], { encoding: 'utf8' });
  return status === 0 ? /version (\S+)/.exec(stdout)?.[1] : undefined;
}

export async function startHaProxy(instances: readonly number[]): Promise<HaProxy> {
  const [tcp = 0, http = 0] = await freePorts(2);
  const directory = mkdtempSync(join(tmpdir(), 'haproxy-peer-'));
  const file = join(directory, 'haproxy.cfg');
  const listenSection = (mode: 'tcp' | 'http', port: number): readonly string[] => [
    `listen ${mode}`,
    `  mode ${mode}`,
    `  bind 127.0.0.1:${port}`,
    '  balance random(2)',
    ...(mode === 'http' ? ['  option forwardfor', '  http-reuse always'] : []),
    ...instances.map((one, at) => `  server s${at} 127.0.0.1:${one}`),
  ];
  const timeouts = [
    'defaults',
    '  timeout connect 2s',
    '  timeout client 60s',
    '  timeout server 60s',
  ];
  const lines = [
    'global',
    '  nbthread 1',
    ...timeouts,
    ...listenSection('tcp', tcp),
    ...listenSection('http', http),
    '',
  ];
  writeFileSync(file, lines.join('\n'));
  const child = spawn('haproxy', ['-db', '-f', file], { stdio: 'ignore' });
  await pollUntil(() => accepts(http), { what: 'HAProxy', timeoutMs: 20_000 });
  return {
    pid: defined(child.pid, 'the pid of HAProxy'),
    tcp: `127.0.0.1:${tcp}`,
    http: `127.0.0.1:${http}`,
    async [Symbol.asyncDispose]() {
      const ended = once(child, 'exit');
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
