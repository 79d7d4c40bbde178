// Queries all nodes for the cluster's leader, health and final state.
import { setTimeout as delay } from 'node:timers/promises';
import type { StatusResponse__Output } from '../../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';
import { CatchUp } from './catch-up.ts';
import { finalList } from './final-list.ts';
import { monotonicMs } from '../monotonic-clock.ts';
import { pollUntil } from '../poll.ts';
import type { Testbed, TestbedNode } from './environments/testbed.ts';
import { ViolationError } from './faults/fault.ts';
import type { RunRecord } from './verdict/evidence.ts';

interface NodeStatus {
  readonly node: TestbedNode;
  readonly status: StatusResponse__Output;
}

/** Each call opens a connection, which takes a saturated node several long event loop iterations. */
const statusTimeoutMs = 3200;
/** Short, because another fault may have paused a node. It doubles while no leader is found. */
const firstStatusTimeoutMs = 400;
const leaderTimeoutMs = 10_000;
const healthyTimeoutMs = 180_000;

async function queryAll(
  testbed: Testbed,
  timeoutMs = statusTimeoutMs,
): Promise<readonly NodeStatus[]> {
  const running = testbed.nodes.filter((node) => node.running);
  const results = await Promise.allSettled(
    running.map(async (node) => ({ node, status: await node.status(timeoutMs) })),
  );
  return results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
}

/** The node that reports being leader and that most voters follow; undefined if there is none. */
function leaderOf(results: readonly NodeStatus[]): NodeStatus | undefined {
  const claims = results.filter(({ status }) => status.role === 'LEADER');
  return claims.find(({ node, status }) => {
    const voters = status.members.filter(({ learner }) => !learner);
    const followers = results.filter(
      (result) =>
        result.status.leader_id === node.id &&
        result.status.term === status.term &&
        voters.some(({ node_id: id }) => id === result.node.id),
    );
    return followers.length > voters.length / 2;
  });
}

/** Waits up to 10 s. */
export async function findLeader(testbed: Testbed): Promise<TestbedNode> {
  const deadline = performance.now() + leaderTimeoutMs;
  for (let timeoutMs = firstStatusTimeoutMs; ; timeoutMs *= 2) {
    const leader = leaderOf(await queryAll(testbed, Math.min(timeoutMs, statusTimeoutMs)));
    if (leader !== undefined) return leader.node;
    if (performance.now() > deadline) throw new Error('no leader within 10 s');
    await delay(30);
  }
}

/**
 * Waits until every node runs, follows the same leader and has reached its commit index, or the run
 * is interrupted. Fails G15 after three minutes, which indicates lasting damage from a
 * fault unless the host was stalled.
 */
export async function untilHealthy(testbed: Testbed, signal: AbortSignal): Promise<void> {
  let summary = '';
  const catchUp = new CatchUp();
  const beganAtMs = monotonicMs();
  try {
    await pollUntil(
      async () => {
        if (signal.aborted) return true;
        // Nothing will restart the node, so waiting is pointless.
        if (testbed.nodes.some((node) => !node.running)) return true;
        const results = await queryAll(testbed);
        summary = results
          .map(({ node, status }) => {
            const { role, term, leader_id: leader, applied_index: applied } = status;
            return `${node.id} ${role} term ${term} leader ${leader} applied ${applied} ${status.problems.join('; ')}`;
          })
          .join('\n');
        const leader = leaderOf(results);
        if (leader === undefined || results.length < testbed.nodes.length) return false;
        if (results.some(({ status }) => status.leader_id !== leader.node.id)) return false;
        const { first_index: first, commit_index: commit } = leader.status;
        return catchUp.isReached(
          { firstIndex: Number(first), commitIndex: Number(commit) },
          results.map(({ status }) => Number(status.applied_index)),
        );
      },
      { what: 'all nodes to be healthy', timeoutMs: healthyTimeoutMs, everyMs: 50 },
    );
    if (testbed.nodes.some((node) => !node.running)) throw new Error('a node has exited');
  } catch (cause) {
    const missing = testbed.nodes.filter((node) => !node.running).map(({ id }) => id);
    const sinceMs = missing.length === 0 ? beganAtMs : undefined;
    const evidence = `after all faults had ended not all nodes were healthy within three minutes; not running: ${missing.join(', ') || 'none'}\n${summary}`;
    throw new ViolationError(
      'G15',
      `${evidence}\n${cause instanceof Error ? cause.message : ''}`,
      sinceMs,
    );
  }
}

/**
 * Each node's state hash once all have applied the same index, or the current hashes after 20 s.
 */
async function readHashes(testbed: Testbed): Promise<RunRecord['hashes']> {
  let hashes: RunRecord['hashes'] = {};
  const seen = pollUntil(
    async () => {
      const results = await queryAll(testbed);
      const [first] = results;
      const same = results.every(
        ({ status }) =>
          status.state_hash_index === first?.status.state_hash_index &&
          status.applied_index === status.commit_index,
      );
      if (!same || results.length < testbed.nodes.length) return false;
      hashes = Object.fromEntries(results.map(({ node, status }) => [node.id, status.state_hash]));
      return true;
    },
    { what: 'hashes at one index', timeoutMs: 20_000, everyMs: 50 },
  );
  await seen.catch(() => undefined);
  return hashes;
}

/** Reads every node's final state once the cluster is idle. */
export async function readFinals(testbed: Testbed): Promise<Pick<RunRecord, 'finals' | 'hashes'>> {
  const hashes = await readHashes(testbed);
  const finals = await Promise.all(
    testbed.nodes.map(async ({ id, clientAddress }) => {
      const { instances, ...others } = await finalList(id, clientAddress);
      return { ...others, instances: [...instances] };
    }),
  );
  return { hashes, finals };
}
