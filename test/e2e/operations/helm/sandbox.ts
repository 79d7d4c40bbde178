// Runs a pod's process in Linux namespaces: a read-only root with the pod's mounts, and an address
// on a bridge. The suite itself runs in private namespaces, so none of this affects the host.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import type { Mount, PodSetup } from './pod-setup.ts';

/** A documentation range (RFC 5737), because EndpointSlices reject loopback addresses. */
const SUBNET = '192.0.2';
const BRIDGE_IP = `${SUBNET}.1`;
/** The documentation prefix (RFC 3849). */
const IPV6_PREFIX = '2001:db8::';
const LOCALHOST = '127.0.0.1 localhost\n';
const SYSTEM = ['/usr', '/bin', '/lib', '/lib64', '/dev', '/proc', '/etc/hosts'];

export const quote = (words: readonly string[]): string =>
  words.map((word) => `'${word.replaceAll("'", `'\\''`)}'`).join(' ');

export class Sandboxes {
  readonly #hostsFile: string;
  #lastHost = 1;
  #isIpv6 = false;

  /** Creates the bridge and replaces /etc/hosts. Call it only inside the private namespaces. */
  constructor(directory: string) {
    this.#hostsFile = join(directory, 'hosts');
    writeFileSync(this.#hostsFile, LOCALHOST);
    const commands = [
      'ip link set lo up',
      'ip link add name pods type bridge',
      `ip address add ${BRIDGE_IP}/24 dev pods`,
      'ip link set pods up',
      quote(['mount', '--bind', this.#hostsFile, '/etc/hosts']),
    ];
    execFileSync('sh', ['-ec', commands.join('\n')]);
  }

  /** Until the returned function is called, new pods have only an IPv6 address. */
  useIpv6(): () => void {
    execFileSync('sh', ['-c', `ip address replace ${IPV6_PREFIX}1/64 dev pods nodad`]);
    this.#isIpv6 = true;
    return () => void (this.#isIpv6 = false);
  }

  /** The real address of a pod, by the IPv4 address under which the API server knows it. */
  addressOf(ip: string): string {
    return this.#isIpv6 ? ip.replace(`${SUBNET}.`, IPV6_PREFIX) : ip;
  }

  /** Overwrites the shared /etc/hosts without truncating it, so that no reader finds it empty. */
  setHosts(lines: readonly string[]): void {
    const text = `${LOCALHOST}${lines.join('\n')}\n`.padEnd(4096, '\n');
    writeFileSync(this.#hostsFile, text, { flag: 'r+' });
  }

  /**
   * Starts the process with `root` as its root directory. Without `ownNetwork` it shares the suite's
   * network, where the API server listens on loopback.
   */
  start(setup: PodSetup, root: string, ownNetwork: boolean): Sandbox {
    const host = ++this.#lastHost;
    const ip = `${SUBNET}.${host}`;
    const network = [
      `ip link add name eth0 type veth peer name pod${host} netns ${process.pid}`,
      `nsenter --target ${process.pid} --net ip link set pod${host} master pods up`,
      `ip address add ${this.#isIpv6 ? `${this.addressOf(ip)}/64 nodad` : `${ip}/24`} dev eth0`,
      'ip link set eth0 up',
      'ip link set lo up',
    ];
    const env = ['env', '-i', ...Object.entries(setup.env).map((pair) => pair.join('='))];
    const script = [
      ...(ownNetwork ? network : []),
      ...mountCommands(root, setup.mounts),
      `exec ${quote(['unshare', `--root=${root}`, `--wd=${setup.workDir}`, ...env, ...setup.command])}`,
    ];
    const namespaces = ownNetwork ? ['--mount', '--net'] : ['--mount'];
    const program = new SpawnedProgram(['unshare', ...namespaces, 'sh', '-ec', script.join('\n')]);
    const enter = ['nsenter', `--target=${program.pid}`, ...namespaces, '--root', '--wd', ...env];
    const reported = ownNetwork ? ip : BRIDGE_IP;
    return { program, ip: reported, address: this.addressOf(reported), enter };
  }
}

export interface Sandbox {
  readonly program: SpawnedProgram;
  /** As reported to the API server. */
  readonly ip: string;
  readonly address: string;
  /** The prefix that runs another command in the sandbox, as `kubectl exec` does. */
  readonly enter: readonly string[];
}

/** Creates the mount points under `root`, and returns the commands that mount them. */
function mountCommands(root: string, podMounts: readonly Mount[]): readonly string[] {
  const system = [...SYSTEM, dirname(dirname(process.execPath))].filter(
    (path) => path !== '/' && existsSync(path),
  );
  const mounts = [
    ...[...new Set(system)].map((path) => ({ from: path, to: path, readOnly: false })),
    ...podMounts,
  ];
  const makeReadOnly = (path: string): string => quote(['mount', '-o', 'remount,bind,ro', path]);
  const commands = mounts.flatMap(({ from, to, readOnly }) => {
    const target = join(root, to);
    const isDirectory = statSync(from).isDirectory();
    mkdirSync(isDirectory ? target : dirname(target), { recursive: true });
    if (!isDirectory) writeFileSync(target, '');
    return [quote(['mount', '--rbind', from, target]), ...(readOnly ? [makeReadOnly(target)] : [])];
  });
  return [quote(['mount', '--bind', root, root]), ...commands, makeReadOnly(root)];
}
