// The local instances that matter to the Consul mirror: those in the default namespace, from the
// mirror's watch.
import { NODE_SERVICE, nodeRecordId } from '../../../shared/model/consul/stored-node.ts';
import { WatchReducer } from '../../../shared/model/protocol/watch-reducer.ts';
import { type ConsulIdentity, identityOf } from '../../../shared/model/consul/details.ts';
import type { EntryInstance } from '../format/entry-types.ts';
import { replacementKey, replacementKeyOf } from '../format/merge.ts';
import { CONSUL_SOURCE, MIRROR_SOURCE } from '../../../shared/model/consul/names.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import { MIRROR_KEY, MIRROR_SERVICE } from '../../../shared/model/mirror/mirror-status.ts';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { WatchResponse__Output } from '../../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { CONSUL_MIRROR } from './copy.ts';

export interface LocalInstance {
  /** Without its checks. */
  readonly instance: EntryInstance;
  readonly identity: ConsulIdentity | undefined;
  /** Its `replacementKey`. */
  readonly key: string;
  readonly isLastResort: boolean;
  readonly hasChecks: boolean;
  /** The mirror's copy of an instance in Consul, or a service definition's copy of that. */
  readonly isCopy: boolean;
  /** Unix time. */
  readonly registeredAtMs: number;
}

export class LocalInstances {
  /** By instance_id. */
  readonly instances = new Map<string, LocalInstance>();
  /** The stored nodes, by instance_id. */
  readonly nodes = new Map<string, LocalInstance>();
  /** False until a snapshot has arrived in full. */
  isComplete = false;
  readonly #watch = new WatchReducer();
  readonly #registrations = new Map<string, readonly LocalInstance[]>();

  /** The registrations through the Consul-compatible API that have this `replacementKey`. */
  registrations(key: string): readonly LocalInstance[] {
    return this.#registrations.get(key) ?? [];
  }

  /** The stored node that the instance is on. */
  nodeOf({ instance: { origin } }: LocalInstance): LocalInstance | undefined {
    return origin && this.nodes.get(nodeRecordId(origin.agent));
  }

  /** Returns the registrations through the Consul-compatible API that changed or ended. */
  apply(message: WatchResponse__Output): readonly LocalInstance[] {
    const affected: LocalInstance[] = [];
    const index = (local: LocalInstance | undefined, exists: boolean): void => {
      if (local?.identity?.source !== CONSUL_SOURCE) return;
      const all = this.registrations(local.key).filter((other) => other !== local);
      if (exists) all.push(local);
      if (all.length === 0) this.#registrations.delete(local.key);
      else this.#registrations.set(local.key, all);
      affected.push(local);
    };
    this.#watch.apply(message, {
      onSnapshotStart: () => {
        for (const local of this.instances.values()) index(local, false);
        this.instances.clear();
        this.nodes.clear();
      },
      onChange: (instance, { kind }) => {
        if (instance.namespace !== DEFAULT_NAMESPACE) return;
        const { instance_id: id, service_name: service } = instance;
        index(this.instances.get(id), false);
        this.instances.delete(id);
        this.nodes.delete(id);
        if (kind === 'REMOVE' || service === MIRROR_SERVICE) return;
        (service === NODE_SERVICE ? this.nodes : this.instances).set(id, localOf(instance));
        index(this.instances.get(id), true);
      },
    });
    this.isComplete = this.#watch.isComplete;
    return affected;
  }
}

function localOf(message: Instance__Output): LocalInstance {
  const { host, port, tags, version, region, zone, weight, maintenance, origin, metadata } =
    message;
  const instance: EntryInstance = {
    serviceName: message.service_name,
    instanceId: message.instance_id,
    host,
    port,
    ports: new Map(Object.entries(message.ports)),
    metadata: new Map(Object.entries(metadata)),
    tags,
    version,
    region,
    zone,
    weight,
    maintenance,
    registeredWeight: message.registered_weight,
    ...(origin && { origin }),
    // Only the effective status is exported.
    status: message.status === 'HEALTHY' ? 'healthy' : 'unhealthy',
    lifecycle: 'serving',
    generation: Number(message.generation),
    revision: Number(message.revision),
    checks: [],
  };
  const identity = identityOf(instance);
  return {
    instance,
    identity,
    key: replacementKeyOf(instance, CONSUL_SOURCE) ?? replacementKey(instance.instanceId, instance),
    isLastResort: message.condition === 'last_resort',
    hasChecks: message.checks.length > 0,
    isCopy: origin?.source === MIRROR_SOURCE || metadata[MIRROR_KEY] === CONSUL_MIRROR,
    registeredAtMs: Number(message.registered_at_ms),
  };
}
