// Stops a node in a state in which its data directory contains a file of the required class.
import { rmSync, statSync, watch } from 'node:fs';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { decodeMeta, metaKey } from '../../../../src/core/storage/state/keys.ts';
import { writeFailureMarker } from '../../../../src/core/storage/data-dir/disk-failure-marker.ts';
import { readIdentity } from '../../../../src/core/storage/data-dir/identity.ts';
import { writeMarker } from '../../../../src/core/storage/state/sealed-marker.ts';
import { stateFiles, statePaths } from '../../../../src/core/storage/state/state-files.ts';
import { inspectLog } from '../../../../src/core/storage/wal/inspect.ts';
import { pollUntil } from '../../../support/poll.ts';
import type { ProcessNode } from '../../../support/process-cluster.ts';
import { type DamageFixture, trimmedEntries } from './fixture.ts';
import { classify, type FileClass } from './file-classes.ts';
import { respool } from './respool.ts';
import { listTree, putBack, readTree, type StoredTree, writeStored } from './stored-file.ts';

/** The paths of a class's files, most important first. A directory is returned as itself. */
export function filesOf(kind: FileClass, tree: StoredTree): readonly string[] {
  const paths = [...tree.keys()];
  const segments = paths.filter((path) => classify(path) === 'segment').toSorted();
  const written = segments.filter((path) => (tree.get(path)?.used.length ?? 0) > 0);
  const sealed = /^state\.incoming\/(\d+\.(ldb|log)|MANIFEST-|CURRENT)/;
  const special: Partial<Record<FileClass, readonly string[]>> = {
    'wal-directory': ['wal'],
    'state-directory': ['state'],
    'sealed-directory': ['state.incoming'],
    'segment-oldest': written.slice(0, -1).slice(0, 1),
    'segment-written': written.slice(-1),
    'segment-spare': segments.filter((path) => !written.includes(path)).slice(0, 1),
    'sealed-content': paths.filter((path) => sealed.test(path)),
  };
  const sizeOf = (path: string): number => tree.get(path)?.size ?? 0;
  const matching = paths.filter((path) => classify(path) === kind);
  return special[kind] ?? matching.toSorted((a, b) => sizeOf(b) - sizeOf(a));
}

const hasFile = (kind: FileClass, tree: StoredTree): boolean => {
  const [first] = filesOf(kind, tree);
  // A newly created file has nothing to lose.
  return first !== undefined && (tree.get(first)?.size !== 0 || kind === 'state-lock');
};

type Setup = (env: DamageFixture, node: ProcessNode) => Promise<StoredTree>;

/** How to produce the file classes that do not always exist. */
const setups: Partial<Record<FileClass, Setup>> = {
  'disk-mark': takeDownMarked,
  'wal-directory': takeDownFlushed,
  'segment-oldest': takeDownSegmented,
  'segment-spare': takeDownWithSpare,
  'segment-preparing': takeDownPreparing,
  staged: dieInTransfer,
  'sealed-marker': (env, node) => dieBeforeSwap(env, node, 'nothing exchanged'),
  'sealed-content': (env, node) => dieBeforeSwap(env, node, 'nothing exchanged'),
  'sealed-directory': (env, node) => dieBeforeSwap(env, node, 'nothing exchanged'),
  'former-state': (env, node) => dieBeforeSwap(env, node, 'exchanged'),
};

/** Stops a healthy node and returns its directory's contents. */
export function takeDown(
  env: DamageFixture,
  node: ProcessNode,
  kind: FileClass,
): Promise<StoredTree> {
  const setup = setups[kind];
  return setup === undefined ? takeDownWith(env, node, kind) : setup(env, node);
}

/** Stops the node and leaves the marker of a disk failure. */
async function takeDownMarked(env: DamageFixture, node: ProcessNode): Promise<StoredTree> {
  await env.kill(node);
  const reason = 'Writing the log failed: EIO';
  await writeFailureMarker(node.dataDir, { reason, unixTimeMs: 1_800_000_000_000 });
  return readTree(node.dataDir);
}

/**
 * Kills the node once its state store has every entry of its log. An older log then ends before the
 * state, which reveals the loss at startup. Otherwise it is only a missing tail (docs/design/storage.md).
 */
async function takeDownFlushed(env: DamageFixture, node: ProcessNode): Promise<StoredTree> {
  await env.untilHealthy();
  const { last_index: lastIndex } = await node.status();
  // The running node holds the lock on its state store.
  const copy = `${node.dataDir}-copy`;
  await env.until(async () => {
    putBack(copy, readTree(node.dataDir), 'state');
    const meta = await metaOf(join(copy, 'state'));
    return meta !== undefined && meta.appliedIndex >= Number(lastIndex);
  }, `${node.id} to flush its state`);
  rmSync(copy, { recursive: true });
  return env.kill(node);
}

/** The bytes used in the log's segments. */
export const logBytes = (tree: StoredTree): number =>
  [...tree]
    .filter(([path]) => classify(path) === 'segment')
    .reduce((sum, [, { used }]) => sum + used.length, 0);

async function takeDownSegmented(env: DamageFixture, node: ProcessNode): Promise<StoredTree> {
  for (let round = 0; round < attempts; round++) {
    const before = await env.kill(node);
    if (!hasFile('segment-oldest', before)) await respool(node.dataDir, logBytes(before));
    const tree = readTree(node.dataDir);
    if (hasFile('segment-oldest', tree)) return tree;
    // The log is nearly empty after a snapshot or a readmission.
    await restart(env, node);
    await env.writer.bulk(trimmedEntries / 2);
  }
  throw new Error(`${node.id} has no second segment`);
}

/** LevelDB writes a table on open, and its log fills shortly after the writes. */
async function takeDownWith(
  env: DamageFixture,
  node: ProcessNode,
  kind: FileClass,
): Promise<StoredTree> {
  const exists = (): boolean => hasFile(kind, readTree(node.dataDir));
  for (let round = 0; round < 4; round++) {
    const deadline = performance.now() + 1000;
    await env.until(() => exists() || performance.now() > deadline, `a file of ${kind}`);
    const tree = await env.kill(node);
    if (hasFile(kind, tree)) return tree;
    env.start(node);
    await env.writer.write(3, { next: () => 1, integer: (from) => from + round });
    await env.untilHealthy();
  }
  throw new Error(`${node.id} has no file of ${kind}`);
}

/** The next segment is prepared once the active one is half full. */
async function takeDownWithSpare(env: DamageFixture, node: ProcessNode): Promise<StoredTree> {
  const ready = (): boolean => filesOf('segment-spare', readTree(node.dataDir)).length > 0;
  const preparing = (): boolean => {
    return listTree(node.dataDir).some((path) => classify(path) === 'segment-preparing');
  };
  for (let round = 0; round < attempts; round++) {
    if (!ready()) {
      await env.kill(node);
      await respool(node.dataDir);
      await restart(env, node);
      for (let writes = 0; writes < 60 && !ready() && !preparing(); writes++) {
        await env.writer.write(1, { next: () => 1, integer: (from) => from + writes });
      }
      await env.until(() => !preparing(), 'the next segment to be prepared');
    }
    const tree = await env.kill(node);
    if (filesOf('segment-spare', tree).length > 0) return tree;
    await restart(env, node);
  }
  throw new Error(`${node.id} has no segment prepared`);
}

/** Leaves what a crash leaves of a segment that is being zeroed for reuse. */
async function takeDownPreparing(env: DamageFixture, node: ProcessNode): Promise<StoredTree> {
  const tree = await env.kill(node);
  const last = [...tree.keys()]
    .filter((path) => classify(path) === 'segment')
    .toSorted()
    .at(-1);
  const id = Number(/\d{10}/.exec(last ?? '')?.[0]) + 1;
  const name = `wal/${String(id).padStart(10, '0')}.wal.preparing`;
  const [content] = filesOf('segment-written', tree).map((path) => tree.get(path));
  if (content !== undefined) writeStored(join(node.dataDir, name), content);
  return readTree(node.dataDir);
}

/** Compacts the log past a stopped node. Returns that node's directory contents. */
async function leaveBehind(env: DamageFixture, node: ProcessNode): Promise<StoredTree> {
  const before = await env.kill(node);
  const [other] = env.others(node);
  if (other === undefined) throw new Error('there are others');
  const { last_index: last } = await other.status();
  await env.writer.bulk(trimmedEntries + 60);
  await env.until(async () => {
    const statuses = await Promise.all(env.others(node).map((one) => one.status()));
    if (statuses.every(({ first_index: first }) => Number(first) > Number(last) + 1)) return true;
    await env.writer.bulk(20);
    return false;
  }, 'the logs to be compacted');
  return before;
}

const attempts = 8;

/** Kills the node while it receives a snapshot. */
async function dieInTransfer(env: DamageFixture, node: ProcessNode): Promise<StoredTree> {
  await leaveBehind(env, node);
  for (let round = 0; round < attempts; round++) {
    await killInTransfer(env, node);
    const tree = await env.kill(node);
    if (hasFile('staged', tree) && !tree.has('state.sealed')) return tree;
    await restart(env, node);
    await leaveBehind(env, node);
  }
  throw new Error(`${node.id} was never killed during a snapshot transfer`);
}

const stagedLog = /^state\.incoming\/\d+\.log$/;

/** Kills the node as soon as part or all of a snapshot is on its disk. */
async function killInTransfer(env: DamageFixture, node: ProcessNode): Promise<void> {
  const { promise: started, resolve } = Promise.withResolvers<void>();
  const watcher = watch(node.dataDir, (_, name) => {
    if (name === 'state.incoming') resolve();
  });
  env.start(node);
  const timer = setTimeout(resolve, env.timeoutMs);
  await started;
  clearTimeout(timer);
  watcher.close();
  const size = (path: string): number => statSync(join(node.dataDir, path)).size;
  await pollUntil(
    () => {
      const paths = listTree(node.dataDir);
      if (paths.includes('state.sealed')) return true;
      return paths.some((path) => stagedLog.test(path) && size(path) > 0);
    },
    { what: 'part of a snapshot on disk', timeoutMs: 1000, everyMs: 1 },
  ).catch(() => undefined);
}

async function restart(env: DamageFixture, node: ProcessNode): Promise<void> {
  env.start(node);
  await env.untilHealthy();
}

/**
 * Reconstructs a crash after the log was reset to a received snapshot, but before or while that
 * snapshot replaces the state. The window is too short to hit, so this stops the node afterwards
 * and moves its directories back.
 */
async function dieBeforeSwap(
  env: DamageFixture,
  node: ProcessNode,
  phase: 'nothing exchanged' | 'exchanged',
): Promise<StoredTree> {
  for (let round = 0; round < attempts; round++) {
    const before = await leaveBehind(env, node);
    await restart(env, node);
    const tree = await env.kill(node);
    const arranged = await arrange(node.dataDir, before, tree, phase);
    if (arranged) return readTree(node.dataDir);
    await restart(env, node);
  }
  throw new Error(`${node.id} never stopped at its compaction point`);
}

async function arrange(
  dataDir: string,
  before: StoredTree,
  now: StoredTree,
  phase: 'nothing exchanged' | 'exchanged',
): Promise<boolean> {
  const paths = statePaths(join(dataDir, 'state'));
  const meta = await metaOf(paths.current);
  const identity = await readIdentity(dataDir);
  if (meta === undefined || identity === undefined) return false;
  const { atOpen } = await inspectLog(join(dataDir, 'wal'), identity.incarnation);
  // Opening the directory has changed it.
  putBack(dataDir, now, 'state');
  if (atOpen.compacted.index !== meta.appliedIndex) return false;
  const target = phase === 'exchanged' ? 'state.old' : 'state';
  if (phase === 'nothing exchanged') await stateFiles.rename(paths.current, paths.incoming);
  for (const [path, file] of before) {
    if (!path.startsWith('state/')) continue;
    writeStored(join(dataDir, path.replace(/^state/, target)), file);
  }
  const { appliedIndex: index } = meta;
  const { term } = atOpen.compacted;
  const { hash } = meta.meta;
  await writeMarker(stateFiles, paths, { index, term, hash, owner: identity.incarnation });
  return true;
}

async function metaOf(directory: string): Promise<ReturnType<typeof decodeMeta>> {
  const database = new ClassicLevel<string, Uint8Array>(directory, { valueEncoding: 'view' });
  await database.open();
  try {
    const value = await database.get(metaKey);
    return value === undefined ? undefined : decodeMeta(value);
  } finally {
    await database.close();
  }
}
