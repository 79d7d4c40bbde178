// The leader fails while it sends a snapshot to a follower. The next leader has no quorum without
// that follower.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { type MemoryCluster, registration } from '../../../../support/memory-cluster.ts';
import { expectEqual, leftBehind, type LeftBehind, SMALL } from './snapshot-cluster.ts';

/** Runs until the lagging follower has half of its snapshot. */
async function halfSent(): Promise<LeftBehind> {
  const behind = await leftBehind({ retention: { ...SMALL, chunkBytes: 400 } });
  const { cluster, lagging } = behind;
  await cluster.startNode(lagging);
  const { transport } = cluster.running(lagging);
  const send = transport.send.bind(transport);
  let isHalfSent = false;
  transport.send = (to, frames) => {
    isHalfSent ||= frames.some((frame) => frame.kind === 'snapshotRequest' && frame.chunk === 20);
    return send(to, frames);
  };
  await cluster.clock.until(() => isHalfSent, 'half of the snapshot', 5000);
  return behind;
}

type Loss = (cluster: MemoryCluster, leader: string, others: string) => unknown;

const losses: readonly { readonly what: string; readonly lose: Loss; readonly maxMs: number }[] = [
  { what: 'dies', lose: (cluster, leader) => cluster.crash(leader), maxMs: 200 },
  {
    what: 'is partitioned',
    lose: (cluster, leader, others) => cluster.network.partition(`${leader} | ${others}`),
    maxMs: 1500,
  },
];

describe('a follower whose snapshot comes from a leader', () => {
  test.each(losses)(
    'that $what gets it from the next leader, and writes continue (G15)',
    async ({ lose, maxMs }) => {
      const { cluster, lagging, leader } = await halfSent();
      const [next = ''] = cluster.ids.filter((id) => id !== lagging && id !== leader);
      await lose(cluster, leader, `${lagging} ${next}`);
      const lostMs = cluster.clock.now();
      await cluster.register(next, 'afterwards', { requestId: 'again' });
      expect(cluster.clock.now() - lostMs).toBeLessThan(maxMs);
      cluster.network.heal();
      await cluster.waitForSync();
      expectEqual(cluster);
      await cluster.stop();
    },
  );

  /**
   * Leader faults late in a long snapshot transfer. Each advances time until another node leads.
   */
  const faults: readonly { readonly what: string; readonly fault: Fault }[] = [
    {
      what: 'is paused briefly',
      fault: (cluster, leader) => freeze(cluster, leader, 1500),
    },
    { what: 'is paused for 2.6 s', fault: (cluster, leader) => freeze(cluster, leader, 2600) },
    {
      what: 'is paused until a redial times out',
      async fault(cluster, leader, lagging) {
        cluster.running(leader).clock.pause();
        await cluster.clock.advance(2600);
        cluster.running(lagging).transport.dialUnanswered(nodeId(leader));
        await freeze(cluster, leader, 500);
      },
    },
    {
      what: 'was unreachable and is then paused',
      async fault(cluster, leader, lagging) {
        cluster.network.partition(`${leader} | ${lagging}`);
        cluster.running(leader).transport.closeInbound(nodeId(lagging));
        await cluster.clock.advance(200);
        cluster.network.heal();
        await cluster.clock.advance(500);
        await freeze(cluster, leader, 900);
      },
    },
  ];

  test.each(faults)('that $what continues the transfer', async ({ fault }) => {
    const { cluster, lagging, leader, restarts } = await slowTransfer(200);
    await fault(cluster, leader, lagging);
    await cluster.waitForSync();
    expect(restarts()).toBe(0);
    expectEqual(cluster);
    await cluster.stop();
  });
});

/**
 * Starts a transfer of several seconds. `restarts` counts the requests for a new snapshot after the
 * first chunk.
 */
async function slowTransfer(untilChunk = 1) {
  const retention = { ...SMALL, chunkBytes: 100 };
  const behind = await leftBehind({ retention }, 300);
  const { cluster, lagging } = behind;
  for (const id of cluster.ids) cluster.network.setRoundTrip(lagging, id, 200);
  await cluster.startNode(lagging);
  const chunks: number[] = [];
  const { transport } = cluster.running(lagging);
  const send = transport.send.bind(transport);
  transport.send = (to, frames) => {
    for (const frame of frames) if (frame.kind === 'snapshotRequest') chunks.push(frame.chunk);
    return send(to, frames);
  };
  await cluster.clock.until(() => chunks.includes(untilChunk), `chunk ${untilChunk}`);
  return { ...behind, restarts: () => chunks.filter((chunk) => chunk === 0).length - 1 };
}

describe('a slow snapshot transfer', () => {
  test('completes although each leader in turn is paused', async () => {
    const { cluster, lagging, restarts } = await slowTransfer();
    const isInstalled = (): boolean => cluster.node(lagging).registry.instanceCount === 300;
    for (let pauses = 0; pauses < 12 && !isInstalled(); pauses++) {
      await cluster.clock.until(() => cluster.leader() !== undefined, 'one leader');
      const { clock } = cluster.running(cluster.leader() ?? '');
      clock.pause();
      await cluster.clock.advance(2600);
      clock.resume();
      await cluster.clock.advance(600);
    }
    expect(isInstalled()).toBe(true);
    expect(restarts()).toBeLessThanOrEqual(1);
    await cluster.stop();
  });

  test('is followed by the log of a new leader that accepted writes meanwhile', async () => {
    const { cluster, lagging, leader, restarts } = await slowTransfer();
    const [next = ''] = cluster.ids.filter((id) => id !== lagging && id !== leader);
    await cluster.change(leader, { kind: 'transfer', nodeId: nodeId(next) });
    const writes = Array.from({ length: 60 }, (_, at) =>
      cluster.write(next, registration(`w${at}`)),
    );
    await cluster.finish(Promise.all(writes));
    await cluster.waitForSync(60_000);
    expect(restarts()).toBe(0);
    expectEqual(cluster);
    // The hold expires.
    await cluster.clock.advance(35_000);
    const { firstIndex, lastIndex } = cluster.node(next).status();
    expect(lastIndex - firstIndex).toBeLessThan(SMALL.logEntries);
    await cluster.stop();
  });
});

type Fault = (cluster: MemoryCluster, leader: string, lagging: string) => Promise<void>;

async function freeze(cluster: MemoryCluster, leader: string, forMs: number): Promise<void> {
  cluster.running(leader).clock.pause();
  await cluster.clock.advance(forMs);
  expect(cluster.node(leader).status().role).toBe('leader');
  expect(cluster.leader()).not.toBe(leader);
  cluster.running(leader).clock.resume();
}
