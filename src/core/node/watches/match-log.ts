// The latest revisions that matched one selector. A lagging watcher skips the revisions between
// them, so its cost follows its own changes and not those of the whole cluster.

const MAX_MATCHES = 64;

export class MatchLog {
  /** Every match from this revision on is listed. */
  #from: number;
  readonly #revisions: number[] = [];

  constructor(from: number) {
    this.#from = from;
  }

  add(revision: number): void {
    if (this.#revisions.push(revision) <= MAX_MATCHES) return;
    this.#from = (this.#revisions.shift() ?? revision) + 1;
  }

  /** The first revision from `from` on that may match; Infinity if there is none yet. */
  next(from: number): number {
    if (from < this.#from) return from;
    return this.#revisions.find((revision) => revision >= from) ?? Number.POSITIVE_INFINITY;
  }
}
