// Quorum arithmetic (Raft paper, section 5.3). The fast functions are checked at run time against a
// naive implementation, because a wrong commit index would lose data silently.
import { assert } from '../../shared/lib/assert.ts';

/** The size of a majority of `voters`. */
export function quorumSize(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/**
 * Returns the highest value that a majority has reached, given one value per voter. Sorts `values`
 * in place, so that the caller can reuse a scratch array.
 */
export function majorityValue(values: Float64Array): number {
  values.sort();
  const reached = values[values.length - quorumSize(values.length)];
  assert(reached !== undefined, 'a quorum is counted over at least one voter');
  return reached;
}

/** Naive check that a majority has reached `value`, asserted whenever the commit index advances. */
export function isReachedByMajority(values: Float64Array, value: number): boolean {
  let reached = 0;
  for (const one of values) if (one >= value) reached += 1;
  return reached * 2 > values.length;
}

export type VoteResult = 'won' | 'lost' | 'pending';

/** The result of an election: `lost` once the outstanding votes cannot produce a majority. */
export function voteResult(voters: number, granted: number, rejected: number): VoteResult {
  const quorum = quorumSize(voters);
  if (granted >= quorum) return 'won';
  return voters - rejected < quorum ? 'lost' : 'pending';
}
