// Read access to protected services, for the node and the APIs.
import { copiesOf, findService, isLastResort } from '../catalog.ts';
import type { EmptiedService } from '../command.ts';
import { definedServices } from '../definitions/defined-services.ts';
import { hasMissedTtl } from '../health/health.ts';
import { ownStatus } from '../health/status.ts';
import type { RegistryState } from '../registry-state.ts';
import type { InstanceRecord } from '../types.ts';
import { emptiedWithout } from './guard.ts';
import { isProtected, isProtectedMember } from './protection-state.ts';
import { awaitsRestore, isUnknown } from './restore.ts';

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

/** Consistent with the catalogue within one event loop iteration. */
export interface ProtectionTable {
  /** The cluster's default. Undefined if it has never been set, which means off. */
  readonly isOn: boolean | undefined;
  readonly lastResortMs: number;
  /** Whether this new cluster replaces a lost one, and no command has recorded that yet. */
  readonly awaitsRestore: boolean;
  /** Whether the cluster waits for instances after a restore. */
  readonly isRestoring: boolean;
  isProtected(namespace: string, name: string): boolean;
  /** Whether the instance must stay registered for one more TTL when it misses its own. */
  retains(record: InstanceRecord): boolean;
  /** Whether the instance is a last resort of its own service or of another. */
  isInUse(record: InstanceRecord): boolean;
  /** Whether the service's instances are not known yet after a restore. */
  isUnknown(namespace: string, name: string): boolean;
  /** The number of the service's healthy instances that are a last resort. */
  lastResortsIn(namespace: string, name: string): number;
  /** Sorted by namespace and name, as are the next two. */
  lastResorts(): readonly LastResortStatus[];
  /** The services whose restored split is suspended. */
  suspended(): readonly ServiceName[];
  /** The services whose traffic goes only to these instances, protected or not. */
  emptiedWithout(records: Iterable<InstanceRecord>): readonly EmptiedService[];
}

/** `replacesLostCluster` is this node's setting. */
export const protectionTable = (
  state: RegistryState,
  replacesLostCluster: boolean,
): ProtectionTable => ({
  get isOn() {
    return state.protection.settings.isOn;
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
  isProtected: (namespace, name) => isProtected(state, namespace, name),
  retains: (record) =>
    !hasMissedTtl(record) &&
    (record.health?.failure !== undefined || ownStatus(record) === 'healthy') &&
    isProtectedMember(state, record),
  isInUse: (record) =>
    record.health?.failure !== undefined &&
    (isLastResort(record) ||
      [...copiesOf(state.catalog, record.namespace, record.instanceId)].some((copy) =>
        isLastResort(copy.record),
      )),
  isUnknown(namespace, name) {
    if (!this.awaitsRestore) return isUnknown(state, namespace, name);
    return findService(state.catalog, namespace, name) === undefined;
  },
  lastResortsIn: (namespace, name) => findService(state.catalog, namespace, name)?.lastResorts ?? 0,
  lastResorts: () => lastResorts(state),
  suspended: () =>
    [...definedServices(state.definitions)]
      .filter(({ stored }) => stored.restore === 'suspended')
      .toSorted(byKey)
      .map(({ stored: { definition } }) => ({
        namespace: definition.namespace,
        name: definition.name,
      })),
  emptiedWithout: (records) => emptiedWithout(state, records, () => true),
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
