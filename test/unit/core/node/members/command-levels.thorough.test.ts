// The cluster's command level rises once every member supports the next one. An older member is
// reported and waited for, and is rejected once the level has risen. An older version is simulated
// by a node that sends that version's hello.
import { describe, expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../../src/shared/model/command-levels.ts';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { type CommandBody, EMPTY_HTTP_TARGET } from '../../../../../src/core/registry/index.ts';
import { requiredLevel } from '../../../../../src/core/registry/commands/command-table.ts';
import { makeGrant } from '../../registry/access-fixture.ts';
import { checkOf, register, registerBatch } from '../../registry/fixtures.ts';
import { MemoryCluster, registration } from '../../../../support/memory-cluster.ts';
import { SMALL, compacted } from '../snapshots/snapshot-cluster.ts';

const levels = (cluster: MemoryCluster): readonly number[] =>
  cluster.ids.map((id) => cluster.node(id).status().commandLevel);

function expectSame(cluster: MemoryCluster): void {
  const hashes = cluster.ids.map((id) => cluster.node(id).registry.meta().hash);
  expect(new Set(hashes).size).toBe(1);
  expect(cluster.fatals).toEqual([]);
}

function ifAbsent(id: string): CommandBody {
  const body = registration(id);
  return body.kind === 'register' ? { ...body, ifAbsent: true } : body;
}

const MATCHING = { ...EMPTY_HTTP_TARGET, bodyContains: 'ok' };

/** A registration with an active check. */
function checked(id: string): CommandBody {
  const body = register({ instanceId: id, checks: [checkOf('tcp')] });
  expect(requiredLevel(body)).toBe(3);
  return body;
}

async function submit(cluster: MemoryCluster, at: string, body: CommandBody): Promise<string> {
  const outcome = await cluster.outcome(cluster.write(at, body));
  return 'error' in outcome ? `${outcome.error.code}: ${outcome.error.message}` : 'done';
}

/** n3 runs an older version, and another node leads. */
async function withOldNode(): Promise<{ cluster: MemoryCluster; leader: string }> {
  const cluster = await MemoryCluster.start({ started: [] });
  cluster.legacyNodes.add('n3');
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
    expect(await submit(cluster, cluster.followers()[0] ?? '', ifAbsent('a'))).toBe('done');
    await raised(cluster);
    expect(cluster.node('n1').status().commandLevelAwaits).toEqual([]);
  });

  test('stays while a member runs an older version, which the error names on every node', async () => {
    const { cluster, leader } = await withOldNode();
    await cluster.clock.advance(5000);
    expect(levels(cluster)).toEqual([1, 1, 1]);
    const reason = 'n3 runs a version that reads commands up to level 1';
    expect(cluster.node(leader).status().commandLevelAwaits).toEqual([reason]);
    expect(cluster.node(leader).status().problems).toEqual([]);
    for (const at of ['n1', 'n2']) {
      expect(await submit(cluster, at, ifAbsent('a'))).toMatch(
        `unimplemented: this request needs commands of level 2, which not every member is known to support: ${reason}`,
      );
    }
    const rejected = 'unimplemented: this request needs commands of level 3, which';
    expect(await submit(cluster, 'n1', checked('b'))).toMatch(rejected);
    expect(await submit(cluster, 'n2', checked('b'))).toContain(reason);
    expect(await submit(cluster, 'n1', registration('a'))).toBe('done');
    // While the node is down, its version is unknown.
    await cluster.crash('n3');
    cluster.legacyNodes.delete('n3');
    await cluster.clock.advance(5000);
    expect(levels(cluster)).toEqual([1, 1]);
    expect(await submit(cluster, leader, ifAbsent('a'))).toContain('n3 is unreachable');
    await cluster.startNode('n3');
    await raised(cluster);
    expect(await submit(cluster, 'n3', ifAbsent('a'))).toBe('done');
    expect(await submit(cluster, 'n3', checked('b'))).toBe('done');
    await cluster.waitForSync();
    expectSame(cluster);
  });

  test('a check with fields of level 9 is rejected, also in a batch, until the level is 9', async () => {
    const { cluster } = await withOldNode();
    const fields = { instanceId: 'a', checks: [checkOf('http', { target: MATCHING })] };
    for (const body of [register(fields), registerBatch({ instanceId: 'b' }, fields)]) {
      expect(await submit(cluster, 'n1', body)).toMatch(/needs commands of level 9, .*n3 runs/);
    }
    cluster.legacyNodes.delete('n3');
    await restart(cluster, 'n3');
    await raised(cluster);
    expect(await submit(cluster, 'n3', register(fields))).toBe('done');
  });

  test.for([
    ['dns:*', 10],
    ['backup:*', 13],
  ] as const)('a grant with %s is rejected until the level is %i', async ([allow, level]) => {
    const { cluster } = await withOldNode();
    const body = makeGrant('office', allow, {
      credential: { kind: 'network', ranges: ['::/0'] },
    });
    expect(await submit(cluster, 'n1', body)).toMatch(
      new RegExp(`needs commands of level ${level}, .*n3 runs`),
    );
    cluster.legacyNodes.delete('n3');
    await restart(cluster, 'n3');
    await raised(cluster);
    expect(await submit(cluster, 'n3', body)).toBe('done');
  });

  test('waits for a learner, too', async () => {
    const cluster = await MemoryCluster.start({ started: [] });
    cluster.legacyNodes.add('n4').add('n3');
    for (const id of ['n1', 'n2', 'n3']) await cluster.startNode(id);
    await cluster.settled();
    await cluster.join('n4');
    cluster.legacyNodes.delete('n3');
    await restart(cluster, 'n3');
    await cluster.settled();
    await cluster.clock.advance(5000);
    expect(levels(cluster)).toEqual([1, 1, 1, 1]);
    cluster.legacyNodes.delete('n4');
    await restart(cluster, 'n4');
    await raised(cluster);
  });

  test('stays while the operator holds it', async () => {
    const cluster = await MemoryCluster.elected({ holdCommandLevel: true });
    await cluster.clock.advance(5000);
    expect(levels(cluster)).toEqual([1, 1, 1]);
    expect(await submit(cluster, 'n1', ifAbsent('a'))).toContain('hold_command_level is set');
  });

  test.for([{}, { autopilot: { stableMs: 1000, deadMs: 60_000 } }])(
    'at 1, the leader adds no membership entry, which the preview cannot read: %o',
    async (options) => {
      const cluster = await MemoryCluster.elected({ ...options, holdCommandLevel: true });
      await cluster.crash(cluster.followers()[0] ?? '');
      await cluster.clock.advance(20_000);
      // The bootstrap record and the leader's first entry.
      expect(cluster.node(cluster.leader() ?? '').status().lastIndex).toBe(2);
    },
  );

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
    cluster.legacyNodes.add(older);
    const [other = ''] = cluster.ids;
    await cluster.register(other, 'meanwhile');
    const before = cluster.disk(older).log.entries.length;
    await cluster.startNode(older);
    await cluster.clock.advance(5000);
    expect(cluster.disk(older).log.entries).toHaveLength(before);
    const rejection = `${older} runs a version of rollcall (0.0.0) that reads commands up to level 1, and cluster "test" is at level ${NEWEST_LEVEL}: start ${older} with the version that the other nodes run`;
    expect(cluster.node(older).status().problems.join()).toContain(rejection);
    expect(cluster.node(other).status().problems.join()).toContain(rejection);
    cluster.legacyNodes.delete(older);
    await restart(cluster, older);
    await cluster.waitForSync();
    expectSame(cluster);
  });

  test('that joins is rejected by name, and admitted after an upgrade', async () => {
    const cluster = await MemoryCluster.elected();
    await raised(cluster);
    cluster.legacyNodes.add('n4');
    await cluster.startNode('n4', { join: true });
    await cluster.clock.advance(5000);
    expect(cluster.disk('n4').log.entries).toEqual([]);
    expect(cluster.node('n1').status().problems.join()).toContain('n4 runs a version of rollcall');
    cluster.legacyNodes.delete('n4');
    await cluster.crash('n4');
    await cluster.startNode('n4', { join: true });
    await cluster.waitForSync();
    expect(levels(cluster)).toEqual([NEWEST_LEVEL, NEWEST_LEVEL, NEWEST_LEVEL, NEWEST_LEVEL]);
  });
});
