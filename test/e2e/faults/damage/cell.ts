// Runs one cell of the damage matrix: kills a node, corrupts one of its files and restarts it while
// the others keep serving. The cluster must end up healthy again.
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { EXIT } from '../../../../src/shared/lib/exit-codes.ts';
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import { readIdentity, writeIdentity } from '../../../../src/core/storage/data-dir/identity.ts';
import type { ProcessNode } from '../../../support/process-cluster.ts';
import { type Cell, type Role, seedOf } from './cells.ts';
import { damageFile } from './damages.ts';
import {
  type Ending,
  endingOf,
  lastLogLines,
  missingIn,
  nameOf,
  loggedTruncation,
} from './ending.ts';
import { expected } from './expectations.ts';
import type { DamageFixture } from './fixture.ts';
import { PollingReader } from './readers.ts';
import { filesOf, takeDown } from './situations.ts';
import {
  putBack,
  readStored,
  readTree,
  type StoredFile,
  type StoredTree,
  writeStored,
} from './stored-file.ts';

export interface Outcome {
  readonly cell: Cell;
  /** undefined if this damage was not applicable. */
  readonly ending: Ending | undefined;
  /** What was done, and what the node logged. */
  readonly story: string;
  /** The violations; empty on success. */
  readonly wrong: readonly string[];
  readonly ms: number;
}

/** Rejects if the cluster did not recover, in which case it cannot be reused. */
export async function runCell(env: DamageFixture, cell: Cell, seed: number): Promise<Outcome> {
  const began = performance.now();
  const random = seededRandom(seedOf(cell, seed));
  const victim = await chooseVictim(env, cell, random);
  const downPeer = cell.role === 'away' ? env.others(victim)[random.integer(0, 2)] : undefined;
  await env.writer.write(3, random);
  const tree = await takeDown(env, victim, cell.file);
  const done = await inject(env, victim, cell, tree, random);
  env.saveCopy(victim, tree);
  const finish = (rest: Pick<Outcome, 'ending' | 'story' | 'wrong'>): Outcome => ({
    cell,
    ms: performance.now() - began,
    ...rest,
  });
  if (done.kind === 'void') {
    env.start(victim);
    await env.untilHealthy();
    return finish({ ending: undefined, story: done.why, wrong: env.model.violations() });
  }
  const { ending, reported, message, cut } = await supervise(env, victim, downPeer, random);
  const allowed = expected(cell.file, cell.damage, cell.logs);
  const wrong: string[] = [];
  // Whatever the outcome, acknowledged data must not be treated as a torn write.
  if (cut && !allowed.includes('cut'))
    wrong.push('the log tail was truncated without a torn write');
  if (typeof ending === 'number') {
    const missing = missingIn(message, victim.dataDir, done.path);
    if (missing !== undefined) wrong.push(`exited without instructions: ${missing}`);
    putBack(victim.dataDir, tree, done.path);
    env.start(victim);
  }
  await env.untilHealthy();
  if (typeof ending !== 'number') await env.expectVoter(victim);
  await env.untilHealthy();
  if (!reported) wrong.push('the repair was reported neither in Status nor in the log');
  if (!allowed.includes(ending))
    wrong.push(`${nameOf(ending)} instead of ${allowed.map(nameOf).join(', or ')}`);
  wrong.push(...env.model.violations());
  const story = `${victim.id}: ${done.path}: ${done.what}; ${nameOf(ending)}${message === '' ? '' : `: ${message}`}`;
  return finish({ ending, story, wrong });
}

async function chooseVictim(
  env: DamageFixture,
  { role, damage }: Cell,
  random: Random,
): Promise<ProcessNode> {
  const { nodes } = env.cluster;
  const victim = defined(nodes[random.integer(0, nodes.length)], 'a node');
  if (role === 'leader') await env.makeLeader(victim);
  else if ((await env.cluster.waitForLeader(env.timeoutMs)) === victim) {
    await env.makeLeader(defined(env.others(victim)[random.integer(0, 2)], 'another node'));
  }
  if (damage === 'old' && env.oldCopy(victim) === undefined) await takeCopy(env, victim, role);
  return victim;
}

/** Takes a first copy of a node that has never been down; later stops take one anyway. */
async function takeCopy(env: DamageFixture, victim: ProcessNode, role: Role): Promise<void> {
  await env.writer.write(3, { next: () => 1, integer: (from) => from });
  await env.untilHealthy();
  env.saveCopy(victim, await env.kill(victim));
  env.start(victim);
  await env.untilHealthy();
  if (role === 'leader') await env.makeLeader(victim);
}

type Injection =
  | { readonly kind: 'done'; readonly path: string; readonly what: string }
  | { readonly kind: 'void'; readonly why: string };

async function inject(
  env: DamageFixture,
  victim: ProcessNode,
  cell: Cell,
  tree: StoredTree,
  random: Random,
): Promise<Injection> {
  const files = filesOf(cell.file, tree);
  const first = files[0];
  if (first === undefined) throw new Error(`there is no ${cell.file} to damage`);
  const other = treeOf(defined(env.others(victim)[random.integer(0, 2)], 'another node'));
  const old = env.oldCopy(victim);
  if (cell.file === 'lock') return damageLock(join(victim.dataDir, first), first, cell);
  if (cell.file.endsWith('-directory')) {
    return damageDirectory(victim.dataDir, first, cell, { old, other });
  }
  const unjoined = cell.file === 'identity' ? await identityBefore(victim.dataDir) : undefined;
  // Sealed content has several files; pick one to which the damage applies.
  const from = cell.file === 'sealed-content' ? random.integer(0, files.length) : 0;
  let why = '';
  for (const path of [...files.slice(from), ...files.slice(0, from)]) {
    const donors = { old: unjoined ?? donorOf(cell, path, old), other: donorOf(cell, path, other) };
    const file = defined(tree.get(path), 'the file was listed');
    // LevelDB's log is empty after a reopen, and the snapshot is complete without it.
    if (cell.file === 'sealed-content' && cell.damage === 'delete' && file.size === 0) continue;
    const damaged = damageFile(cell.damage, file, random, donors);
    if (damaged.kind === 'void') {
      ({ why } = damaged);
      continue;
    }
    rmSync(join(victim.dataDir, path));
    if (damaged.kind === 'content') writeStored(join(victim.dataDir, path), damaged.file);
    return { kind: 'done', path, what: damaged.what };
  }
  return { kind: 'void', why };
}

/** The identity file from before the node joined its cluster. It never changes afterwards. */
async function identityBefore(dataDir: string): Promise<StoredFile | undefined> {
  const identity = await readIdentity(dataDir);
  if (identity === undefined) return undefined;
  const tempDir = mkdtempSync(`${dataDir}-identity-`);
  await writeIdentity(tempDir, { ...identity, clusterUuid: '' });
  return readStored(join(tempDir, 'identity.json'));
}

/** The replacement for a file: the other tree's file of the same name, or a similar one. */
export function donorOf(
  cell: Pick<Cell, 'file'>,
  path: string,
  tree: StoredTree | undefined,
): StoredFile | undefined {
  const same = tree?.get(path);
  // A donor segment that is also spare would change nothing, whatever its size.
  const useless = cell.file === 'segment-spare' && same?.used.length === 0;
  if (same !== undefined && !useless) return same;
  return tree?.get(similarFile(cell, path, tree) ?? '');
}

/**
 * A file of the same class in another tree, or else one of the same format. Sealed content is also
 * LevelDB data, and one node's table data may still be in another's LevelDB log.
 */
function similarFile(
  { file }: Pick<Cell, 'file'>,
  path: string,
  tree: StoredTree,
): string | undefined {
  const [same] = filesOf(file === 'segment-spare' ? 'segment-written' : file, tree);
  if (same !== undefined) return same;
  const pattern = /\.(ldb|log)$|MANIFEST|CURRENT|LOCK|LOG$/.exec(path)?.[0] ?? '.ldb';
  const statePaths = [...tree.keys()].filter((one) => one.startsWith('state/'));
  const others = pattern === '.ldb' ? ['.ldb', '.log'] : [pattern];
  return others
    .map((wanted) => statePaths.find((one) => one.includes(wanted)))
    .find((found) => found !== undefined);
}

/** A running node's files may appear and vanish while they are read. */
function treeOf(node: ProcessNode): StoredTree {
  for (let attempt = 0; ; attempt++) {
    try {
      return readTree(node.dataDir);
    } catch (error) {
      if (attempt > 20) throw error;
    }
  }
}

function damageLock(target: string, path: string, { damage }: Cell): Injection {
  rmSync(target);
  if (damage === 'delete') return { kind: 'done', path, what: 'deleted' };
  writeStored(target, { used: Buffer.from('no socket'), size: 9 });
  return { kind: 'done', path, what: 'replaced by a file' };
}

function damageDirectory(
  dataDir: string,
  path: string,
  { damage }: Cell,
  { old, other }: { readonly old: StoredTree | undefined; readonly other: StoredTree },
): Injection {
  const donor = damage === 'old' ? old : other;
  if (damage !== 'delete' && donor === undefined) return { kind: 'void', why: 'no copy yet' };
  if (damage === 'delete' || donor === undefined) {
    rmSync(join(dataDir, path), { recursive: true });
    return { kind: 'done', path, what: 'deleted' };
  }
  // A snapshot is a state that is not installed yet, so any other state can replace it.
  const from = path === 'state.incoming' ? 'state' : path;
  putBack(dataDir, moved(donor, from, path), path);
  return {
    kind: 'done',
    path,
    what: `replaced by ${damage === 'old' ? 'an' : "another node's,"} old copy`,
  };
}

/** The files under `from`, moved to `to`. */
const moved = (tree: StoredTree, from: string, to: string): StoredTree =>
  new Map(
    [...tree]
      .filter(([path]) => path.startsWith(`${from}/`))
      .map(([path, file]) => [to + path.slice(from.length), file]),
  );

interface RestartResult {
  readonly ending: Ending;
  /** Whether the node reported its repair. */
  readonly reported: boolean;
  /** Why the node exited, or otherwise the problems that it reported. */
  readonly message: string;
  readonly cut: boolean;
}

/**
 * Acknowledged entries that are missing at the end of the log look like a torn write, until the
 * leader reveals the loss. The node then exits, and must rejoin on its next start (docs/design/storage.md).
 */
async function supervise(
  env: DamageFixture,
  victim: ProcessNode,
  downPeer: ProcessNode | undefined,
  random: Random,
): Promise<RestartResult> {
  const first = await restart(env, victim, downPeer, random);
  const hasLostWrites =
    first.ending === EXIT.diskError && first.message.includes('the disk lost acknowledged writes');
  if (!hasLostWrites) return first;
  const second = await restart(env, victim, undefined, random);
  if (second.ending !== 'taken-back')
    throw new Error(`${victim.id} lost acknowledged writes, and then: ${nameOf(second.ending)}`);
  return { ...second, cut: first.cut, message: `after exit code 10: ${first.message}` };
}

/** Starts the damaged node and waits until it exits or recovers, with writes continuing. */
async function restart(
  env: DamageFixture,
  victim: ProcessNode,
  downPeer: ProcessNode | undefined,
  random: Random,
): Promise<RestartResult> {
  if (downPeer !== undefined) await env.kill(downPeer);
  // Without a majority, these writes are acknowledged later.
  const writes = env.writer.write(2, random);
  writes.catch(() => undefined);
  if (downPeer === undefined) await writes;
  const poller = new PollingReader(victim.id, victim.clientAddress, env.model);
  try {
    const from = env.start(victim);
    const problems = await untilSettled(env, victim, downPeer !== undefined);
    if (downPeer !== undefined) env.start(downPeer);
    await writes;
    await env.writer.write(3, random);
    if (victim.running) {
      await env.until(
        async () => !victim.running || (await env.serves(victim)),
        `${victim.id} to exit or serve`,
      );
    }
    const lines = env.logSince(victim, from);
    const ending = endingOf(victim.running ? undefined : victim.exitCode, lines);
    const silent = ending === 'from-log' && !lines.some(({ event }) => event === 'state_discarded');
    const message = typeof ending === 'number' ? lastLogLines(lines) : problems.join(' | ');
    return {
      ending,
      reported: !silent || problems.length > 0,
      message,
      cut: loggedTruncation(lines),
    };
  } finally {
    await poller.stop();
  }
}

const aloneMs = 2500;

/**
 * Waits until the node exits, responds or reports what it is waiting for. Without peers it may do
 * none of these.
 */
async function untilSettled(
  env: DamageFixture,
  victim: ProcessNode,
  alone: boolean,
): Promise<readonly string[]> {
  let problems: readonly string[] = [];
  let readyMs: number | undefined;
  await env.until(async () => {
    if (!victim.running || (await env.serves(victim))) return true;
    const status = await victim.status(1500).catch(() => undefined);
    if (status === undefined) return false;
    if (status.problems.length > 0) ({ problems } = status);
    readyMs ??= performance.now();
    return alone && performance.now() > readyMs + aloneMs;
  }, `${victim.id} to exit, serve or wait for peers`);
  return problems;
}
