// The encoded endpoints of one service and port, updated one instance at a time.
import { MAX_XDS_INSTANCES, canonicalIp, portOf } from '../../shared/model/routing/endpoint.ts';
import { decodeEndpoint, decodeInstance, type InstanceRecord } from '../../core/registry/index.ts';
import { encodeAddress, type EncodedAddress, encodeEndpoint } from './encode.ts';
import { zoneShares } from '../../shared/model/routing/zone-shares.ts';

/** What the endpoints of a service depend on, apart from the port. */
export interface ClientTraits {
  readonly isGrpc: boolean;
  /** '' for no zone preference. */
  readonly zone: string;
}

interface Endpoint {
  readonly host: string;
  readonly port: number;
  readonly weight: number;
  readonly revision: number;
  readonly zone: string;
  readonly subset: string;
}

/** Encodings are kept as Latin-1, because a small Buffer would retain its whole pool. */
interface Address extends EncodedAddress {
  weight: number;
  /** The weight after the zone preference, as a fraction of the total. */
  share: number;
  encodedWeight: number;
  encoded: string;
}

/** With a zone preference, the sum of all weights. A weight of 1 then gets next to no calls. */
const ZONED_TOTAL = 100_000_000;
const UNZONED = { zone: '', subset: '' };

export class EndpointTable {
  readonly #portName: string;
  readonly #client: ClientTraits;
  /** By instance id. */
  readonly #listed = new Map<string, { readonly endpoint: Endpoint; readonly address: Address }>();
  /** Instances beyond MAX_XDS_INSTANCES, which wait for a listed one to leave. */
  readonly #overflow = new Map<string, Endpoint>();
  /** gRPC rejects duplicate addresses, so instances that share one are merged. */
  readonly #byAddress = new Map<string, Address>();
  #encoded: Buffer | undefined;

  constructor(portName: string, client: ClientTraits) {
    this.#portName = portName;
    this.#client = client;
  }

  /** The number of distinct addresses. */
  get size(): number {
    return this.#byAddress.size;
  }

  get isFull(): boolean {
    return this.#listed.size === MAX_XDS_INSTANCES;
  }

  /** The same object for as long as the endpoints are unchanged. */
  get encoded(): Buffer {
    if (this.#encoded !== undefined) return this.#encoded;
    const isZoned = this.#client.zone !== '' && this.#assignShares();
    const parts = Array.from(this.#byAddress.values(), (address) =>
      this.#encode(address, isZoned ? Math.ceil(address.share * ZONED_TOTAL) : address.weight),
    );
    return (this.#encoded = Buffer.from(parts.join(''), 'latin1'));
  }

  /** `record` is undefined if the instance is no longer in the service. */
  update(id: string, record: InstanceRecord | undefined): void {
    const before = this.#listed.get(id)?.endpoint;
    const after = record && this.#endpointOf(record);
    if (before && before.host === after?.host && before.port === after.port) {
      if (
        before.weight === after.weight &&
        before.zone === after.zone &&
        before.subset === after.subset
      )
        return;
      return this.#list(id, after, after.weight - before.weight);
    }
    if (before !== undefined) this.#addWeight(before, -before.weight);
    this.#listed.delete(id);
    this.#overflow.delete(id);
    if (after !== undefined) this.#overflow.set(id, after);
    if (this.isFull) return;
    const [next] = this.#overflow;
    if (next === undefined) return;
    this.#overflow.delete(next[0]);
    this.#list(...next, next[1].weight);
  }

  #endpointOf({ status, encoded, revision }: InstanceRecord): Endpoint | undefined {
    if (status !== 'healthy') return undefined;
    const instance = decodeEndpoint(encoded);
    const host = canonicalIp(instance.host);
    const port = portOf(instance, this.#portName || undefined);
    const { weight } = instance;
    if (host === undefined || !port || weight === 0) return undefined;
    const { zone, subset } = this.#client.zone === '' ? UNZONED : placementOf(encoded);
    return { host, port, weight, revision, zone, subset };
  }

  #list(id: string, endpoint: Endpoint, addedWeight: number): void {
    this.#listed.set(id, { endpoint, address: this.#addWeight(endpoint, addedWeight) });
  }

  #addWeight(endpoint: Endpoint, added: number): Address {
    const key = `${endpoint.host}:${endpoint.port}`;
    const address = this.#byAddress.get(key) ?? this.#newAddress(endpoint);
    address.weight += added;
    this.#encoded = undefined;
    if (address.weight === 0) this.#byAddress.delete(key);
    else this.#byAddress.set(key, address);
    // Updates are time-sliced, and reading `encoded` is not.
    if (this.#client.zone === '') this.#encode(address, address.weight);
    return address;
  }

  /**
   * gRPC's C core redials a removed address with a growing backoff, and would wait for it when the
   * address returns. Another `hostname` makes it a new subchannel (docs/design/integrations.md).
   */
  #newAddress({ host, port, revision }: Endpoint): Address {
    const { locality, endpoint } = encodeAddress(
      host,
      port,
      this.#client.isGrpc ? `r${revision}` : undefined,
    );
    return { locality, endpoint, weight: 0, share: 0, encodedWeight: -1, encoded: '' };
  }

  /**
   * An address with the weight 0 is a standby. gRPC picks only connected endpoints, so the lowest
   * weight is enough. Envoy needs a lower priority.
   */
  #encode(address: Address, weight: number): string {
    if (address.encodedWeight === weight) return address.encoded;
    address.encodedWeight = weight;
    const priority = weight === 0 && !this.#client.isGrpc ? 1 : 0;
    return (address.encoded = encodeEndpoint(address, weight || 1, priority));
  }

  /**
   * Applies the zone preference. Returns false if there is one zone, or while a split divides the
   * traffic: a client would give the share of a failed instance to the canary instead of a standby.
   */
  #assignShares(): boolean {
    const zones = new Map<string, number>();
    const subsets = new Set<string>();
    for (const { endpoint, address } of this.#listed.values()) {
      zones.set(endpoint.zone, (zones.get(endpoint.zone) ?? 0) + endpoint.weight);
      subsets.add(endpoint.subset);
      address.share = 0;
    }
    if (zones.size <= 1 || subsets.size > 1) return false;
    const shares = zoneShares(zones, this.#client.zone);
    for (const {
      endpoint: { zone, weight },
      address,
    } of this.#listed.values()) {
      address.share += (weight * (shares.get(zone) ?? 0)) / (zones.get(zone) ?? 1);
    }
    return true;
  }
}

/** Below command level 16 a split does not name its subsets, so its zones are ignored. */
function placementOf(encoded: Uint8Array): Pick<Endpoint, 'zone' | 'subset'> {
  const instance = decodeInstance(encoded);
  return instance.registeredWeight > 0 && instance.subset === '' ? UNZONED : instance;
}
