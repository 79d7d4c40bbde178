// A member's lease on its check assignment. The lease starts when the member sends its
// `checkerStatus` to the leader, so it never lasts longer than the leader assumes.
import { Assignment, type AssignmentSpec } from './assignment.ts';
import { ASSIGNMENT_LEASE_MS } from './assignment-leases.ts';

export class LeasedAssignment {
  #assignment: Assignment | undefined;
  #untilMs = Number.NEGATIVE_INFINITY;

  /** Accepts the lease granted for the report sent at `reportedMs`. */
  accept(spec: AssignmentSpec, reportedMs: number, nowMs: number): void {
    // A report time in the future is from before a restart, which reset the monotonic clock.
    if (reportedMs > nowMs) return;
    const known = this.#assignment?.spec;
    if (known !== undefined && isBefore(spec, known)) return;
    this.#untilMs = Math.max(this.#untilMs, reportedMs + ASSIGNMENT_LEASE_MS);
    if (this.#assignment?.matches(spec) !== true) this.#assignment = new Assignment(spec);
  }

  /** The assignment, or undefined if the lease has expired. */
  at(nowMs: number): Assignment | undefined {
    return nowMs < this.#untilMs ? this.#assignment : undefined;
  }
}

const isBefore = (one: AssignmentSpec, other: AssignmentSpec): boolean =>
  one.term < other.term || (one.term === other.term && one.number < other.number);
