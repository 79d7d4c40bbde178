// A follower crashes at each stage of installing a snapshot, with or without power loss, and
// restarts. It has the old state or the new one, never a mixture, and eventually catches up.
import { describe, expect, test } from 'vitest';
import type { MemoryCluster } from '../../../../support/memory-cluster.ts';
import { type DiskStep, loseUnsettled } from '../../../../support/memory-state-store.ts';
import { expectEqual, leftBehind } from './snapshot-cluster.ts';

/**
 * The stage at which the follower hangs. `compacted` is the batch that moves its compaction point to
 * the snapshot.
 */
type Stage = DiskStep | 'floor' | 'second part' | 'written after';
const stages: readonly Stage[] = [
  'stage',
  'add',
  'second part',
  'seal',
  'floor',
  'install',
  'written after',
];

const never = (): Promise<void> => new Promise<void>(() => undefined);

/** Returns a cluster whose lagging follower hangs at this stage. */
async function haltedAt(
  stage: Stage,
): Promise<{ readonly cluster: MemoryCluster; readonly lagging: string; readonly leader: string }> {
  let armed: string | undefined;
  let halted = false;
  let adds = 0;
  const halt = (): Promise<void> => {
    halted = true;
    armed = undefined;
    return never();
  };
  const behind = await leftBehind({
    state: (id) => ({
      async beforeStep(step) {
        if (armed !== id) return;
        if (step === stage) await halt();
        if (step === 'add' && ++adds === 2 && stage === 'second part') await halt();
      },
      async beforeDurable() {
        if (armed === id && stage === 'written after') await halt();
      },
    }),
    log: (id) => ({
      async beforeDurable(batch) {
        if (armed === id && stage === 'floor' && batch.compacted !== undefined) await halt();
      },
    }),
  });
  armed = behind.lagging;
  await behind.cluster.startNode(behind.lagging);
  for (let i = 0; i < 3; i++) await behind.cluster.register(behind.leader, `meanwhile-${i}`);
  await behind.cluster.clock.until(() => halted, `the halt at ${stage}`, 20_000);
  return behind;
}

async function expectRecovery(
  cluster: MemoryCluster,
  lagging: string,
  leader: string,
): Promise<void> {
  await cluster.startNode(lagging);
  await cluster.settled();
  await cluster.register(leader, 'afterwards');
  await cluster.read(lagging);
  expectEqual(cluster);
  expect(cluster.node(lagging).registry.instanceCount).toBe(64);
  await cluster.stop();
}

describe('a follower that crashes while installing a snapshot', () => {
  test.for(stages)('at the stage "%s" eventually has the full state', async (stage) => {
    const { cluster, lagging, leader } = await haltedAt(stage);
    await cluster.crash(lagging);
    await expectRecovery(cluster, lagging, leader);
  });

  test.for(stages)(
    'at the stage "%s", with power loss, eventually has the full state',
    async (stage) => {
      const { cluster, lagging, leader } = await haltedAt(stage);
      await cluster.crash(lagging);
      loseUnsettled(cluster.disk(lagging).state, 0);
      await expectRecovery(cluster, lagging, leader);
    },
  );

  test('at the stage "install" has the new state on restart without any peer', async () => {
    const { cluster, lagging } = await haltedAt('install');
    await cluster.crash(lagging);
    for (const id of cluster.ids) await cluster.crash(id);
    await cluster.startNode(lagging);
    await cluster.clock.advance(5000);
    expect(cluster.node(lagging).registry.instanceCount).toBeGreaterThanOrEqual(60);
    expect(cluster.fatals).toEqual([]);
    await cluster.stop();
  });

  test('repeatedly catches up once it stays running', async () => {
    const { cluster, lagging, leader } = await haltedAt('second part');
    for (let i = 0; i < 5; i++) {
      await cluster.crash(lagging);
      await cluster.startNode(lagging);
      await cluster.clock.advance(15 + 10 * i);
    }
    await cluster.crash(lagging);
    await expectRecovery(cluster, lagging, leader);
  });

  test('keeps what it has when it is shut down midway', async () => {
    const { cluster, lagging, leader } = await haltedAt('floor');
    await cluster.crash(lagging);
    await cluster.startNode(lagging);
    await cluster.clock.advance(30);
    await cluster.finish(cluster.node(lagging).stop({ graceMs: 0 }));
    await cluster.crash(lagging);
    await expectRecovery(cluster, lagging, leader);
  });
});
