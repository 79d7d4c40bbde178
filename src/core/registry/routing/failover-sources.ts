// The instances that services can fail over to, collected once per command.
import { roundRobin } from '../state/round-robin.ts';
import { isCopyId } from '../../../shared/model/routing/copy-id.ts';
import {
  entriesOf,
  findService,
  type InstanceEntry,
  type ServiceEntry,
} from '../catalog/catalog.ts';
import { itemsOf } from '../catalog/sorted-list.ts';
import { instanceHash } from '../codec/journal-codec.ts';
import { ownStatus } from '../instance/status.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { STATUSES } from '../model/selector.ts';
import { findDefined } from '../state/defined-services.ts';
import { type Definition, fallbackShares, sharesOf, withoutRules } from '../model/definition.ts';
import { type Eligibility, memberOf, type StatusView } from './members.ts';

/** The instances that are registered under a service's name and get traffic there. */
export interface Source {
  readonly size: number;
  /** The subset of a registered instance, or undefined if it is not one of them. */
  subsetOf(entry: InstanceEntry): number | undefined;
  /** The subsets that have such instances, largest share first. */
  readonly subsets: readonly (readonly InstanceEntry[])[];
  readonly shares: readonly number[];
}

export type InstancesOf = (service: string) => readonly InstanceEntry[];

const UNDEFINED = withoutRules({ namespace: '', name: '' });
const OWN_STATUS: StatusView = () => undefined;

export class FailoverSources {
  /** Applies to every member that is computed from these sources. */
  readonly view: StatusView;
  /** The number of instances that have been examined to collect sources. */
  examined = 0;
  readonly #state: RegistryState;
  readonly #proposed: Definition | undefined;
  readonly #only: InstancesOf | undefined;
  readonly #sources = new Map<string, Source>();

  /**
   * `proposed` replaces the stored definition of its service. `only` limits each source to some
   * of its instances.
   */
  constructor(state: RegistryState, view = OWN_STATUS, proposed?: Definition, only?: InstancesOf) {
    this.#only = only;
    this.#proposed = proposed;
    this.view = view;
    this.#state = state;
  }

  of(namespace: string, name: string): Source {
    const key = `${namespace}/${name}`;
    return this.#sources.getOrInsertComputed(key, () => this.#collect(namespace, name));
  }

  #collect(namespace: string, name: string): Source {
    const { catalog, definitions } = this.#state;
    const stored = findDefined(definitions, namespace, name)?.stored.definition ?? UNDEFINED;
    const definition = this.#proposed?.name === name ? this.#proposed : stored;
    const service = findService(catalog, namespace, name);
    const part = this.#only?.(name);
    this.examined += part?.length ?? service?.total ?? 0;
    const stated = sharesOf(definition);
    const isPlain = part === undefined && this.view === OWN_STATUS && stated.length === 1;
    if (isPlain && service?.copies === 0 && service.overridden === 0) return listedSource(service);
    const healthy = stated.map((): InstanceEntry[] => []);
    for (const entry of part ?? entriesOf(service, STATUSES)) {
      const { record } = entry;
      if (service?.copies && isCopyId(record.instanceId)) continue;
      if ((this.view(entry) ?? ownStatus(record)) !== 'healthy') continue;
      // Hot path: without a split, the instance's encoding need not be read.
      const subset = stated.length === 1 ? 0 : memberOf(this.#state, definition, entry).subset;
      healthy[subset]?.push(entry);
    }
    const shares = healthy.some(({ length }, at) => length > 0 && stated[at] !== 0)
      ? stated
      : fallbackShares(stated);
    const members = new Map<InstanceEntry, number>();
    const subsets: InstanceEntry[][] = [];
    for (const [at, share] of [...shares.entries()].toSorted(([, one], [, other]) => other - one)) {
      const entries = healthy[at] ?? [];
      if (share === 0 || entries.length === 0) continue;
      subsets.push(entries);
      for (const entry of entries) members.set(entry, at);
    }
    return { size: members.size, subsetOf: (entry) => members.get(entry), subsets, shares };
  }
}

/** For a service that lists exactly its own healthy instances as healthy. Reads no record. */
function listedSource({ name, byStatus }: ServiceEntry): Source {
  const list = byStatus.get('healthy');
  return {
    size: list?.size ?? 0,
    subsetOf: ({ record }) =>
      record.serviceName === name && ownStatus(record) === 'healthy' ? 0 : undefined,
    subsets: list?.size ? [itemsOf(list)] : [],
    shares: sharesOf(UNDEFINED),
  };
}

/** The subset that a failover member has in its source. */
export const subsetIn = (source: Source, { original }: Eligibility): number =>
  source.subsetOf(original) ?? 0;

/**
 * The order in which a service copies the source. Every subset comes early, and services start at
 * different instances, so that their first copies do not all load the same one.
 */
export function copyOrder({ subsets }: Source, service: string): Iterable<InstanceEntry> {
  const start = instanceHash(service);
  return roundRobin(subsets.map((members) => rotated(members, start)));
}

function* rotated(members: readonly InstanceEntry[], start: number): Generator<InstanceEntry> {
  for (let at = 0; at < members.length; at++) {
    const member = members[(start + at) % members.length];
    if (member !== undefined) yield member;
  }
}
