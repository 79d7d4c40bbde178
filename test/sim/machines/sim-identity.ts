// The simulated identity.json of a data directory. It quarantines a lost log as
// core/storage/data-dir/lost-log.ts does, but atomically, because the on-disk steps have their own
// tests.
import type { Random } from '../../../src/shared/lib/random.ts';
import { planLogLoss } from '../../../src/core/ports/lost-log.ts';
import type { LostLog } from '../../../src/core/ports/peer-protocol.ts';

export class SimIdentity {
  readonly #random: Random;
  #incarnation: string;
  /** The cluster that the node is a member of; '' until then. */
  #clusterUuid = '';
  /** Set while the node is rejoining after losing its log. */
  #replaces: LostLog | undefined;

  constructor(random: Random) {
    this.#random = random;
    this.#incarnation = drawIncarnation(random);
  }

  get incarnation(): string {
    return this.#incarnation;
  }

  get formed(): boolean {
    return this.#clusterUuid !== '';
  }

  get replaces(): LostLog | undefined {
    return this.#replaces;
  }

  /** Resets to an empty data directory. */
  renew(): void {
    this.#incarnation = drawIncarnation(this.#random);
    this.#clusterUuid = '';
    this.#replaces = undefined;
  }

  belongsTo(clusterUuid: string): void {
    this.#clusterUuid = clusterUuid;
    this.#replaces = undefined;
  }

  /**
   * Becomes a new incarnation that replaces the old one. Returns the reason if the node cannot
   * rejoin, otherwise undefined.
   */
  quarantine(damage: Pick<LostLog, 'found' | 'members'>): string | undefined {
    const former = {
      incarnation: this.#incarnation,
      clusterUuid: this.#clusterUuid,
      replaces: this.#replaces,
    };
    const loss = planLogLoss(former, damage, drawIncarnation(this.#random));
    if (loss.kind === 'cannotRejoin') return loss.reason;
    this.#incarnation = loss.incarnation;
    this.#clusterUuid = '';
    this.#replaces = loss.lost;
    return undefined;
  }
}

const drawIncarnation = (random: Random): string =>
  Array.from({ length: 32 }, () => random.integer(0, 16).toString(16)).join('');
