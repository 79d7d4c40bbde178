// Access control for DNS. A client is identified only by its source address, so only network grants
// apply.
import {
  rangeMatcher,
  parseAddressRange,
  parseCidrs,
} from '../../shared/net/address/address-range.ts';
import {
  dnsViewOf,
  type Grant,
  isDnsOnly,
  isExpired,
  type View,
} from '../../core/registry/index.ts';

/** The scope visible to clients in one address range. An undefined view is unrestricted. */
export interface NetworkView {
  /** The prefix length of `range`. */
  readonly bits: number;
  readonly range: string;
  readonly view: View | undefined;
}

export interface DnsAccess {
  readonly requiresGrant: boolean;
  /** Sorted by prefix length, longest first. */
  readonly networks: readonly NetworkView[];
}

/**
 * Converts grants for the DNS thread, which cannot read the registry. If two grants have the same
 * range, a DNS-only grant takes precedence.
 */
export function networkViews(grants: readonly Grant[], unixMs: number): readonly NetworkView[] {
  return grants
    .filter((grant) => !isExpired(grant, unixMs))
    .toSorted((one, other) => Number(isDnsOnly(other)) - Number(isDnsOnly(one)))
    .flatMap((grant) => {
      const view = dnsViewOf(grant);
      // A backup-only grant does not apply to DNS.
      if (view?.scopes.length === 0) return [];
      const ranges = grant.credential.kind === 'network' ? grant.credential.ranges : [];
      return ranges.map((range) => ({ bits: parseAddressRange(range)?.bits ?? 0, range, view }));
    })
    .toSorted((one, other) => other.bits - one.bits);
}

/**
 * A client's visible scope. `denied`: the client matches no grant and gets REFUSED. Undefined: the
 * client sees everything.
 */
export type ClientScope = View | 'denied' | undefined;

const MAX_CACHED_ADDRESSES = 10_000;

export class DnsClients {
  #requiresGrant = false;
  #networks: readonly {
    readonly contains: (address: string) => boolean;
    readonly view: ClientScope;
  }[] = [];
  readonly #scopes = new Map<string, ClientScope>();

  update({ requiresGrant, networks }: DnsAccess): void {
    this.#requiresGrant = requiresGrant;
    this.#networks = networks.map(({ range, view }) => ({
      contains: rangeMatcher(parseCidrs([range])),
      view,
    }));
    this.#scopes.clear();
  }

  scopeOf(address: string): ClientScope {
    if (!this.#requiresGrant) return undefined;
    if (this.#scopes.has(address)) return this.#scopes.get(address);
    const network = this.#networks.find(({ contains }) => contains(address));
    const scope = network === undefined ? 'denied' : network.view;
    if (this.#scopes.size >= MAX_CACHED_ADDRESSES) this.#scopes.clear();
    this.#scopes.set(address, scope);
    return scope;
  }
}
