// The reasons why a two-way source leaves out instances, in either direction.

/** Bounds the warnings of one change, such as the first sync of a catalog with many proxies. */
const MAX_LOGGED = { count: 10, windowMs: 60_000 };

export class SkippedItems {
  /** Each problem, by itself. */
  readonly problems = new Map<string, string>();
  /** The problems that need an operator's action now. */
  readonly actionable = new Set<string>();
  readonly #groups = new Map<string, ReadonlySet<string>>();
  readonly #now: () => number;
  readonly #log: (problem: string) => void;
  #window = { count: 0, untilMs: Number.NEGATIVE_INFINITY };

  constructor(now: () => number, log: (problem: string) => void) {
    this.#now = now;
    this.#log = log;
  }

  /** Replaces the problems of one group, and logs the new ones. */
  replace(group: string, problems: readonly string[], { isActionable = false } = {}): void {
    const current = new Set(problems);
    for (const old of this.#groups.get(group) ?? []) {
      if (current.has(old)) continue;
      this.problems.delete(old);
      this.actionable.delete(old);
    }
    if (current.size > 0) this.#groups.set(group, current);
    else this.#groups.delete(group);
    for (const problem of current) {
      if (this.problems.has(problem)) continue;
      this.problems.set(problem, problem);
      if (isActionable) this.actionable.add(problem);
      const nowMs = this.#now();
      if (this.#window.untilMs <= nowMs) {
        this.#window = { count: 0, untilMs: nowMs + MAX_LOGGED.windowMs };
      }
      if (++this.#window.count <= MAX_LOGGED.count) this.#log(problem);
    }
  }

  clear(): void {
    this.problems.clear();
    this.actionable.clear();
    this.#groups.clear();
  }
}
