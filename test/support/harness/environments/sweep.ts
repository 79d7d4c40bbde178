// Releases all resources of a claim by name, whether the run finished, was interrupted or was
// killed earlier. Synchronous, because it runs during process exit.
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Claim, claimVariable, releaseClaim } from './claim.ts';
import { runSync } from './command.ts';
import { hasProc } from '../../process-state.ts';

/** Linux limits device names to 15 characters. */
export const bridgeOf = ({ owner }: Claim): string => `rcz${owner}`;
export const namespacePrefixOf = ({ owner }: Claim): string => `rcz${owner}-`;
export const disksOf = ({ directory }: Claim): string => join(directory, 'disks');

/** Allows the testbed's traffic on hosts that filter bridged traffic, as Docker hosts do. */
export const acceptRule = (bridge: string): readonly string[] => [
  'FORWARD',
  '-i',
  bridge,
  '-o',
  bridge,
  '-j',
  'ACCEPT',
];

/** Kills the claim's processes and removes its devices, mounts and disks. Idempotent. */
export function sweep(claim: Claim): void {
  killProcessesOf(`${claimVariable}=${claim.token}`);
  unmountAll(claim);
  rmSync(disksOf(claim), { recursive: true, force: true });
  if (hasProc) removeNetwork(claim);
  // Keep the claim if anything remains, so that the next run retries.
  if (mountsOf(claim).length + namespacesOf(claim).length === 0) releaseClaim(claim);
}

/** The processes that have `mark` in their environment, regardless of their parent. */
function processesOf(mark: string): readonly number[] {
  return (hasProc ? readdirSync('/proc') : [])
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => {
      try {
        return readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').includes(mark);
      } catch {
        return false;
      }
    });
}

/**
 * Sends SIGKILL to all other processes with `mark` ("NAME=value") in their environment, including
 * any that they start meanwhile.
 */
export function killProcessesOf(mark: string): void {
  const deadline = performance.now() + 10_000;
  for (;;) {
    const left = processesOf(mark).filter((pid) => pid !== process.pid);
    for (const pid of left) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // The process has already exited.
      }
    }
    if (left.length === 0 || performance.now() > deadline) return;
    pause(5);
  }
}

function pause(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** The mounts under the claim's disk directory. */
function mountsOf(claim: Claim): readonly string[] {
  return (hasProc ? readFileSync('/proc/self/mountinfo', 'utf8') : '')
    .split('\n')
    .map((line) => unescapePath(line.split(' ')[4] ?? ''))
    .filter((path) => path.startsWith(`${disksOf(claim)}/`));
}

/** The kernel escapes spaces and backslashes in paths as octal. */
const unescapePath = (path: string): string =>
  path.replaceAll(/\\([0-7]{3})/g, (_, octal: string) =>
    String.fromCodePoint(Number.parseInt(octal, 8)),
  );

function unmountAll(claim: Claim): void {
  for (const path of mountsOf(claim)) {
    runSync('umount', [path]);
    // The mount is busy; a lazy unmount completes when its last user exits.
    if (mountsOf(claim).includes(path)) runSync('umount', ['--lazy', path]);
  }
}

function removeNetwork(claim: Claim): void {
  const bridge = bridgeOf(claim);
  // The kernel destroys a deleted namespace and its devices only after a delay.
  for (const device of portsOf(bridge)) runSync('ip', ['link', 'delete', device]);
  for (const name of namespacesOf(claim)) runSync('ip', ['netns', 'delete', name]);
  if (runSync('ip', ['-oneline', 'link', 'show', bridge]) === '') return;
  while (runSync('iptables', ['-w', '-S', 'FORWARD']).includes(` -i ${bridge} -o ${bridge} `)) {
    runSync('iptables', ['-w', '-D', ...acceptRule(bridge)]);
  }
  runSync('ip', ['link', 'delete', bridge]);
}

/** The bridge-side ends of the veth pairs. */
function portsOf(bridge: string): readonly string[] {
  return readdirSync('/sys/class/net').filter((name) => name.startsWith(`${bridge}.`));
}

function namespacesOf(claim: Claim): readonly string[] {
  try {
    return readdirSync('/run/netns').filter((name) => name.startsWith(namespacePrefixOf(claim)));
  } catch {
    return [];
  }
}
