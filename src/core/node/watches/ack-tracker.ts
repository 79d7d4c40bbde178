// Tracks the oldest revision that an acknowledging watcher may still act on. After a message is
// sent, the client may keep using its previous state until it acknowledges, and a drain has to wait
// that long.

/**
 * Higher than every revision. As `#oldest`, it means that nothing has been sent yet. As `#unacked`,
 * it means that no acknowledgement can cover what was sent, as with a partial state or a closed
 * stream.
 */
const NO_STATE = Number.POSITIVE_INFINITY;
/**
 * The watcher's state matches no revision of this cluster: it is from another cluster, or the
 * transfer of a full state was interrupted.
 */
export const UNKNOWN_STATE = -1;

export class AckTracker {
  /** The oldest revision that the watcher may still use, as of the last message sent. */
  #oldest: number;
  /**
   * The last revision sent, until the watcher acknowledges it or a later one; 0 if no
   * acknowledgement is outstanding.
   */
  #unacked = 0;

  /**
   * `resumedFrom` is the revision of the resume token, or undefined if the watcher starts with the
   * full state.
   */
  constructor(resumedFrom: number | undefined) {
    this.#oldest = resumedFrom ?? NO_STATE;
    if (resumedFrom === UNKNOWN_STATE) this.#unacked = NO_STATE;
  }

  /**
   * The oldest revision that the watcher may still use, or Infinity if it has no state. `sentUpTo`
   * is a revision up to which all matching changes were sent. With no acknowledgement outstanding,
   * the watcher holds exactly the state at `sentUpTo`.
   */
  oldestInUse(sentUpTo: number): number {
    return this.#unacked === 0 ? Math.max(this.#oldest, sentUpTo) : this.#oldest;
  }

  /**
   * Records that changes or a full state are being sent. `complete` is false for all but the last
   * part of a full state, because the watcher must not act on a partial one.
   */
  sent(sentUpTo: number, revision: number, complete: boolean): void {
    this.#oldest = Math.min(this.oldestInUse(sentUpTo), revision);
    this.#unacked = complete ? revision : NO_STATE;
  }

  get isOutstanding(): boolean {
    return this.#unacked !== 0;
  }

  acknowledged(revision: number): void {
    this.#oldest = Math.max(this.#oldest, revision);
    if (revision >= this.#unacked) this.#unacked = 0;
  }

  /** The stream has ended, so the watcher receives no later changes from this node. */
  closed(sentUpTo: number): void {
    this.#oldest = this.oldestInUse(sentUpTo);
    this.#unacked = NO_STATE;
  }
}
