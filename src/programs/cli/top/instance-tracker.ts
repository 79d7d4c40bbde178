// The model behind `top`: instances and recent events, built from a watch stream.
import {
  type Category,
  categoryOf,
  conditionLabel,
} from '../../../shared/model/health/condition.ts';
import type { LastInstance } from '../../../shared/model/health/outage.ts';
import type { ServiceCounts } from '../../../shared/model/health/service-state.ts';
import { WatchReducer } from '../../../shared/model/protocol/watch-reducer.ts';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { WatchResponse__Output } from '../../../shared/schema/gen/rollcall/v1/WatchResponse.ts';

export interface ServiceRow {
  readonly namespace: string;
  readonly service_name: string;
  /** This count and the next three are by API status, in which maintenance is not a status. */
  readonly healthy: number;
  readonly starting: number;
  readonly draining: number;
  readonly unhealthy: number;
  /** The counts by displayed state. */
  readonly states: Readonly<Record<Category, number>>;
  readonly versions: readonly string[];
  readonly zones: readonly string[];
  readonly last_instance?: LastInstance;
}

export const totalCount = (one: ServiceRow): number =>
  one.healthy + one.starting + one.draining + one.unhealthy;

export const countsOf = (one: ServiceRow): ServiceCounts => ({
  total: totalCount(one),
  healthy: one.states.healthy,
  failing: one.states.failing,
  // A last resort is the only failing instance with the status healthy.
  lastResorts: one.healthy - one.states.healthy,
  last: one.last_instance,
});

type Service = Pick<ServiceRow, 'namespace' | 'service_name' | 'last_instance'>;

/** A change after the initial state. */
export interface Event {
  readonly atMs: number;
  /** `service/instance_id`. */
  readonly name: string;
  /** The status change and its reason, such as `healthy > gone (ttl_expired)`. */
  readonly description: string;
}

const MAX_EVENTS = 50;
const keyOf = ({ namespace, instance_id }: Instance__Output): string =>
  `${namespace}/${instance_id}`;

export function countStates(instances: readonly Instance__Output[]): Record<Category, number> {
  const counts = {
    healthy: 0,
    standby: 0,
    zero_share: 0,
    starting: 0,
    draining: 0,
    maintenance: 0,
    failing: 0,
  };
  for (const instance of instances) counts[categoryOf(instance)]++;
  return counts;
}

export class InstanceTracker {
  readonly instances = new Map<string, Instance__Output>();
  /** Newest first. */
  events: readonly Event[] = [];
  revision = '0';
  /** When the empty services were last requested, by the monotonic clock. */
  polledAtMs = Number.NEGATIVE_INFINITY;
  /** The services that a node reported as empty, and those that have changed since. */
  readonly #mayBeDown = new Map<string, Service>();
  readonly #watch = new WatchReducer();

  /** True once the initial state has been fully received. */
  get isComplete(): boolean {
    return this.#watch.isComplete;
  }

  apply(message: WatchResponse__Output, nowMs: number): void {
    this.revision = message.revision;
    this.#watch.apply(message, {
      onSnapshotStart: () => {
        for (const one of this.instances.values()) this.#remember(one);
        this.instances.clear();
      },
      onChange: (instance, { kind, reason }) => {
        const key = keyOf(instance);
        const before = this.instances.get(key);
        // When an instance moves to another service, its removal from the old one may arrive last.
        if (kind === 'REMOVE' && before?.service_name !== instance.service_name) return;
        if (before !== undefined) {
          const last = { instance_id: before.instance_id, removed_at_ms: String(nowMs), reason };
          this.#remember(before, last);
        }
        if (kind === 'REMOVE') this.instances.delete(key);
        else this.instances.set(key, instance);
        if (!this.isComplete) return;
        const from = before === undefined ? 'new' : conditionLabel(before);
        const to = kind === 'REMOVE' ? 'gone' : conditionLabel(instance);
        const why = reason === '' ? '' : ` (${reason})`;
        const name = `${instance.service_name}/${instance.instance_id}`;
        const description = from === to ? `${to}${why}` : `${from} > ${to}${why}`;
        this.events = [{ atMs: nowMs, name, description }, ...this.events].slice(0, MAX_EVENTS);
      },
    });
  }

  /** Replaces the empty services with those that a node reports. */
  setEmpty(services: readonly Service[]): void {
    this.#mayBeDown.clear();
    for (const one of services) this.#remember(one, one.last_instance);
  }

  /** Keeps the service listed, as down, while it has no instance. */
  #remember({ namespace, service_name }: Service, last_instance: LastInstance = null): void {
    this.#mayBeDown.set(`${namespace}/${service_name}`, { namespace, service_name, last_instance });
  }

  emptyServices(): readonly ServiceRow[] {
    if (!this.isComplete) return [];
    const empty = new Map(this.#mayBeDown);
    for (const one of this.instances.values()) empty.delete(`${one.namespace}/${one.service_name}`);
    return [...empty.values()].flatMap((service) => summarize([], service));
  }

  /** Summarizes the instances per service, sorted by name. */
  services(instances: Iterable<Instance__Output>): readonly ServiceRow[] {
    const found = Map.groupBy(instances, (one) => `${one.service_name}/${one.namespace}`);
    const names = [...found.keys()].toSorted();
    return names.flatMap((name) => summarize(found.get(name) ?? []));
  }
}

function summarize(
  instances: readonly Instance__Output[],
  service: Service | undefined = instances[0],
): readonly ServiceRow[] {
  if (service === undefined) return [];
  const { namespace, service_name, last_instance } = service;
  const count = (status: Instance__Output['status']): number =>
    instances.filter((one) => one.status === status).length;
  const distinct = (read: (instance: Instance__Output) => string): readonly string[] =>
    [...new Set(instances.map(read))].filter(Boolean).toSorted();
  return [
    {
      namespace,
      service_name,
      healthy: count('HEALTHY'),
      starting: count('STARTING'),
      draining: count('DRAINING'),
      unhealthy: count('UNHEALTHY'),
      states: countStates(instances),
      versions: distinct(({ version }) => version),
      zones: distinct(({ zone }) => zone),
      ...(last_instance !== undefined && { last_instance }),
    },
  ];
}
