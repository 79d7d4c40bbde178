// Messages between the DNS thread and the main thread. The DNS thread looks up a service once and
// then receives the instances that change.
import type { View, VirtualAddress } from '../../core/registry/index.ts';
import type { DnsAccess } from './client-access.ts';

/** A request from the DNS thread for registry data. `key` is its cache key. */
export type Lookup = { readonly key: string } & (
  | { readonly kind: 'service' | 'virtual'; readonly namespace: string; readonly service: string }
  /** A service with the tags and weights that the `consul.` zone needs. */
  | { readonly kind: 'consulService'; readonly namespace: string; readonly service: string }
  /** A Consul node, by its name in lower case or its `reverseKey`, among the instances in `view`. */
  | { readonly kind: 'node'; readonly node: string; readonly view: View | undefined }
  | { readonly kind: 'members' }
  /** A host name for the recursors. */
  | { readonly kind: 'external'; readonly host: string; readonly family: 4 | 6 }
  | { readonly kind: 'namespace'; readonly namespace: string }
  /** An IPv4 address, or its first octets. */
  | { readonly kind: 'address'; readonly octets: readonly number[] }
);

/** Looks up a node by its canonical IP address. No queried name has a space. */
export const reverseKey = (address: string): string => ` ${address}`;

/** The services that were queried in the last second. */
export interface QueryReport {
  readonly kind: 'queried';
  /**
   * An address, followed by the lookup key `KIND NAMESPACE SERVICE` of each service. Strings are
   * much cheaper to pass between threads than objects.
   */
  readonly lines: readonly string[];
  /** The kinds of services for which the report has reached a limit. */
  readonly dropped: readonly ('existing' | 'missing')[];
}

export type FromThread =
  | QueryReport
  | { readonly kind: 'listening'; readonly port: number }
  | { readonly kind: 'failed'; readonly reason: string }
  | { readonly kind: 'lookup'; readonly lookups: readonly Lookup[] }
  | { readonly kind: 'release'; readonly releases: readonly Release[] }
  | { readonly kind: 'warning'; readonly event: WarningEvent; readonly detail: string };

/**
 * Reports that the DNS thread no longer answers from this version of a service, so that drains can
 * stop waiting for it.
 */
export interface Release {
  readonly version: number;
  /** Milliseconds for which a client may still use an answer that listed its instances. */
  readonly usedForMs: number;
  /** Milliseconds since the last query for the service. */
  readonly idleMs: number;
}

/** Log events of the thread. */
export type WarningEvent = 'dns_rate_limited' | 'dns_answer_cut' | 'dns_connections_full';

export type ToThread =
  | { readonly kind: 'listen'; readonly host: string; readonly port: number }
  | { readonly kind: 'serving'; readonly serving: boolean }
  | ({ readonly kind: 'access' } & DnsAccess)
  | { readonly kind: 'updates'; readonly revision: number; readonly updates: readonly Update[] }
  | { readonly kind: 'stop' };

export type Update = ServiceDelta | LookupResult | { readonly kind: 'drop'; readonly key: string };

export interface Warnings {
  /** The instances with a check that warns. */
  readonly warningIds: ReadonlySet<string>;
  /** Whether they are left out of responses. */
  readonly onlyPassing: boolean;
}

/** Part of the initial state of a service, or of its changes. */
export interface ServiceDelta {
  readonly kind: 'delta';
  readonly key: string;
  readonly namespace: string;
  readonly service: string;
  /** New and changed instances, each encoded and prefixed with its 4-byte length. */
  readonly instances: Uint8Array<ArrayBuffer>;
  readonly removedIds: readonly string[];
  /** Set for a `consulService` lookup. */
  readonly consul?: Warnings | undefined;
  /**
   * Set on the last delta of a batch, after which the DNS thread's cache equals the service at
   * one revision. Version numbers are unique across services.
   */
  readonly version: number | undefined;
  /** For a service with containers: after this long, a query must repeat the lookup first. */
  readonly validMs?: number | undefined;
}

/** The one-off result of any lookup other than a service with instances. No updates follow it. */
export interface LookupResult {
  readonly kind: 'result';
  readonly key: string;
  /**
   * Whether the name or any name below it exists; for an address, whether it is in the virtual
   * address range.
   */
  readonly exists: boolean;
  /** The service is not known yet, so queries get SERVFAIL. */
  readonly isUnknown?: boolean;
  readonly virtual?: VirtualAddress | undefined;
  /** For an address: how many of its octets name the reverse zone. */
  readonly zoneOctets?: number;
  /** The members, the address or name of a node, or the addresses of an external host. */
  readonly hosts?: readonly HostPort[];
}

export interface HostPort {
  readonly id: string;
  readonly host: string;
  readonly port: number;
}
