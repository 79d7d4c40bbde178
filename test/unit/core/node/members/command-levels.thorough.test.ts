// The cluster's command level rises once every member supports the next one. An older member is
// reported and waited for, and is rejected once the level has risen. An older version is simulated
// by a node that sends that version's hello.
import { describe, expect, test } from 'vitest';
import { MIN_LEVEL, NEWEST_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import { nodeId, revision } from '../../../../../src/shared/lib/ids.ts';
import type { CommandBody } from '../../../../../src/core/registry/index.ts';
import { MemoryCluster, registration } from '../../../../support/memory-cluster.ts';
import { SMALL, compacted } from '../snapshots/snapshot-cluster.ts';

const levels = (cluster: MemoryCluster): readonly number[] =>
  cluster.ids.map((id) => cluster.node(id).status().commandLevel);

function expectSame(cluster: MemoryCluster): void {
  const hashes = cluster.ids.map((id) => cluster.node(id).registry.meta().hash);
  expect(new Set(hashes).size).toBe(1);
  expect(cluster.fatals).toEqual([]);
}

const NEWEST_COMMAND: CommandBody = {
  kind: 'markMissedTtl',
  items: [
    {
      namespace: 'default',
      instanceId: 'x',
      generation: revision(1),
      removeAtMs: 1,
      connection: 'crashed',
    },
  ],
};

async function submit(cluster: MemoryCluster, at: string, body: CommandBody): Promise<string> {
  const outcome = await cluster.outcome(cluster.write(at, body));
  return 'error' in outcome ? `${outcome.error.code}: ${outcome.error.message}` : 'done';
}

/** n3 runs an older version, and another node leads. */
async function withOldNode(): Promise<{ cluster: MemoryCluster; leader: string }> {
  const cluster = await MemoryCluster.start({ started: [] });
  cluster.releases.set('n3', MIN_LEVEL);
  for (const id of ['n1', 'n2', 'n3']) await cluster.startNode(id);
  await cluster.settled();
  if (cluster.leader() === 'n3') {
    await cluster.change('n3', { kind: 'transfer', nodeId: nodeId('n1') });
    await cluster.settled();
  }
  return { cluster, leader: cluster.leader() ?? '' };
}

async function restart(cluster: MemoryCluster, id: string): Promise<void> {
  await cluster.crash(id);
  await cluster.startNode(id);
}

const raised = (cluster: MemoryCluster): Promise<void> =>
  cluster.clock.until(
    () => levels(cluster).every((level) => level === NEWEST_LEVEL),
    'the newest level everywhere',
  );

describe('the command level', () => {
  test('rises automatically once all members support the next, and calls wait for it', async () => {
    const cluster = await MemoryCluster.elected();
    expect(await submit(cluster, cluster.followers()[0] ?? '', registration('a'))).toBe('done');
    await raised(cluster);
    expect(cluster.node('n1').status().commandLevelAwaits).toEqual([]);
  });

  test('stays while a member runs an older version, which the error names on every node', async () => {
    const { cluster, leader } = await withOldNode();
    await cluster.clock.advance(5000);
    expect(levels(cluster)).toEqual([22, 22, 22]);
    const reason = 'n3 runs a version that reads commands up to level 22';
    expect(cluster.node(leader).status().commandLevelAwaits).toEqual([reason]);
    expect(cluster.node(leader).status().problems).toEqual([]);
    for (const at of ['n1', 'n2']) {
      expect(await submit(cluster, at, NEWEST_COMMAND)).toMatch(
        `unimplemented: this request needs commands of level 23, which not every member is known to support: ${reason}`,
      );
    }
    expect(await submit(cluster, 'n1', registration('a'))).toBe('done');
    // While the node is down, its version is unknown.
    await cluster.crash('n3');
    cluster.releases.delete('n3');
    await cluster.clock.advance(5000);
    expect(levels(cluster)).toEqual([22, 22]);
    expect(await submit(cluster, leader, NEWEST_COMMAND)).toContain('n3 is unreachable');
    await cluster.startNode('n3');
    await raised(cluster);
    expect(await submit(cluster, 'n3', NEWEST_COMMAND)).toBe('done');
    await cluster.waitForSync();
    expectSame(cluster);
  });

  test('waits for a learner, too', async () => {
    const cluster = await MemoryCluster.start({ started: [] });
    cluster.releases.set('n4', MIN_LEVEL).set('n3', MIN_LEVEL);
    for (const id of ['n1', 'n2', 'n3']) await cluster.startNode(id);
    await cluster.settled();
    await cluster.join('n4');
    cluster.releases.delete('n3');
    await restart(cluster, 'n3');
    await cluster.settled();
    await cluster.clock.advance(5000);
    expect(levels(cluster)).toEqual([22, 22, 22, 22]);
    cluster.releases.delete('n4');
    await restart(cluster, 'n4');
    await raised(cluster);
  });

  test('stays while the operator holds it', async () => {
    const cluster = await MemoryCluster.elected({ holdCommandLevel: true });
    await cluster.clock.advance(5000);
    expect(levels(cluster)).toEqual([22, 22, 22]);
    expect(await submit(cluster, 'n1', NEWEST_COMMAND)).toContain('hold_command_level is set');
  });

  test('reaches the floor with a quorum, before the first command', async () => {
    const cluster = await MemoryCluster.start({ holdCommandLevel: true });
    await cluster.clock.until(() => cluster.leader() !== undefined, 'a leader');
    await cluster.crash(cluster.followers()[0] ?? '');
    const leader = cluster.leader() ?? '';
    expect(cluster.node(leader).status().commandLevel).toBeLessThan(MIN_LEVEL);
    expect(await submit(cluster, leader, registration('a'))).toBe('done');
    expect(cluster.node(leader).status().commandLevel).toBe(MIN_LEVEL);
  });

  test('matches the log and the state across restarts, compaction and snapshots', async () => {
    const cluster = await MemoryCluster.elected({ retention: SMALL });
    await raised(cluster);
    await cluster.crash('n3');
    cluster.wipe('n3');
    const [at = ''] = cluster.ids;
    for (let i = 0; i < 60; i++) await cluster.register(at, `i-${i}`);
    await compacted(cluster);
    await cluster.change(at, { kind: 'remove', nodeId: nodeId('n3') });
    await cluster.join('n3');
    expect(cluster.node('n3').status().firstIndex).toBeGreaterThan(20);
    expect(levels(cluster)).toEqual([NEWEST_LEVEL, NEWEST_LEVEL, NEWEST_LEVEL]);
    for (const id of cluster.ids) await cluster.crash(id);
    for (const id of ['n1', 'n2']) await cluster.startNode(id);
    await cluster.settled();
    expect(levels(cluster)).toEqual([NEWEST_LEVEL, NEWEST_LEVEL]);
    await cluster.startNode('n3', { join: true });
    await cluster.waitForSync();
    expectSame(cluster);
  });
});

describe('after the level has risen, an older version', () => {
  test('that reconnects is rejected by name, and receives nothing that it cannot read', async () => {
    const cluster = await MemoryCluster.elected();
    await raised(cluster);
    const [older = ''] = cluster.followers();
    await cluster.crash(older);
    cluster.releases.set(older, MIN_LEVEL);
    const [other = ''] = cluster.ids;
    await cluster.register(other, 'meanwhile');
    const before = cluster.disk(older).log.entries.length;
    await cluster.startNode(older);
    await cluster.clock.advance(5000);
    expect(cluster.disk(older).log.entries).toHaveLength(before);
    const rejection = `${older} runs a version of rollcall (0.0.0) that reads commands up to level 22, and cluster "test" is at level ${NEWEST_LEVEL}: start ${older} with the version that the other nodes run`;
    expect(cluster.node(older).status().problems.join()).toContain(rejection);
    expect(cluster.node(other).status().problems.join()).toContain(rejection);
    cluster.releases.delete(older);
    await restart(cluster, older);
    await cluster.waitForSync();
    expectSame(cluster);
  });

  test('that joins is rejected by name, and admitted after an upgrade', async () => {
    const cluster = await MemoryCluster.elected();
    await raised(cluster);
    cluster.releases.set('n4', MIN_LEVEL);
    await cluster.startNode('n4', { join: true });
    await cluster.clock.advance(5000);
    expect(cluster.disk('n4').log.entries).toEqual([]);
    expect(cluster.node('n1').status().problems.join()).toContain('n4 runs a version of rollcall');
    cluster.releases.delete('n4');
    await cluster.crash('n4');
    await cluster.startNode('n4', { join: true });
    await cluster.waitForSync();
    expect(levels(cluster)).toEqual([NEWEST_LEVEL, NEWEST_LEVEL, NEWEST_LEVEL, NEWEST_LEVEL]);
  });
});

test('a node before 0.7.0 is rejected with the upgrade step, also by a new cluster', async () => {
  const cluster = await MemoryCluster.start({ started: [] });
  cluster.releases.set('n3', MIN_LEVEL - 1);
  for (const id of ['n1', 'n2', 'n3']) await cluster.startNode(id);
  await cluster.clock.advance(5000);
  expect(cluster.disk('n3').log.entries).toEqual([]);
  expect(cluster.node('n1').status().problems.join()).toMatch(
    /n3 runs a version .* before 0\.7\.0, .*stop all such nodes, and start them with the new version/,
  );
});
