// Heartbeats through a follower that lags behind the leader for the whole test.
import { once } from 'node:events';
import { expect, test } from 'vitest';
import type { CallContext, Caller } from '../../../../src/api/auth/caller.ts';
import { bootstrap, createGrant, revokeGrant } from '../../../../src/api/handlers/grants.ts';
import { heartbeat } from '../../../../src/api/handlers/heartbeats.ts';
import { setStatus } from '../../../../src/api/handlers/registrations.ts';
import { whileAuthenticated } from '../../../../src/api/auth/stream-reauthorization.ts';
import { revision } from '../../../../src/shared/lib/ids.ts';
import { callerWith } from '../../../support/caller-with.ts';
import { MemoryCluster, registration } from '../../../support/memory-cluster.ts';
import { adminContext } from '../contexts.ts';

const beat = (instanceId: string) => ({ namespace: '', instanceId, generation: revision(0) });
const unknown = { reason: 'unknown' };

interface Fixture extends AsyncDisposable {
  readonly cluster: MemoryCluster;
  readonly leader: CallContext;
  readonly behind: CallContext;
}

/** Creates a cluster in which one follower misses the writes of `meanwhile` and cannot catch up. */
async function lagging(
  before: (leader: CallContext, cluster: MemoryCluster) => Promise<unknown>,
  meanwhile: (leader: CallContext, cluster: MemoryCluster) => Promise<unknown>,
): Promise<Fixture> {
  let stuck = '';
  const abort = new AbortController();
  const released = once(abort.signal, 'abort').then(() => undefined);
  const cluster = await MemoryCluster.elected({
    retention: { logEntries: 50 },
    state: (id) => ({ beforeStep: () => (id === stuck ? released : Promise.resolve()) }),
  });
  const contextOf = (id: string): CallContext => adminContext(cluster.running(id));
  const [follower = ''] = cluster.followers();
  const leader = contextOf(cluster.leader() ?? '');
  const { node } = leader;
  await cluster.clock.until(() => node.status().commandLevel >= 6, 'command level 6');
  await before(leader, cluster);
  await cluster.waitForSync();
  await cluster.crash(follower);
  await meanwhile(leader, cluster);
  // Writes more entries than the leader's log retains.
  const { lastIndex } = node.status();
  const options = {
    requestId: '',
    actor: '',
    from: '',
    grant: node.registry.grants.all()[0]?.number,
  };
  for (let port = 1; port <= 200; port++) {
    await cluster.finish(node.writes.execute(registration('a', { port }), options));
  }
  await cluster.clock.until(() => node.status().firstIndex > lastIndex, 'compaction');
  // The follower receives the snapshot, but cannot write it to disk.
  stuck = follower;
  await cluster.startNode(follower);
  await cluster.clock.advance(1000);
  const behind = contextOf(follower);
  expect(behind.node.registry.get('default', 'a')).toBeUndefined();
  const end = (): Promise<void> => {
    abort.abort();
    return cluster.stop();
  };
  return { cluster, leader, behind, [Symbol.asyncDispose]: end };
}

/** Sends a heartbeat through the lagging node, which must respond without delay. */
async function sendBeats(
  { cluster, behind }: Fixture,
  ids: readonly string[],
  caller: Caller,
): Promise<unknown> {
  const startMs = cluster.clock.now();
  const sent = heartbeat(behind, ids.map(beat), caller);
  const failures = await cluster.finish(
    sent.then(
      ({ result }) => result.failures,
      (error: unknown) => error,
    ),
  );
  expect(cluster.clock.now() - startMs).toBeLessThan(500);
  return failures;
}

const noop = (): Promise<void> => Promise.resolve();

test('a renewal returns at once, even in a batch with an unknown instance', async () => {
  await using env = await lagging(noop, noop);
  const { leader } = env;
  const anon = callerWith('');
  expect(await sendBeats(env, ['a', 'nobody'], anon)).toMatchObject([{ position: 1, ...unknown }]);
  const { lastIndex } = leader.node.status();
  expect(await sendBeats(env, ['nobody', 'x'], anon)).toMatchObject([unknown, unknown]);
  expect(leader.node.status().lastIndex).toBe(lastIndex);
});

const OTHER_TOKEN = `rct_${'x'.repeat(43)}`;
const base = { requestId: '', secret: '', expiresInMs: 0 };

test('the leader resolves a token that the node does not know', async () => {
  let token = '';
  await using env = await lagging(noop, async (leader, cluster) => {
    const made = bootstrap(leader, { ...base, proof: '' }, callerWith(''));
    ({ token } = await cluster.finish(made));
  });
  const { cluster, leader, behind } = env;
  const admin = callerWith(token);
  expect(await sendBeats(env, ['a'], admin)).toEqual([]);
  expect(await sendBeats(env, ['a', 'nobody'], admin)).toMatchObject([{ position: 1, ...unknown }]);
  expect(await sendBeats(env, ['nobody'], admin)).toMatchObject([unknown]);
  expect(await sendBeats(env, ['a'], callerWith(''))).toMatchObject({ status: 'unauthenticated' });
  const other = callerWith(OTHER_TOKEN);
  const message =
    'this token is unknown: it was mistyped, was revoked, or belongs to another cluster';
  expect(await sendBeats(env, ['a'], other)).toMatchObject({ message });

  // A client with no permission here gets the same response as from the leader.
  const grant = { ...base, name: 'b', allow: ['register:b/*'], proof: 0, networks: [] };
  const limited = await cluster.finish(createGrant(leader, grant, admin));
  expect(await sendBeats(env, ['a'], callerWith(limited.token))).toMatchObject([unknown]);

  // The same applies to writes.
  const status = { ...beat('a'), status: 4, maintenance: 0, reason: '', requestId: '' };
  const drained = setStatus(behind, { ...status, drain: undefined }, admin);
  expect(await cluster.finish(drained)).toMatchObject({ kind: 'statusSet' });
  expect(behind.node.registry.grants.enabled, 'it is still behind').toBe(false);
});

test('the leader resolves a grant that was since created or recreated', async () => {
  const ann: Caller = { ...callerWith(''), origin: () => ({ actor: 'ann', from: '10.0.0.7' }) };
  const byName = { ...base, name: 'ann', allow: ['all:*'], proof: 2, networks: [] };
  let admin = callerWith('');
  let later = callerWith('');
  await using env = await lagging(
    async (leader, cluster) => {
      const { token } = await cluster.finish(bootstrap(leader, { ...base, proof: '' }, admin));
      admin = callerWith(token);
      await cluster.finish(createGrant(leader, byName, admin));
    },
    async (leader, cluster) => {
      await cluster.finish(revokeGrant(leader, { name: 'ann', requestId: '' }, admin));
      await cluster.finish(createGrant(leader, byName, admin));
      const byToken = { ...byName, name: 'later', proof: 0 };
      const { token } = await cluster.finish(createGrant(leader, byToken, admin));
      later = callerWith(token);
    },
  );
  expect(await sendBeats(env, ['a'], ann)).toEqual([]);
  expect(await sendBeats(env, ['a'], later)).toEqual([]);

  // A stream ends if the leader cannot authenticate the client either.
  const lost: string[] = [];
  for (const [name, caller] of Object.entries({ later, other: callerWith(OTHER_TOKEN) })) {
    whileAuthenticated(env.behind, caller, { onLost: () => lost.push(name) });
  }
  await env.cluster.clock.advance(500);
  expect(lost).toEqual(['other']);
});
