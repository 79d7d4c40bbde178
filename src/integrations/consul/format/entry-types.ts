// The input and output of entries.ts: an instance as plain data, and the objects of Consul's HTTP
// API, reduced to the fields of service discovery.
import type { CheckState, CheckStatus, DecodedInstance } from '../../../core/registry/index.ts';
import type { TaggedAddresses, TextMap } from '../../../shared/model/consul/details.ts';

/** The fields of an instance that Consul's view depends on. A DecodedInstance has them all. */
export interface EntryInstance
  extends Pick<
    DecodedInstance,
    | 'serviceName'
    | 'instanceId'
    | 'host'
    | 'port'
    | 'ports'
    | 'metadata'
    | 'tags'
    | 'version'
    | 'region'
    | 'zone'
    | 'weight'
    | 'origin'
    | 'status'
    | 'lifecycle'
    | 'maintenance'
  > {
  readonly generation: number;
  readonly revision: number;
  readonly condition?: string;
  /** Not 0 while a traffic split sets `weight`. */
  readonly registeredWeight?: number;
  readonly checks: readonly EntryCheck[];
}

export interface EntryCheck {
  readonly name: string;
  readonly target: { readonly kind: string; readonly ttlMs?: number };
  readonly initialStatus?: CheckStatus | undefined;
}

/** A check's result. `InstanceRecord.health.checks` is a list of these. */
export interface EntryResult extends Pick<CheckState, 'name'> {
  readonly result: { readonly status: CheckStatus; readonly output: string } | undefined;
}

export type ConsulStatus = 'passing' | 'warning' | 'critical';

interface Indexes {
  readonly CreateIndex: number;
  readonly ModifyIndex: number;
}

export interface Weights {
  readonly Passing: number;
  readonly Warning: number;
}

export interface NamedPort {
  readonly Name: string;
  readonly Port: number;
  readonly Default: boolean;
}

export interface Locality {
  readonly Region: string;
  readonly Zone: string;
}

export interface ConsulNode extends Indexes {
  readonly ID: string;
  readonly Node: string;
  readonly Address: string;
  readonly Datacenter: string;
  /** Null rather than empty by default: the Orbitz client rejects an object without `wan`. */
  readonly TaggedAddresses: TextMap | null;
  readonly Meta: TextMap;
}

/** A service as agent/services returns it. */
export interface AgentService {
  readonly ID: string;
  readonly Service: string;
  readonly Tags: readonly string[];
  readonly Address: string;
  readonly TaggedAddresses?: TaggedAddresses;
  readonly Meta: TextMap;
  readonly Port: number;
  readonly Ports?: readonly NamedPort[];
  readonly Weights: Weights;
  readonly EnableTagOverride: boolean;
  readonly Locality?: Locality;
}

export interface ConsulService extends AgentService, Indexes {}

/** A check of a service, or of a node if ServiceID is ''. */
export interface ConsulCheck extends Indexes {
  readonly Node: string;
  readonly CheckID: string;
  readonly Name: string;
  readonly Status: ConsulStatus;
  readonly Notes: string;
  readonly Output: string;
  readonly ServiceID: string;
  readonly ServiceName: string;
  readonly ServiceTags: readonly string[];
  readonly Type: string;
}

/** An item of health/service. */
export interface HealthEntry {
  readonly Node: ConsulNode;
  readonly Service: ConsulService;
  /** The node's checks, then the service's, each in CheckID order. */
  readonly Checks: readonly ConsulCheck[];
}

/** An item of catalog/service. */
export interface CatalogEntry extends Indexes {
  readonly ID: string;
  readonly Node: string;
  readonly Address: string;
  readonly Datacenter: string;
  readonly TaggedAddresses: TextMap | null;
  readonly NodeMeta: TextMap;
  readonly ServiceKind: '';
  readonly ServiceID: string;
  readonly ServiceName: string;
  readonly ServiceTags: readonly string[];
  readonly ServiceAddress: string;
  readonly ServiceTaggedAddresses?: TaggedAddresses;
  readonly ServiceWeights: Weights;
  readonly ServiceMeta: TextMap;
  readonly ServicePort: number;
  readonly ServicePorts?: readonly NamedPort[];
  readonly ServiceEnableTagOverride: boolean;
  readonly ServiceLocality?: Locality;
}
