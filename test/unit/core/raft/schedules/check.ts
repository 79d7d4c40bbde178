// The checks that a schedule can fail. Each is named, to show which check detects a mutant.

export type CheckName =
  | 'election safety'
  | 'leader append-only'
  | 'log matching'
  | 'leader completeness'
  | 'state machine safety'
  | 'durable majority'
  | 'one durable vote per term'
  | 'term rule'
  | 'terms and commit index never fall'
  | 'commit rule'
  | 'commit follows the leader'
  | 'persist before send'
  | 'own vote counts only when reported durable'
  | 'persisted index is durable'
  | 'batches are consecutive'
  | 'handed out in order'
  | 'stickiness'
  | 'a pre-vote changes nothing'
  | 'election timeout'
  | 'read safety'
  | 'one result per token'
  | 'a rejected proposal is never applied'
  | 'a proposal is applied once'
  | 'limits'
  | 'liveness';

/** A Raft property violation found by the harness. The core's own checks throw InvariantError. */
export class CheckFailure extends Error {
  override readonly name = 'CheckFailure';
  readonly check: CheckName;

  constructor(failed: CheckName, detail: string) {
    super(`${failed}: ${detail}`);
    this.check = failed;
  }
}

/**
 * Throws CheckFailure unless `condition` holds. The detail is built lazily, because checks run
 * millions of times.
 */
export function check(
  condition: boolean,
  name: CheckName,
  detail: () => string,
): asserts condition {
  if (!condition) throw new CheckFailure(name, detail());
}
