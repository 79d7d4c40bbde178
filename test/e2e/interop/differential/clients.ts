// Third-party clients through the proxy: curl and Java with an h2c offer, Socket.IO with affinity.
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { assert } from '../../../../src/shared/lib/assert.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { type Environment, PROGRAMS } from './environment.ts';

const run = promisify(execFile);
const TIMEOUT = { timeout: 60_000 };
const SOCKET_IO = ['socket.io@4.8.4', 'socket.io-client@4.8.4'];
const JAVA = 'java';
const SESSIONS = 20;
const HELLO_HASH = createHash('sha256').update('hello').digest('hex');

/** `command` posts `hello` twice to an echoing back end. */
async function postsTwice([command = '', ...args]: readonly string[]): Promise<string> {
  const { stdout } = await run(command, args, TIMEOUT);
  assert(stdout.split(HELLO_HASH).length === 3, `${command} printed ${stdout}`);
  return 'both bodies arrived';
}

export const curlWithH2c = (url: string): Promise<string> =>
  postsTwice(['curl', '-sS', '--noproxy', '*', '--http2', '-d', 'hello', url, url]);

export const javaWithH2c = (url: string): Promise<string> =>
  postsTwice([JAVA, join(PROGRAMS, 'Post.java'), url]);

const hasFailed = (outcome: string): boolean => outcome.startsWith('failed');

export async function socketIo(environment: Environment): Promise<string> {
  const cwd = environment.directory;
  writeFileSync(join(cwd, 'package.json'), '{}');
  const install = ['install', '--no-audit', '--no-fund', '--ignore-scripts', ...SOCKET_IO];
  await run('npm', install, { cwd, timeout: 300_000 });
  const program = join(PROGRAMS, 'socket-io.mjs');
  const ports = await freePorts(3);
  await environment.start(
    [process.execPath, program, 'serve', ...ports.map(String)],
    ports[2] ?? 0,
  );
  await environment.register('chat', ports);
  const outcomes = async (options: string): Promise<readonly string[]> => {
    const args = `--service chat --listen 127.0.0.1:0 ${options}`.split(' ');
    const { addresses } = await environment.startProxy(args);
    const connect = [program, 'connect', `http://${addresses[0]}`, `${SESSIONS}`];
    const { stdout } = await run(process.execPath, connect, { cwd, ...TIMEOUT });
    return JSON.parse(stdout) as readonly string[];
  };
  const check = async (options: string, isSpread: boolean): Promise<void> => {
    const seen = await outcomes(options);
    const isRight = !seen.some(hasFailed) && new Set(seen).size > 1 === isSpread;
    assert(isRight, `with ${options} the sessions reached ${seen.join(', ')}`);
  };
  const [without] = await Promise.all([
    outcomes('--http --policy round-robin'),
    check('--affinity source', false),
    check('--http --affinity source', false),
    check('--http --affinity header:X-User', true),
    check('--http --affinity cookie', true),
  ]);
  const failed = without.filter(hasFailed).length;
  assert(failed > 0, 'no session failed without affinity, so the test is inconclusive');
  return `all sessions upgraded with each affinity; without it ${failed} of ${SESSIONS} failed`;
}
