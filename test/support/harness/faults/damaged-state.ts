// Faults: state store files are deleted or corrupted while the node is down. The store is derived
// data, so the node discards it and rebuilds it from the log or a snapshot.
import { open, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import type { Random } from '../../../../src/shared/lib/random.ts';
import { recordKey } from '../../../../src/core/storage/state/keys.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { TestbedNode } from '../environments/testbed.ts';
import { type Fault, NoEffect, affectsAll, affectsOne } from './fault.ts';
import {
  expectEffect,
  logEnd,
  logSince,
  restartNode,
  pickEither,
  pickFollower,
} from './node-state.ts';

type Damage = 'current' | 'manifest' | 'table' | 'flip' | 'everything';
const damages: readonly Damage[] = ['current', 'manifest', 'table', 'flip', 'everything'];

/** The largest file of that kind, which is never a newly created one. */
async function largest(
  directory: string,
  pattern: RegExp,
  minBytes = 0,
): Promise<string | undefined> {
  let found: { path: string; size: number } | undefined;
  for (const name of await readdir(directory)) {
    if (!pattern.test(name)) continue;
    const path = join(directory, name);
    const { size } = await stat(path);
    if (size > (found?.size ?? minBytes)) found = { path, size };
  }
  return found?.path;
}

const storedTimeoutMs = 30_000;
/** The size of a few dozen records. */
const storedBytes = 32 * 1024;

/** A new store has nothing to lose. */
const untilStored = ({ id, dataDir }: TestbedNode): Promise<void> =>
  expectEffect(
    `${id} to have stored its state`,
    storedTimeoutMs,
    async () => (await largest(join(dataDir, 'state'), /\.(ldb|log)$/, storedBytes)) !== undefined,
  );

/** Inverts 64 bytes in the middle of a file. */
async function flipMiddle(path: string): Promise<void> {
  const file = await open(path, 'r+');
  try {
    const { size } = await file.stat();
    const bytes = Buffer.alloc(Math.min(64, size));
    const at = Math.floor((size - bytes.length) / 2);
    await file.read(bytes, 0, bytes.length, at);
    await file.write(Buffer.from(bytes.map((byte) => byte ^ 0xff)), 0, bytes.length, at);
    await file.sync();
  } finally {
    await file.close();
  }
}

const instances = recordKey('i/');

/** Deletes an instance through LevelDB's API, so that only the state hash can detect the loss. */
async function dropRecord(dataDir: string, random: Random): Promise<string> {
  const database = new ClassicLevel(join(dataDir, 'state'));
  try {
    const keys = (await database.keys().all()).filter((key) => key.startsWith(instances));
    const key = keys[random.integer(0, Math.max(1, keys.length))];
    if (key === undefined) throw new NoEffect('there is no record to lose');
    await database.del(key, { sync: true });
    return `the record ${key} lost`;
  } finally {
    await database.close();
  }
}

/** Applies the damage and returns its description. */
async function damage(dataDir: string, random: Random): Promise<string> {
  const directory = join(dataDir, 'state');
  const kind = damages[random.integer(0, damages.length)] ?? 'everything';
  const records = await largest(directory, /\.(ldb|log)$/);
  switch (kind) {
    case 'current':
      await rm(join(directory, 'CURRENT'));
      return 'CURRENT deleted';
    case 'manifest':
      await writeFile((await largest(directory, /^MANIFEST/)) ?? '', 'nothing of use');
      return 'the manifest overwritten';
    case 'table':
      if (records !== undefined) await rm(records);
      return `${records?.split('/').at(-1) ?? 'nothing'} deleted`;
    case 'flip':
      if (records !== undefined) await flipMiddle(records);
      return `64 bytes in ${records?.split('/').at(-1) ?? 'nothing'} inverted`;
    case 'everything':
      await rm(directory, { recursive: true });
      return 'all of it deleted';
  }
}

/**
 * Matches the messages of src/core/storage/state/state-store.ts. With nothing left to discard, the
 * node starts from the first entry, or from a snapshot if the log is compacted.
 */
const rebuilt =
  /the stored state is discarded|state_discarded|state_missing|snapshot_pull_begun|"running","applied_index":[01][,}]/;

export const damageState: Fault = {
  kind: 'damageState',
  needs: ['absence'],
  ...affectsOne,
  durationMs: (random) => random.integer(200, 1500),
  inject: async (ctx) => {
    await Promise.all(ctx.free().map(untilStored));
    const { node, name, gap } = await pickEither(ctx, 0.4);
    const atMs = monotonicMs();
    const from = logEnd(node);
    await node.kill('SIGKILL');
    const done = damage(node.dataDir, ctx.random);
    await done.catch(() => undefined);
    return {
      what: `kill -9 of ${name}, its state store corrupted`,
      nodes: [node],
      atMs,
      gap,
      heal: async () => {
        const tookMs = await restartNode(node);
        const what = await orNoEffect(done);
        await expectEffect(`${node.id} to rebuild its state (${what})`, 20_000, async () =>
          rebuilt.test(await logSince(node, from)),
        );
        const discarded = (await logSince(node, from)).includes('discarded');
        return `${what}; ${discarded ? 'discarded and rebuilt' : 'rebuilt'}, responds after ${tookMs} ms`;
      },
    };
  },
};

const orNoEffect = (done: Promise<string>): Promise<string> =>
  done.catch((cause: unknown) => {
    throw new NoEffect('the state could not be corrupted', { cause });
  });

/** All nodes go down together. Otherwise the node would get a snapshot and never use its store. */
export const deleteStateRecord: Fault = {
  kind: 'deleteStateRecord',
  needs: ['absence'],
  ...affectsAll,
  durationMs: (random) => random.integer(50, 500),
  inject: async (ctx) => {
    const nodes = ctx.free();
    const node = await pickFollower(ctx);
    await untilStored(node);
    const atMs = monotonicMs();
    const from = logEnd(node);
    await Promise.all(nodes.map((one) => one.kill('SIGKILL')));
    const done = dropRecord(node.dataDir, ctx.random);
    await done.catch(() => undefined);
    return {
      what: `kill -9 of all nodes at once, a record gone from the state store of ${node.id}`,
      nodes,
      atMs,
      heal: async () => {
        const tookMs = await Promise.all(nodes.map(restartNode));
        const what = await orNoEffect(done);
        await expectEffect(`${node.id} to discard its state (${what})`, 5000, async () =>
          (await logSince(node, from)).includes('"state_discarded"'),
        );
        return `${what}; discarded and rebuilt, all respond after ${Math.max(...tookMs)} ms`;
      },
    };
  },
};
