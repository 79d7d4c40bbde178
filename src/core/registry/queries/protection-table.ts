// Read access to protected services, for the node and the APIs.
import { instanceAddress } from '../../../shared/net/address/address.ts';
import { compareBytewise } from '../instance/byte-order.ts';
import { copiesOf, findService } from '../catalog/catalog.ts';
import { definedServices } from '../state/defined-services.ts';
import { candidateOf } from '../instance/instance-state.ts';
import { hostAndPort } from '../model/holder.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { afterProbe, isMostOf, type ProbeResult } from '../health/evidence.ts';
import { emptiedWithout, type RemovalEffect } from '../protection/guard.ts';
import { getsTraffic, isEligible, mustKeep, retains } from '../protection/retention.ts';
import { isProtected, protectsByDefault } from '../state/protection-state.ts';
import { awaitsRestore, isUnknown } from '../protection/restore.ts';

interface ServiceName {
  readonly namespace: string;
  readonly name: string;
}

export interface LastResortStatus extends ServiceName {
  /** The number of failed instances that are in use. */
  readonly instances: number;
  /** As of the last log entry, which is at most 10 s old while the cluster has a leader. */
  readonly remainingMs: number;
  /** An instance has recovered, and the others stay in use for one more TTL. */
  readonly isRecovering: boolean;
}

interface DegradedService extends ServiceName {
  readonly failed: number;
  readonly healthy: number;
}

interface AddressConflict extends ServiceName {
  readonly instanceId: string;
  readonly address: string;
}

/** Consistent with the catalogue within one event loop iteration. */
export interface ProtectionTable {
  /** Whether a service without a setting of its own is protected. */
  readonly isOn: boolean;
  readonly lastResortMs: number;
  /** Whether this new cluster replaces a lost one, and no command has recorded that yet. */
  readonly awaitsRestore: boolean;
  /** Whether the cluster waits for instances after a restore. */
  readonly isRestoring: boolean;
  readonly containerCount: number;
  /** The instances whose address an engine has assigned. The iterator survives changes. */
  containers(): Generator<InstanceRecord, void>;
  /** The services that list the instance, or a copy of it, as healthy. */
  servicesUsing(record: InstanceRecord): readonly string[];
  isProtected(namespace: string, name: string): boolean;
  /** Whether the instance must stay registered for one more TTL when it misses its own. */
  retains(record: InstanceRecord, isConnected: boolean): boolean;
  /** Whether the instance must not be removed: it is a last resort, or a candidate that runs. */
  mustKeep(record: InstanceRecord): boolean;
  /** Whether the instance is a last resort of any service, or can become one. */
  isCandidate(record: InstanceRecord): boolean;
  /** Whether a result of CANDIDATE_PROBE would change the record. */
  isNewFinding(record: InstanceRecord, result: ProbeResult): boolean;
  /** Whether the service's instances are not known yet after a restore. */
  isUnknown(namespace: string, name: string): boolean;
  /** The number of the service's healthy instances that are a last resort. */
  lastResortsIn(namespace: string, name: string): number;
  /** Sorted by namespace and name, as are the following lists. */
  lastResorts(): readonly LastResortStatus[];
  /** The protected services that have lost most of their instances, but not all. */
  degraded(): readonly DegradedService[];
  /** The last resorts whose address another tenant has registered without proof. */
  addressConflicts(): readonly AddressConflict[];
  /** The services whose restored split is suspended. */
  suspended(): readonly ServiceName[];
  /** The services whose traffic goes only to these instances, protected or not. */
  emptiedWithout(records: Iterable<InstanceRecord>): readonly RemovalEffect[];
}

/** `replacesLostCluster` is this node's setting. */
export const protectionTable = (
  state: RegistryState,
  replacesLostCluster: boolean,
): ProtectionTable => ({
  get isOn() {
    return protectsByDefault(state);
  },
  get lastResortMs() {
    return state.protection.settings.lastResortMs;
  },
  get awaitsRestore() {
    return replacesLostCluster && awaitsRestore(state);
  },
  get isRestoring() {
    return state.protection.settings.restore !== undefined || this.awaitsRestore;
  },
  get containerCount() {
    return state.catalog.containers.size;
  },
  *containers() {
    for (const { record } of state.catalog.containers) yield record;
  },
  servicesUsing: (record) =>
    [{ record }, ...copiesOf(state.catalog, record.namespace, record.instanceId)].flatMap((one) =>
      one.record.status === 'healthy' ? one.record.serviceName : [],
    ),
  isProtected: (namespace, name) => isProtected(state, namespace, name),
  retains: (record, isConnected) => retains(state, record, isConnected),
  mustKeep: (record) => mustKeep(state, record),
  isCandidate: (record) =>
    candidateOf(record) !== undefined && (getsTraffic(state, record) || isEligible(state, record)),
  isNewFinding: (record, result) => afterProbe(state, record, result) !== undefined,
  isUnknown(namespace, name) {
    if (!this.awaitsRestore) return isUnknown(state, namespace, name);
    return findService(state.catalog, namespace, name) === undefined;
  },
  lastResortsIn: (namespace, name) => findService(state.catalog, namespace, name)?.lastResorts ?? 0,
  lastResorts: () => lastResorts(state),
  degraded: () => degraded(state),
  addressConflicts: () => addressConflicts(state),
  suspended: () =>
    [...definedServices(state.definitions)]
      .filter(({ stored }) => stored.restore === 'suspended')
      .toSorted(byKey)
      .map(({ stored: { definition } }) => ({
        namespace: definition.namespace,
        name: definition.name,
      })),
  emptiedWithout: (records) => emptiedWithout(state, records, 'all'),
});

const byKey = (one: { readonly key: string }, other: { readonly key: string }): number =>
  one.key < other.key ? -1 : 1;

function lastResorts(state: RegistryState): readonly LastResortStatus[] {
  return [...state.protection.lastResorts.values()]
    .filter(({ stored }) => stored.forgetAtMs === undefined)
    .toSorted(byKey)
    .map(({ stored: { untilMs, recoveryEndMs }, standIn }) => {
      const { namespace, name } = standIn.stored.definition;
      const endMs = Math.min(untilMs, recoveryEndMs ?? Infinity);
      return {
        namespace,
        name,
        instances: findService(state.catalog, namespace, name)?.lastResorts ?? 0,
        remainingMs: Math.max(0, endMs - state.registryTimeMs),
        isRecovering: recoveryEndMs !== undefined,
      };
    });
}

const byName = (one: ServiceName, other: ServiceName): number =>
  compareBytewise(one.namespace, other.namespace) || compareBytewise(one.name, other.name);

function degraded(state: RegistryState): readonly DegradedService[] {
  if (state.catalog.failures === 0) return [];
  return [...state.catalog.namespaces.values()]
    .flatMap(({ registeredServices }) => [...registeredServices])
    .filter((one) => one.ownHealthy > 0 && isMostOf(one.failures, one.ownHealthy))
    .filter((one) => one.lastResorts === 0 && isProtected(state, one.namespace, one.name))
    .map(({ namespace, name, failures, ownHealthy }) => ({
      namespace,
      name,
      failed: failures,
      healthy: ownHealthy,
    }))
    .toSorted(byName);
}

function addressConflicts(state: RegistryState): readonly AddressConflict[] {
  return Array.from(state.catalog.contested, ({ record }) => record)
    .filter((record) => getsTraffic(state, record))
    .map(({ namespace, serviceName: name, instanceId, encoded }) => ({
      namespace,
      name,
      instanceId,
      address: instanceAddress(hostAndPort(encoded)),
    }))
    .toSorted(
      (one, other) => byName(one, other) || compareBytewise(one.instanceId, other.instanceId),
    );
}
