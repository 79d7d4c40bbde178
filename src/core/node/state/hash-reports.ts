// Broadcasts this node's state hashes and acts on a mismatch with its peers' hashes (guarantee
// G12).
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import type { LogIndex, NodeId } from '../../../shared/lib/ids.ts';
import { HashComparison, type ComparisonResult } from './hash-comparison.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Applier } from './applier.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'self' | 'log' | 'fatal'> {
  readonly membership: MembershipView;
  readonly applier: Applier;
  readonly core: RaftHandle;
  readonly outbox: PeerOutbox;
}

export class HashReports {
  readonly #node: Context;
  readonly #comparison: HashComparison;
  #difference: string | undefined;

  constructor(node: Context) {
    this.#node = node;
    this.#comparison = new HashComparison(node);
  }

  /** Describes the mismatch, once this node's state has differed from a peer's. */
  get problem(): string | undefined {
    return this.#difference;
  }

  /** Reports this node's own hash at a comparison index. */
  reportOwn(index: LogIndex, hash: string): void {
    const { self, core, membership, outbox } = this.#node;
    this.#handle(this.#comparison.report(self.nodeId, index, hash));
    // Do not broadcast during log replay: the peers have already compared those indexes.
    if (!core.running) return;
    for (const { nodeId } of membership.record?.members ?? []) {
      if (nodeId !== self.nodeId) outbox.add(nodeId, { kind: 'stateHash', index, hash });
    }
  }

  onReport(from: NodeId, index: LogIndex, hash: string): void {
    this.#handle(this.#comparison.report(from, index, hash));
  }

  #handle(result: ComparisonResult): void {
    if (result.kind === 'noMismatch') return;
    const { fatal, log } = this.#node;
    const others = result.peers.join(' and ');
    const difference = `the state of this node at index ${result.index} differs from that of ${others}`;
    if (result.kind === 'outvoted')
      return fatal(EXIT.stateDiffers, `${difference}, which form a majority`);
    if (this.#difference === undefined) {
      log.error({ event: 'state_differs', detail: difference });
    }
    this.#difference = difference;
  }
}
