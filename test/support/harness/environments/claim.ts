// Records which process owns which host resources. A claim is created first and released last, so
// the next run can find what a killed run left behind. Claims are symbolic links, which are created
// atomically.
import {
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  unlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { hasProc, isGone } from '../../process-state.ts';

/**
 * Identifies resources: `owner` appears in device and namespace names, and `token` in the
 * environment of processes.
 */
export interface Claim {
  readonly owner: number;
  /** The owner's pid and start time, because pids are reused. */
  readonly token: string;
  /** The run's directory. Images and mounts are in its `disks` subdirectory. */
  readonly directory: string;
}

/** Set in the environment of every process that a testbed starts. */
export const claimVariable = 'CHAOS_ARENA';

const isRoot = (): boolean => process.getuid?.() === 0;
/** The directory that holds the claims. */
export const claimDirectory = (): string =>
  isRoot() ? '/run/rollcall-chaos' : join(tmpdir(), `rollcall-chaos-${process.getuid?.() ?? 0}`);

/** A process's start time in ticks since boot, or 0 without /proc; undefined if it is gone. */
function startOf(pid: number): string | undefined {
  if (!hasProc) return isGone(pid) ? undefined : '0';
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The program name may contain spaces. Field 3 is the first after its closing parenthesis.
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19];
  } catch {
    return undefined;
  }
}

const isAlive = ({ owner, token }: Claim): boolean => token === `${owner}-${startOf(owner)}`;

/** Creates the claim of this process, which may have one testbed at a time. */
export function makeClaim(directory: string): Claim {
  const owner = process.pid;
  const token = `${owner}-${defined(startOf(owner), 'this process exists')}`;
  mkdirSync(claimDirectory(), { recursive: true, mode: 0o700 });
  const path = join(claimDirectory(), `owner-${token}`);
  if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) {
    throw new Error('this process already has an open testbed');
  }
  symlinkSync(directory, path);
  return { owner, token, directory };
}

/** Claims the subnet 10.213.<number>.0/24 if it is free. */
export function claimSubnet({ token }: Claim, number: number): boolean {
  try {
    symlinkSync(token, join(claimDirectory(), `number-${number}`));
    return true;
  } catch {
    return false;
  }
}

/** Releases the claim; the last step of cleanup. */
export function releaseClaim({ token }: Claim): void {
  for (const name of entries('number-')) {
    if (targetOf(name) === token) unlink(name);
  }
  unlink(`owner-${token}`);
}

/** The claims whose owners have exited. */
export function abandonedClaims(): readonly Claim[] {
  return entries('owner-')
    .map((name) => {
      const token = name.slice('owner-'.length);
      return { owner: Number.parseInt(token, 10), token, directory: targetOf(name) };
    })
    .filter((claim) => claim.directory !== '' && !isAlive(claim));
}

function entries(prefix: string): readonly string[] {
  try {
    return readdirSync(claimDirectory()).filter((name) => name.startsWith(prefix));
  } catch {
    return [];
  }
}

/** Returns '' if another process has just removed the link. */
function targetOf(name: string): string {
  try {
    return readlinkSync(join(claimDirectory(), name));
  } catch {
    return '';
  }
}

function unlink(name: string): void {
  try {
    unlinkSync(join(claimDirectory(), name));
  } catch {
    // Another process cleaning up the same run has already removed it.
  }
}
