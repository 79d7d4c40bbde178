// Backups stream with backpressure, one at a time, and hold a view of the state store only while
// the client reads.
import { describe, expect, test } from 'vitest';
import { logIndex, nodeId } from '../../../../../src/shared/lib/ids.ts';
import { RegistryError } from '../../../../../src/shared/model/protocol/registry-error.ts';
import { Backups } from '../../../../../src/core/node/snapshots/backup.ts';
import type { CallOptions } from '../../../../../src/core/ports/registry-node.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { hashOfRecords } from '../../../../support/records-hash.ts';
import {
  emptyMemoryState,
  flipBit,
  MemoryStateStore,
} from '../../../../support/memory-state-store.ts';
import { StateModel } from '../../../../support/state-batches.ts';
import { nodeOf } from '../node-of.ts';

async function setUp({
  flushed = 3,
  quorum = true,
  beforeRead = (): void => undefined,
  idleSnapshotMs = 1000,
} = {}) {
  const clock = new FakeClock();
  const disk = emptyMemoryState();
  const stateStore = new MemoryStateStore(disk, { beforeRead });
  const put = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`k${at}`, 'x'.repeat(50)]));
  const batch = new StateModel().next({ put });
  const hash = hashOfRecords(batch.records, batch.meta);
  await stateStore.write({ ...batch, meta: { ...batch.meta, hash } });
  const state = { flushed, fatals: [] as string[], disk };
  const backups = new Backups(
    nodeOf({
      clock,
      stateStore,
      self: { nodeId: nodeId('n1') },
      options: { softwareVersion: '1.2.3', clusterId: 'test' },
      peers: { clusterUuid: 'ab'.repeat(16) },
      reads: {
        read: () =>
          quorum
            ? Promise.resolve({ ageMs: 0 })
            : Promise.reject(new RegistryError('noQuorum', 'nobody')),
      },
      applier: { index: logIndex(3) },
      flusher: {
        get flushedIndex() {
          return state.flushed;
        },
        flushSoon: () => undefined,
      },
      log: { info: () => undefined },
      fatal: (_code, reason) => void state.fatals.push(reason),
    }),
    { chunkBytes: 200, idleSnapshotMs },
  );
  const open = (options: CallOptions = {}) => backups.save(options)[Symbol.asyncIterator]();
  return { clock, state, open };
}

async function restOf(parts: AsyncIterator<Uint8Array>): Promise<number> {
  let count = 0;
  while ((await parts.next()).done !== true) count++;
  return count;
}

describe('a backup', () => {
  test('is produced in parts as the client reads them', async () => {
    const { open } = await setUp();
    expect(await restOf(open())).toBeGreaterThan(10);
  });

  test('waits for another one, says so with an empty part, and then runs alone (G17)', async () => {
    const { open, clock } = await setUp();
    const [first, second, third] = [open(), open(), open()];
    await first.next();
    for (const waiting of [second, third]) expect((await waiting.next()).value).toHaveLength(0);
    const started: unknown[] = [];
    for (const waiting of [second, third]) void waiting.next().then(() => started.push(waiting));
    await clock.advance(500);
    expect(started).toEqual([]);
    const rest = await restOf(first);
    await clock.advance(500);
    expect(started).toEqual([second]);
    expect(await restOf(second)).toBe(rest);
    await clock.advance(100);
    expect(await restOf(third)).toBe(rest);
  });

  test('waits for at most five minutes, and keeps its client informed (G17)', async () => {
    const { open, clock } = await setUp({ idleSnapshotMs: 600_000 });
    await open().next();
    let notices = 0;
    const waiting = (async () => {
      for (const parts = open(); ; notices++) await parts.next();
    })().catch((error: unknown) => error);
    await clock.advance(300_000);
    expect(await waiting).toMatchObject({ code: 'resourceExhausted' });
    expect(notices).toBe(60);
  });

  test('stops waiting when its client cancels', async () => {
    const { open, clock } = await setUp();
    await open().next();
    const cancelled = new AbortController();
    const waiting = restOf(open({ signal: cancelled.signal })).catch(() => 'ended');
    cancelled.abort();
    await clock.advance(100);
    expect(await waiting).toBe('ended');
  });

  test('is aborted when idle, which allows the next one (G17)', async () => {
    const { open, clock, state } = await setUp();
    const stuck = open();
    await stuck.next();
    await stuck.next();
    await clock.advance(1000);
    expect(await restOf(open())).toBeGreaterThan(10);
    await expect(stuck.next()).rejects.toMatchObject({
      code: 'resourceExhausted',
      message: 'idle time of a backup stream, limit 1000 ms',
    });
    expect(state.fatals).toEqual([]);
  });

  test('of a corrupt state omits the last part and fails the node immediately (G13)', async () => {
    const { open, state } = await setUp();
    flipBit(state.disk.records);
    const parts = open();
    await expect(restOf(parts)).rejects.toMatchObject({ code: 'shuttingDown' });
    expect(state.fatals).toEqual([
      expect.stringMatching(
        /^the state on disk is damaged: its 40 records at index 3 have the hash/,
      ),
    ]);
  });

  test('stops the node if its disk fails, and sends the caller to another node', async () => {
    const { state, open } = await setUp({
      beforeRead: () => {
        throw new Error('EIO');
      },
    });
    await expect(restOf(open())).rejects.toMatchObject({ code: 'shuttingDown' });
    expect(state.fatals).toEqual(['the state on disk cannot be read back']);
  });

  test('is rejected without a quorum, because it could miss acknowledged writes', async () => {
    const { open } = await setUp({ quorum: false });
    await expect(open().next()).rejects.toMatchObject({ code: 'noQuorum' });
    await expect(open().next()).rejects.toMatchObject({ code: 'noQuorum' });
  });

  test('waits for the applied state to reach the disk, and fails if it never does', async () => {
    const { open, clock, state } = await setUp({ flushed: 2 });
    let begun = false;
    const waiting = open();
    const first = waiting.next().then(() => {
      begun = true;
    });
    await clock.advance(200);
    expect(begun).toBe(false);
    state.flushed = 3;
    await clock.advance(40);
    await first;
    await waiting.return?.();
    state.flushed = 2;
    const never = open().next();
    never.catch(() => undefined);
    await clock.advance(10_100);
    await expect(never).rejects.toMatchObject({ code: 'behind' });
  });
});
