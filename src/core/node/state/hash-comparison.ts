// Detects state divergence by comparing all nodes' hashes at the same indexes (guarantee G12). If a
// majority agrees on a hash, a node with another hash is faulty, even if it is the leader. Without
// such a majority, the faulty node cannot be identified.
import type { LogIndex, NodeId } from '../../../shared/lib/ids.ts';
import type { Environment } from '../runtime/environment.ts';
import type { MembershipView } from '../runtime/membership.ts';

interface Context extends Pick<Environment, 'self'> {
  readonly membership: MembershipView;
  readonly applier: { readonly index: LogIndex };
}

export type ComparisonResult =
  | { readonly kind: 'noMismatch' }
  /** A peer's state differs from this node's, but no majority agrees on another state. */
  | { readonly kind: 'differs'; readonly index: LogIndex; readonly peers: readonly NodeId[] }
  /** A majority of the voters agrees on a state that differs from this node's. */
  | { readonly kind: 'outvoted'; readonly index: LogIndex; readonly peers: readonly NodeId[] };

/** Nodes compare their state hashes at every log index that is a multiple of this. */
export const HASH_INTERVAL = 1024;
/**
 * How many intervals ahead of this node a report may be. A node further ahead is compared at later
 * indexes. The bound keeps bogus future indexes from evicting the reports for current indexes.
 */
const MAX_AHEAD = 64;
/** How many of the newest indexes are kept. A node that lags further is compared at later ones. */
const MAX_INDEXES = 2 * MAX_AHEAD;
const NO_MISMATCH: ComparisonResult = { kind: 'noMismatch' };

/**
 * All members are compared, including learners, but only current voters count towards a majority.
 */
export class HashComparison {
  readonly #node: Context;
  readonly #reports = new Map<LogIndex, Map<NodeId, string>>();

  constructor(node: Context) {
    this.#node = node;
  }

  report(from: NodeId, index: LogIndex, hash: string): ComparisonResult {
    const { self, membership, applier } = this.#node;
    const known = membership.record?.members.some(({ nodeId }) => nodeId === from) === true;
    if (!known && from !== self.nodeId) return NO_MISMATCH;
    if (index % HASH_INTERVAL !== 0 || index > applier.index + MAX_AHEAD * HASH_INTERVAL) {
      return NO_MISMATCH;
    }
    const hashes = this.#reports.get(index) ?? new Map<NodeId, string>();
    hashes.set(from, hash);
    this.#reports.set(index, hashes);
    if (this.#reports.size > MAX_INDEXES) {
      this.#reports.delete(Math.min(...this.#reports.keys()) as LogIndex);
    }
    return this.#compare(index, hashes);
  }

  #compare(index: LogIndex, hashes: ReadonlyMap<NodeId, string>): ComparisonResult {
    const { self, membership } = this.#node;
    const ownHash = hashes.get(self.nodeId);
    if (ownHash === undefined) return NO_MISMATCH;
    const byHash = new Map<string, NodeId[]>();
    for (const [node, hash] of hashes) {
      if (hash !== ownHash) byHash.set(hash, [...(byHash.get(hash) ?? []), node]);
    }
    const voters = new Set<NodeId>(
      (membership.record?.members ?? []).filter((one) => !one.learner).map(({ nodeId }) => nodeId),
    );
    for (const peers of byHash.values()) {
      const agreeing = peers.filter((peer) => voters.has(peer));
      if (agreeing.length > voters.size / 2) return { kind: 'outvoted', index, peers: agreeing };
    }
    const peers = [...byHash.values()].flat();
    return peers.length > 0 ? { kind: 'differs', index, peers } : NO_MISMATCH;
  }
}
