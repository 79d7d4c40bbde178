// The leader's side of check assignment: checks are divided among the members that keep reporting
// that they can run them. Leases are short, so a partitioned or paused member's lease expires by
// its own clock before the leader reassigns its checks (docs/design/health.md).
import type { NodeId } from '../../../shared/lib/ids.ts';
import { Assignment } from './assignment.ts';

/** The lease duration, counted from the member's report. */
export const ASSIGNMENT_LEASE_MS = 800;

interface Reporter {
  lastContactMs: number;
  canProbe: boolean;
  /**
   * The time of the last report on the member's own clock, from which the member counts its lease.
   */
  reportedMs: number;
}

export class AssignmentLeases {
  readonly #reporters = new Map<NodeId, Reporter>();
  readonly #term: number;
  /** Until this time, members may still hold leases from the previous leader. */
  readonly #notBeforeMs: number;
  #assignment: Assignment | undefined;

  /**
   * The leader creates a new table for each term. `nowMs` is the time at which it began to lead.
   */
  constructor(term: number, nowMs: number) {
    this.#term = term;
    this.#notBeforeMs = nowMs + ASSIGNMENT_LEASE_MS;
  }

  /** Undefined until the first assignment. */
  get assignment(): Assignment | undefined {
    return this.#assignment;
  }

  /** The members to notify of a change, each with the time of its last report. */
  get reporters(): ReadonlyMap<NodeId, { readonly reportedMs: number }> {
    return this.#reporters;
  }

  /** `canProbe` is whether the member can reach instances. */
  onReport(from: NodeId, canProbe: boolean, reportedMs: number, nowMs: number): void {
    this.#reporters.set(from, { lastContactMs: nowMs, canProbe, reportedMs });
  }

  /** Returns true if the assignment changed. */
  tick(nowMs: number): boolean {
    for (const [member, { lastContactMs }] of this.#reporters) {
      if (nowMs >= lastContactMs + ASSIGNMENT_LEASE_MS) this.#reporters.delete(member);
    }
    if (nowMs < this.#notBeforeMs) return false;
    const all = [...this.#reporters].toSorted(([one], [other]) => (one < other ? -1 : 1));
    const capable = all.filter(([, reporter]) => reporter.canProbe);
    const allPartitioned = capable.length === 0;
    const checkers = (allPartitioned ? all : capable).map(([member]) => member);
    const { spec } = this.#assignment ?? {};
    if (spec?.allPartitioned === allPartitioned && spec.checkers.join() === checkers.join())
      return false;
    const number = (spec?.number ?? 0) + 1;
    this.#assignment = new Assignment({ term: this.#term, number, checkers, allPartitioned });
    return true;
  }
}
