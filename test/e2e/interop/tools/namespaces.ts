// Private Linux namespaces for a suite, where every port is free, resolv.conf matches the
// examples, no packet leaves, and no process outlives the suite.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run, runSync, whyNoProgram } from '../../../support/harness/environments/command.ts';

const ENV_FLAG = 'OWN_HOST';
const NAMESPACES = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
const LOOPBACK = 'ip link set lo up && exec "$0" "$@"';
/** No packet leaves the namespaces, so their nodes may probe what they do by default. */
const VARIABLES = ['env', '-u', 'ROLLCALL_CHECK_TARGETS', `${ENV_FLAG}=yes`];

/** The command prefix that runs a program in the namespaces. */
export const ISOLATION = [...VARIABLES, 'unshare', ...NAMESPACES, 'sh', '-c', LOOPBACK];

export const isIsolated = process.env[ENV_FLAG] !== undefined;

/** Returns why namespaces are unavailable, or undefined if they are available. */
export function whyNoNamespaces(): string | undefined {
  if (process.getuid?.() !== 0) return 'network and mount namespaces need root';
  const missing = ['unshare', 'ip', 'mount'].map(whyNoProgram).find(Boolean);
  if (missing !== undefined) return missing;
  const output = runSync('unshare', [...NAMESPACES, 'sh', '-c', LOOPBACK, 'echo', 'there']);
  return output.trim() === 'there'
    ? undefined
    : 'this host allows no namespaces (unshare --net --mount --pid)';
}

/** See `Scenarios.isolation`. */
export const isolation = (): readonly string[] =>
  whyNoNamespaces() === undefined ? ISOLATION : [];

/** Makes programs in the namespace resolve names using `file`, regardless of the host's setup. */
export async function useResolvConf(file: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-tools-'));
  const plain = join(directory, 'nsswitch.conf');
  writeFileSync(plain, 'hosts: files dns\n');
  await run('mount', ['--bind', file, '/etc/resolv.conf']);
  await run('mount', ['--bind', plain, '/etc/nsswitch.conf']);
  // The mount keeps the file alive.
  rmSync(directory, { recursive: true });
}

/** Replaces /etc/hosts with localhost and these lines. Call it only inside the namespaces. */
export async function useHosts(lines: readonly string[]): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-hosts-'));
  writeFileSync(join(directory, 'hosts'), `127.0.0.1 localhost\n${lines.join('\n')}\n`);
  await run('mount', ['--bind', join(directory, 'hosts'), '/etc/hosts']);
  // The mount keeps the file alive.
  rmSync(directory, { recursive: true });
}
