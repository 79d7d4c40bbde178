// Tracks every configuration entry ever written, to determine the quorum at an index and which
// incarnations have been admitted.
import { decodeClusterRecord } from '../../../src/core/ports/cluster-record.ts';
import type { Member } from '../../../src/core/ports/peer-protocol.ts';
import type { LogEntry } from '../../../src/core/raft/index.ts';

export interface KnownConfiguration {
  readonly index: number;
  readonly term: number;
  readonly members: readonly Member[];
  readonly voters: readonly string[];
  /** Names of the rejoining members. */
  readonly returning: readonly string[];
}

export class MembershipLedger {
  readonly #byEntry = new Map<string, KnownConfiguration>();
  readonly #admitted = new Set<string>();
  readonly #promoted = new Set<string>();
  /** The latest committed configuration. */
  committed: KnownConfiguration | undefined;
  /** Number of committed configuration changes after the first configuration. */
  changes = 0;

  /** Called when any node writes an entry. */
  written({ kind, index, term, payload }: LogEntry): void {
    if (kind !== 'bootstrap' && kind !== 'membership') return;
    const key = `${index} ${term}`;
    if (this.#byEntry.has(key)) return;
    const { members, pendingRejoins = [] } = decodeClusterRecord(payload);
    const returning = pendingRejoins.map(({ member }) => member.nodeId as string);
    const voters = members.filter(({ learner }) => !learner).map(({ nodeId }) => nodeId as string);
    this.#byEntry.set(key, { index, term, members, voters, returning });
    for (const { nodeId, incarnation, learner } of members) {
      this.#admitted.add(`${nodeId} ${incarnation}`);
      if (!learner) this.#promoted.add(`${nodeId} ${incarnation}`);
    }
  }

  /** The configuration in this entry. */
  of({ index, term }: LogEntry): KnownConfiguration | undefined {
    return this.#byEntry.get(`${index} ${term}`);
  }

  /** Called when the entry is known to be committed. */
  commit({ index, term, kind }: LogEntry): void {
    const known = this.#byEntry.get(`${index} ${term}`);
    if (known === undefined) return;
    this.committed = known;
    if (kind === 'membership') this.changes++;
  }

  /** Whether any configuration lists this incarnation as a member (G14). */
  admits(node: string, incarnation: string): boolean {
    return this.#admitted.has(`${node} ${incarnation}`);
  }

  /** Whether any configuration lists this incarnation as a voter. */
  wasVoter(node: string, incarnation: string): boolean {
    return this.#promoted.has(`${node} ${incarnation}`);
  }

  /** The member names; undefined until the first configuration is committed. */
  get names(): readonly string[] | undefined {
    return this.committed?.members.map(({ nodeId }) => nodeId);
  }

  /** Whether the node is a member or is rejoining. */
  knows(node: string): boolean {
    if (this.committed === undefined) return false;
    const { members, returning } = this.committed;
    return returning.includes(node) || members.some(({ nodeId }) => nodeId === node);
  }

  /**
   * The configurations under which a leader with this log may have committed `index`: the one in
   * effect there and all later ones, since each takes effect when appended.
   */
  inLog(terms: readonly (number | undefined)[], index: number): readonly KnownConfiguration[] {
    const inLog = [...this.#byEntry.values()]
      .filter((known) => terms[known.index - 1] === known.term)
      .toSorted((a, b) => a.index - b.index);
    const before = inLog.findLast((known) => known.index <= index);
    const later = inLog.filter((known) => known.index > index);
    return before === undefined ? later : [before, ...later];
  }
}
