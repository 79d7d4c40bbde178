// Log compaction: when it runs, up to which index, and for which peers the log is retained.
import { describe, expect, test } from 'vitest';
import { logIndex, nodeId, term } from '../../../../../src/shared/lib/ids.ts';
import { LogRetention } from '../../../../../src/core/node/snapshots/log-retention.ts';
import type { PeerView, RaftView } from '../../../../../src/core/raft/index.ts';
import { nodeOf } from '../node-of.ts';

const MIB = 1 << 20;
const limits = {
  logEntries: 1000,
  logBytes: 100 * MIB,
  logBytesForTransfer: 400 * MIB,
  idleSnapshotMs: 2500,
};

const peer = (matchIndex: number, more: Partial<PeerView> = {}): PeerView => ({
  peer: nodeId('n3'),
  learner: false,
  flow: 'replicate',
  matchIndex: logIndex(matchIndex),
  active: true,
  ...more,
});

function setUp() {
  const state = {
    nowMs: 0,
    firstIndex: 1,
    lastIndex: 0,
    bytes: 0,
    preallocatedBytes: 0,
    settled: Number.MAX_SAFE_INTEGER,
    awaits: false,
    peers: [] as PeerView[],
    open: [] as { peer: ReturnType<typeof nodeId>; index: ReturnType<typeof logIndex> }[],
    compacted: [] as number[],
    settles: 0,
    warnings: [] as object[],
    failures: [] as unknown[],
    settleFails: undefined as Error | undefined,
  };
  const view = (): RaftView => ({
    role: 'leader',
    term: term(1),
    leader: nodeId('n1'),
    lastIndex: logIndex(state.lastIndex),
    lastTerm: term(1),
    commitIndex: logIndex(state.lastIndex),
    appliedIndex: logIndex(state.lastIndex),
    persistedIndex: logIndex(state.lastIndex),
    firstIndex: logIndex(state.firstIndex),
    membership: { voters: [], learners: [] },
    configurationIndex: logIndex(1),
    awaitsSnapshot: state.awaits,
    transferTarget: undefined,
    committedInTerm: true,
  });
  const retention = new LogRetention(
    nodeOf({
      logStore: {
        get bytes() {
          return state.bytes + state.preallocatedBytes;
        },
        get sealedBytes() {
          return state.bytes;
        },
      },
      stateStore: {
        async sync() {
          state.settles++;
          if (state.settleFails !== undefined) throw state.settleFails;
          return logIndex(Math.min(state.settled, state.lastIndex));
        },
      },
      core: {
        get raftStatus() {
          return view();
        },
        peers: () => state.peers,
        push(input) {
          if (input.kind !== 'compact') return;
          state.compacted.push(input.index);
          state.firstIndex = input.index + 1;
        },
      },
      clock: { now: () => state.nowMs },
      snapshotSource: { activeTransfers: () => state.open },
      log: { info: () => undefined, warn: (fields: object) => void state.warnings.push(fields) },
      fatal: (_code, _reason, cause) => void state.failures.push(cause),
    }),
    limits,
  );
  const tick = async (): Promise<void> => {
    state.nowMs += 1000;
    retention.tick(state.nowMs);
    await new Promise((resolve) => setImmediate(resolve));
  };
  return { state, retention, tick };
}

describe('the log', () => {
  test('is not compacted within its limits, at no cost', async () => {
    const { state, tick } = setUp();
    Object.assign(state, { lastIndex: 1000, bytes: 100 * MIB });
    await tick();
    expect(state).toMatchObject({ compacted: [], settles: 0 });
  });

  test('is compacted to half its entries each time it exceeds the limit', async () => {
    const { state, tick } = setUp();
    for (const lastIndex of [1001, 1400, 1501, 1600, 2600]) {
      state.lastIndex = lastIndex;
      await tick();
    }
    expect(state.compacted).toEqual([501, 1100, 2100]);
  });

  test('is also compacted each time it exceeds the size limit, however few entries it has', async () => {
    const { state, tick } = setUp();
    Object.assign(state, { lastIndex: 20, bytes: 101 * MIB });
    await tick();
    state.bytes = 60 * MIB;
    await tick();
    Object.assign(state, { lastIndex: 40, bytes: 150 * MIB });
    await tick();
    expect(state.compacted).toEqual([10, 25]);
  });

  test('is held for a snapshot from another node until snapshot_idle_ms has passed', async () => {
    const { state, retention, tick } = setUp();
    state.lastIndex = 5000;
    retention.hold(nodeId('n3'), logIndex(700));
    await tick();
    await tick();
    expect(state.compacted).toEqual([700]);
    await tick();
    expect(state.compacted).toEqual([700, 4500]);
  });

  test('is never compacted beyond the durable index of the state store', async () => {
    const { state, tick } = setUp();
    Object.assign(state, { lastIndex: 5000, settled: 700 });
    await tick();
    await tick();
    state.settled = 5000;
    await tick();
    expect(state.compacted).toEqual([700, 4500]);
  });

  test('is not compacted while the node awaits a snapshot', async () => {
    const { state, tick } = setUp();
    Object.assign(state, { lastIndex: 5000, awaits: true });
    await tick();
    expect(state).toMatchObject({ compacted: [], settles: 0 });
  });

  test('fails the node if the state store cannot be made durable', async () => {
    const { state, tick } = setUp();
    Object.assign(state, { lastIndex: 5000, settleFails: new Error('EIO') });
    await tick();
    expect(state.failures.map(String)).toEqual(['Error: EIO']);
  });

  test('is checked at most once a second, and not after stop', async () => {
    const { state, retention } = setUp();
    state.lastIndex = 5000;
    retention.tick(10_000);
    retention.tick(10_500);
    await new Promise((resolve) => setImmediate(resolve));
    expect(state.settles).toBe(1);
    state.lastIndex = 50_000;
    retention.stop();
    retention.tick(20_000);
    expect(state.settles).toBe(1);
  });
});

describe('the log is retained', () => {
  test('for a snapshot in flight, and for a member that is catching up', async () => {
    const { state, tick } = setUp();
    Object.assign(state, { lastIndex: 5000, open: [{ peer: nodeId('n4'), index: logIndex(300) }] });
    await tick();
    state.peers = [peer(250)];
    await tick();
    state.open = [];
    state.peers = [peer(900)];
    await tick();
    state.peers = [peer(5000)];
    await tick();
    expect(state.compacted).toEqual([300, 900, 4500]);
  });

  test('for no peer that is unavailable or needs a snapshot anyway', async () => {
    const { state, tick } = setUp();
    Object.assign(state, { lastIndex: 5000 });
    state.peers = [peer(10, { active: false }), peer(0, { flow: 'snapshot' })];
    await tick();
    expect(state.compacted).toEqual([4500]);
  });

  test('for no peer beyond the transfer limit', async () => {
    const { state, tick } = setUp();
    Object.assign(state, { lastIndex: 5000, bytes: 400 * MIB, peers: [peer(100)] });
    await tick();
    state.bytes = 401 * MIB;
    await tick();
    expect(state.compacted).toEqual([100, 4500]);
  });

  test('without a warning, however much space is preallocated', async () => {
    const { state, tick } = setUp();
    Object.assign(state, { lastIndex: 5000, preallocatedBytes: 401 * MIB, peers: [peer(100)] });
    await tick();
    expect(state).toMatchObject({ compacted: [100], warnings: [] });
  });

  test('with a warning that names the lagging peer, from half the limit on', async () => {
    const { state, retention, tick } = setUp();
    Object.assign(state, { lastIndex: 5000, bytes: 150 * MIB, peers: [peer(100)] });
    await tick();
    expect(retention.problems()).toEqual([]);
    Object.assign(state, { lastIndex: 9000, bytes: 201 * MIB });
    await tick();
    await tick();
    expect(retention.problems()).toEqual([
      'n3 is 8900 entries behind, so the retained log has grown to 201 MiB: beyond 400 MiB n3 will need a new snapshot',
    ]);
    expect(state.warnings).toMatchObject([{ event: 'follower_falls_behind', peer: 'n3' }]);
    state.peers = [peer(9000)];
    await tick();
    expect(retention.problems()).toEqual([]);
  });
});
