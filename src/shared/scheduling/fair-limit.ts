// A limit that clients share with max-min fairness. One owner may use all of it. Once it is reached,
// capacity is reclaimed from anonymous owners first, and then from the team that has the most. The
// owners in a team divide its share by the same rule.

/** The client that a resource is counted for. */
export interface Owner {
  /** The name of the client's grant, or the IP address of an anonymous client. */
  readonly name: string;
  readonly isAnonymous: boolean;
  /** The grant that issued the client's grant. */
  readonly issuer?: string | undefined;
}

/** A team is a grant together with those that it issued. '' for a client without a grant. */
export const teamOf = (grant: Pick<Owner, 'name' | 'issuer'> | undefined): string =>
  grant?.issuer ?? grant?.name ?? '';

export const anonymousOwner = (address = ''): Owner => ({ name: address, isAnonymous: true });

/** The user of a part of a limit, such as a watch or a connection. */
export interface Claim {
  readonly owner: Owner;
  /** Frees the resource, which is no longer counted. Must not throw. */
  evict(): void;
}

interface Usage {
  total: number;
  /** Amounts, oldest claim first. */
  readonly claims: Map<Claim, number>;
}

interface Team {
  readonly name: string;
  total: number;
  readonly owners: Map<string, Usage>;
}

export class FairLimit {
  readonly #max: number;
  readonly #anonymous = new Map<string, Team>();
  readonly #authenticated = new Map<string, Team>();
  #total = 0;

  constructor(max: number) {
    this.#max = max;
  }

  get total(): number {
    return this.#total;
  }

  /** The authenticated team that has the most. */
  largestTeam(): Readonly<Pick<Team, 'name' | 'total'>> | undefined {
    return largest(this.#authenticated, 0);
  }

  fits(amount: number): boolean {
    return amount <= 0 || this.#total + amount <= this.#max;
  }

  /**
   * Adds to a claim, evicting claims of other owners if necessary. Returns false if the owner has
   * its fair share. A claim that grows in steps passes all that it still needs as `wanted`, so that
   * owners of equal size do not evict each other in turn.
   */
  acquire(claim: Claim, amount = 1, wanted = amount): boolean {
    while (!this.fits(amount)) {
      if (!this.#evictOldest(this.#donorFor(claim.owner, wanted))) return false;
    }
    this.adjust(claim, amount);
    return true;
  }

  /** Changes the amount of a claim without checking the limit. It does not fall below 0. */
  adjust(claim: Claim, change: number): void {
    const { owner } = claim;
    const peers = this.#peersOf(owner);
    const name = teamOf(owner);
    const team = peers.get(name) ?? { name, total: 0, owners: new Map<string, Usage>() };
    const usage = team.owners.get(owner.name) ?? { total: 0, claims: new Map<Claim, number>() };
    const before = usage.claims.get(claim) ?? 0;
    const after = Math.max(0, before + change);
    usage.total += after - before;
    team.total += after - before;
    this.#total += after - before;
    if (after > 0) usage.claims.set(claim, after);
    else usage.claims.delete(claim);
    if (usage.total > 0) team.owners.set(owner.name, usage);
    else team.owners.delete(owner.name);
    if (team.total > 0) peers.set(name, team);
    else peers.delete(name);
  }

  /** Idempotent. */
  release(claim: Claim): void {
    this.adjust(claim, Number.NEGATIVE_INFINITY);
  }

  /** Evicts the oldest claim of the largest anonymous owner, if there is one. */
  evictAnonymous(): void {
    this.#evictOldest(largestOwner(this.#anonymous, 0));
  }

  #peersOf({ isAnonymous }: Owner): Map<string, Team> {
    return isAnonymous ? this.#anonymous : this.#authenticated;
  }

  #donorFor(owner: Owner, wanted: number): Usage | undefined {
    if (!owner.isAnonymous && this.#anonymous.size > 0) return largestOwner(this.#anonymous, 0);
    const peers = this.#peersOf(owner);
    const team = peers.get(teamOf(owner));
    return (
      largestOwner(peers, (team?.total ?? 0) + wanted) ??
      (team && largest(team.owners, (team.owners.get(owner.name)?.total ?? 0) + wanted))
    );
  }

  #evictOldest(usage: Usage | undefined): boolean {
    const [claim] = usage?.claims.keys() ?? [];
    if (claim === undefined) return false;
    this.release(claim);
    claim.evict();
    return true;
  }
}

/** The largest owner in the largest team, if that team has more than `above`. */
function largestOwner(teams: ReadonlyMap<string, Team>, above: number): Usage | undefined {
  const team = largest(teams, above);
  return team && largest(team.owners, 0);
}

function largest<T extends Team | Usage>(
  owners: ReadonlyMap<string, T>,
  above: number,
): T | undefined {
  let found: T | undefined;
  for (const usage of owners.values()) if (usage.total > (found?.total ?? above)) found = usage;
  return found;
}
