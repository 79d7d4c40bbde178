// The clients that look services up, as each node observes them
// (docs/design/watches-and-drains.md).
import type { RuleScope, View } from '../registry/index.ts';

export type LookupApi = 'watch' | 'list' | 'xds' | 'dns' | 'consul' | 'consul-dns';

/** Unknown fields are ''. */
export interface ClientIdentity {
  /** Declared by the client, and so unverified. */
  readonly name: string;
  /** The name of its grant or certificate. */
  readonly principal: string;
  readonly address: string;
  readonly api: LookupApi;
  /** Declared too, such as `go/0.5.0`. */
  readonly software: string;
}

export interface KeyedClient extends ClientIdentity {
  readonly key: string;
}

export const clientKey = ({ name, principal, address, api, software }: ClientIdentity): string =>
  [name, principal, address, api, software].join('\n');

export const keyedClient = (client: ClientIdentity): KeyedClient => ({
  key: clientKey(client),
  ...client,
});

/** One client's use of a service. The namespace and the service may be '*'. */
export interface CallerRow extends ClientIdentity, RuleScope {
  /** The only service that is registered at the address of a client that declares nothing. */
  readonly guess: string;
  readonly streams: number;
  readonly drainsWait: boolean;
  /** The age of the oldest change that a stream has not acknowledged. */
  readonly behindMs: number;
  /** Some of the instances to which it reports requests in flight. */
  readonly inUse: readonly string[];
  /** The time since its last lookup; 0 while a stream is open. */
  readonly idleMs: number;
}

/** Identifies a row, and orders the rows. */
export const rowKey = ({ namespace, service }: RuleScope, client: string): string =>
  `${namespace}\n${service}\n${client}`;

/** The namespace and the service may be '*'. */
export interface CallersQuery extends RuleScope {
  /** A name, principal or address; '' for any client. */
  readonly caller: string;
  /** The requester's permissions, which limit the rows and the guesses. */
  readonly mayOperate: readonly RuleScope[];
  readonly mayRead: readonly RuleScope[];
  /** A row key, or '' for the first page. */
  readonly after: string;
  readonly limit: number;
}

export interface CallersPage {
  readonly rows: readonly CallerRow[];
  /** For how long lookups have been recorded. */
  readonly observedMs: number;
  /** Lookups in that time may be missing, because a limit was reached. */
  readonly evicted: boolean;
}

export interface ClusterCallers extends CallersPage {
  readonly unavailableNodes: readonly string[];
}

export interface LookupRecorder {
  /** Ignores a service outside the client's `view`. Allocates nothing for a repeated lookup. */
  record(client: KeyedClient, namespace: string, service: string, view?: View): void;
  /** Reports lookups that were dropped before they could be recorded. */
  markEvicted(kind: 'existing' | 'missing'): void;
}
