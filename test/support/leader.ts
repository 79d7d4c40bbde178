// Finds a cluster's leader as reported by a majority of its nodes.
import { defined } from '../../src/shared/lib/assert.ts';
import type { QueriedNode } from './equal-hashes.ts';
import { pollUntil } from './poll.ts';

type Candidate = QueriedNode & { readonly id: string; readonly running?: boolean };

/** Short at first, for a paused node. It grows, for a saturated host. */
const STATUS_TIMEOUT_MS = { first: 500, max: 4000 };

/** Returns undefined unless a majority of the nodes report the same running leader. */
export async function leaderAmong<N extends Candidate>(
  nodes: readonly N[],
  timeoutMs = STATUS_TIMEOUT_MS.first,
): Promise<N | undefined> {
  const running = nodes.filter((node) => node.running !== false);
  const results = await Promise.allSettled(running.map((node) => node.status(timeoutMs)));
  const leaderIds = results.flatMap((result) =>
    result.status === 'fulfilled' ? [result.value.leader_id] : [],
  );
  return running.find(
    ({ id }) => leaderIds.filter((name) => name === id).length * 2 > nodes.length,
  );
}

export async function untilLeader<N extends Candidate>(
  nodesNow: () => readonly N[],
  timeoutMs: number,
  explain: () => string = () => '',
): Promise<N> {
  let found: N | undefined;
  const startMs = performance.now();
  await pollUntil(
    async () => {
      const { first, max } = STATUS_TIMEOUT_MS;
      const grown = Math.max(first, (performance.now() - startMs) / 2);
      found = await leaderAmong(nodesNow(), Math.ceil(Math.min(max, grown)));
      return found !== undefined;
    },
    { what: 'a leader', timeoutMs, everyMs: 20, explain },
  );
  return defined(found, 'the poll ended with a leader');
}
