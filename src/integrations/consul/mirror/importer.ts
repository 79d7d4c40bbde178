// Decides which of Consul's instances are copied, and delivers them to the mirror engine.
import { MIRROR_SOURCE, serviceLabel } from '../../../shared/model/consul/names.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import { MIRROR_SERVICE } from '../../../shared/model/mirror/mirror-status.ts';
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import type { SourceRecord, SourceSink } from '../../mirror/source.ts';
import type { Catalog } from './catalog.ts';
import { copyOf, isFromRollcall, keyOf, statusOf } from './copy.ts';
import type { LocalInstance, LocalInstances } from './local-instances.ts';
import type { CatalogInstance } from './responses.ts';
import type { SkippedItems } from '../../mirror/skipped-items.ts';

interface Copy {
  readonly key: string;
  readonly record: SourceRecord;
  readonly isPassing: boolean;
}

const MAX_PORT = 65_535;

export class Importer {
  readonly #catalog: Catalog;
  readonly #local: LocalInstances;
  readonly #sink: SourceSink;
  readonly #skipped: SkippedItems;
  /** By service label, then by id. */
  readonly #copies = new Map<string, ReadonlyMap<string, Copy>>();
  /** The label under which each id was last delivered. An id can move to another service. */
  readonly #labels = new Map<string, string>();
  /** The names in the catalog that map to each label. Only the first is copied. */
  readonly #names = new Map<string, Set<string>>();

  constructor(catalog: Catalog, local: LocalInstances, sink: SourceSink, skipped: SkippedItems) {
    this.#catalog = catalog;
    this.#local = local;
    this.#sink = sink;
    this.#skipped = skipped;
  }

  /** Of colliding names, one that is in use locally comes first, then one that is its own label. */
  deliverSnapshot(): void {
    const { services, unreadable } = this.#catalog;
    const identities = Array.from(this.#local.instances.values(), ({ identity }) => identity);
    const inUse = new Set(identities.map((identity) => identity?.name.toLowerCase()));
    const all = [...services.keys(), ...unreadable.keys()].toSorted();
    this.#sink.beginSnapshot();
    this.deliver([
      ...all.filter((name) => inUse.has(name)),
      ...all.filter((name) => name === serviceLabel(name)),
      ...all,
    ]);
    this.#sink.endSnapshot();
  }

  /** Delivers the services with these names in the catalog. */
  deliver(names: readonly string[]): void {
    const labels = new Set<string>();
    for (const name of names) {
      const label = serviceLabel(name);
      const spellings = this.#names.get(label) ?? new Set();
      const exists = this.#originals(name).length > 0 || this.#catalog.unreadable.has(name);
      if (exists) spellings.add(name);
      else spellings.delete(name);
      if (spellings.size > 0) this.#names.set(label, spellings);
      else this.#names.delete(label);
      labels.add(label);
    }
    for (const label of labels) this.#deliverLabel(label);
  }

  /** Withdraws or restores the copies that these registrations replace. */
  reconsider(registrations: readonly LocalInstance[]): void {
    const keys = new Set(registrations.map(({ key }) => key));
    for (const label of new Set(registrations.map(({ instance }) => instance.serviceName))) {
      for (const copy of this.#copies.get(label)?.values() ?? []) {
        if (keys.has(copy.key) && this.#labels.get(copy.record.id) === label) this.#put(copy);
      }
    }
  }

  /** Whether ACLs may be why instances of the service are missing. */
  mayHide(label: string): boolean {
    const { filtered } = this.#catalog;
    return filtered.has(label) || (filtered.has('catalog/services') && !this.#names.has(label));
  }

  /** The number of local copies whose originals may only be hidden. */
  countHidden(): number {
    if (this.#catalog.filtered.size === 0) return 0;
    return [...this.#local.instances.values()].filter(
      ({ identity, instance: { instanceId, serviceName } }) =>
        identity?.source === MIRROR_SOURCE &&
        !this.#labels.has(instanceId) &&
        this.mayHide(serviceName),
    ).length;
  }

  #originals(name: string): readonly CatalogInstance[] {
    return this.#catalog.services.get(name)?.filter(({ node }) => !isFromRollcall(node)) ?? [];
  }

  #deliverLabel(label: string): void {
    const [name = '', ...others] = this.#names.get(label) ?? [];
    const problems = others.map(
      (other) => `${other}: this name and ${name} both map to ${label}: rename one of them`,
    );
    const error = this.#catalog.unreadable.get(name);
    if (error !== undefined) problems.push(`${name}: ${error}`);
    const copies = new Map<string, Copy>();
    for (const instance of this.#originals(name)) {
      const obstacle = obstacleOf(instance, label);
      if (obstacle === undefined) {
        const record = copyOf(instance);
        copies.set(record.id, {
          key: keyOf(instance),
          record,
          isPassing: statusOf(instance) === 'passing',
        });
      } else problems.push(`${instance.service.id} on ${instance.node.name}: ${obstacle}`);
    }
    for (const [id, copy] of copies) {
      this.#labels.set(id, label);
      this.#put(copy);
    }
    for (const id of this.#copies.get(label)?.keys() ?? []) {
      if (copies.has(id) || this.#labels.get(id) !== label) continue;
      this.#labels.delete(id);
      this.#sink.remove(DEFAULT_NAMESPACE, id);
      this.#skipped.replace(`copy ${id}`, []);
    }
    if (copies.size > 0) this.#copies.set(label, copies);
    else this.#copies.delete(label);
    this.#skipped.replace(`service ${label}`, problems);
  }

  #put({ key, record, isPassing }: Copy): void {
    const registrations = this.#local.registrations(key);
    this.#sink.put({ ...record, isReplaced: registrations.length > 0 });
    // An application that returns to Consul without deregistering leaves a failing registration.
    const isHidden =
      isPassing &&
      registrations.every((one) => one.isLastResort || one.instance.status !== 'healthy');
    const problems = (isHidden ? registrations : []).map(({ instance: { instanceId } }) => {
      const problem = `a failing registration hides the passing copy ${record.id}`;
      return `${problem}: if it has moved back to Consul, run \`rollcall deregister ${instanceId}\``;
    });
    this.#skipped.replace(`copy ${record.id}`, problems, { isActionable: true });
  }
}

function obstacleOf({ kind, service }: CatalogInstance, label: string): string | undefined {
  if (kind !== '') return `a ${kind} is part of the service mesh, which is not supported`;
  if (label === MIRROR_SERVICE || label === NODE_SERVICE)
    return `the name ${label} is reserved: rename the service`;
  // Consul does not check the range.
  return service.port < 0 || service.port > MAX_PORT ? `invalid port ${service.port}` : undefined;
}
