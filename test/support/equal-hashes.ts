// Waits until nodes report the same state hash at the same applied index (G12).
import { defined } from '../../src/shared/lib/assert.ts';
import type { StatusResponse__Output } from '../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';
import { pollUntil } from './poll.ts';

export interface QueriedNode {
  readonly status: (timeoutMs?: number) => Promise<StatusResponse__Output>;
}

/** Resolves with the hash. `explain` adds details to the timeout error. */
export async function untilEqualHashes(
  nodes: readonly QueriedNode[],
  timeoutMs: number,
  explain: () => string,
): Promise<string> {
  let hash = '';
  await pollUntil(
    async () => {
      const statuses = await Promise.all(nodes.map((node) => node.status(1000)));
      const first = defined(statuses[0], 'a cluster has running nodes');
      hash = first.state_hash;
      return statuses.every(
        (status) =>
          status.state_hash === first.state_hash &&
          status.state_hash_index === first.state_hash_index &&
          status.applied_index === status.commit_index,
      );
    },
    { what: 'equal state hashes', timeoutMs, everyMs: 50, explain },
  );
  return hash;
}
