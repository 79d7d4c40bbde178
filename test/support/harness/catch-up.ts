// Decides when the nodes have recovered from a round of faults, so that the next round starts with
// a healthy majority (G15).

/** Less than the 150 entries that a chaos run retains after a compaction. */
const TOLERATED_LAG = 100;

export interface LeaderLog {
  readonly firstIndex: number;
  readonly commitIndex: number;
}

/** The state of one wait. Its clients keep writing, so the commit index keeps rising. */
export class CatchUp {
  /** A node that has applied nothing since its fault does not reach this, however small its lag. */
  #firstCommitIndex: number | undefined;

  isReached({ firstIndex, commitIndex }: LeaderLog, appliedIndexes: readonly number[]): boolean {
    this.#firstCommitIndex ??= commitIndex;
    // A node behind the leader's compaction point needs a snapshot.
    const required = Math.max(this.#firstCommitIndex, commitIndex - TOLERATED_LAG, firstIndex - 1);
    return appliedIndexes.every((index) => index >= required);
  }
}
