// Indexes the instances of a namespace by Consul node and by failing check state. The first query
// that needs an index builds it, and it then follows the changes until the namespace is empty.
import { nodeOf } from '../format/entries.ts';
import { monitoredCheck } from '../format/entry-checks.ts';
import { identityOf } from '../../../shared/model/consul/details.ts';
import { defined } from '../../../shared/lib/assert.ts';
import { SetMap } from '../../../shared/lib/set-map.ts';
import { hashText } from '../../../shared/text/text-hash.ts';
import type { SlicedTask, Steps } from '../../../shared/scheduling/time-slicing.ts';
import { NODE_SERVICE, nodeRecordId } from '../../../shared/model/consul/stored-node.ts';
import type { RegistryNode } from '../../../core/ports/registry-node.ts';
import type { Subscription } from '../../../core/ports/watch-hub.ts';
import {
  canSee,
  decodeInstance,
  type InstanceRecord,
  type ListPosition,
  type PinnedRevision,
  selectAll,
  type Selector,
  type View,
} from '../../../core/registry/index.ts';
import { joinedEntry } from './joined-entry.ts';

const PAGE = { count: 32, bytes: 64 * 1024 };
/** More candidates than this cannot be sorted in one step. */
const MAX_CANDIDATES = 5000;

/** The terms do not depend on the format. */
const ANY_FORMAT = { datacenter: '' };

/** A small integer needs no memory of its own. Queries discard the matches of a collision. */
const hashOf = (term: string): number => hashText(term.toLowerCase()) >> 1;

const inRegistryOrder = (a: InstanceRecord, b: InstanceRecord): number =>
  (a.serviceName === b.serviceName ? a.instanceId < b.instanceId : a.serviceName < b.serviceName)
    ? -1
    : 1;

type IndexedNode = Pick<RegistryNode, 'registry' | 'watches' | 'slicer'>;

const indexes = new WeakMap<IndexedNode, Map<string, EntryIndex>>();

/** The index that all listeners of the node share. Without `services`, it covers all. */
export function indexOf(
  node: IndexedNode,
  namespace: string,
  services: readonly string[] = [],
): EntryIndex {
  const own = indexes.get(node) ?? new Map<string, EntryIndex>();
  const key = [namespace, ...services].join();
  const selector = { ...selectAll(namespace), services };
  const index = own.get(key) ?? new EntryIndex(node, selector, () => own.delete(key));
  indexes.set(node, own.set(key, index));
  return index;
}

/** A superset of the namespace's current records that have the term, hidden ones included. */
export function* candidatesOf(
  node: IndexedNode,
  namespace: string,
  term: string,
  services: readonly string[] = [],
): Steps<readonly InstanceRecord[]> {
  const all = { ...selectAll(namespace), services };
  const pinned = defined(node.watches.pin(node.registry.revision, all), 'the revision is current');
  const found = yield* indexOf(node, namespace, services).find(term, pinned);
  const unlimited = { count: Infinity, bytes: Infinity };
  return found ?? (yield* node.registry.at(pinned).list(all, undefined, unlimited)).records;
}

/** The stored node with this name, in any letter case, or ID. Of several, the one written last. */
export function* findStoredNode(
  node: IndexedNode,
  namespace: string,
  name: string,
  field: 'Node' | 'ID' = 'Node',
): Steps<InstanceRecord | undefined> {
  if (node.registry.countOf(namespace, NODE_SERVICE) === 0) return undefined;
  const term = name.toLowerCase();
  let found: InstanceRecord | undefined;
  for (const record of yield* candidatesOf(node, namespace, term, [NODE_SERVICE])) {
    const instance = decodeInstance(record.encoded);
    const isMatch =
      record.instanceId === nodeRecordId(instance.origin?.agent ?? '') &&
      nodeOf(instance, '', identityOf(instance))[field].toLowerCase() === term;
    if (isMatch && record.generation > (found?.generation ?? 0)) found = record;
    yield PAGE.count;
  }
  return found;
}

export class EntryIndex {
  readonly #node: IndexedNode;
  readonly #selector: Selector;
  readonly #onClose: () => void;
  readonly #subscription: Subscription;
  readonly #idsByHash = new SetMap<number, string>();
  readonly #hashesById = new Map<string, readonly number[]>();
  /** Oldest first. */
  readonly #changedIds = new Set<string>();
  /** Progress of the load; undefined once it is complete. */
  #load: { readonly after: ListPosition | undefined } | undefined = { after: undefined };
  #isClosed = false;

  constructor(node: IndexedNode, selector: Selector, onClose: () => void) {
    this.#node = node;
    this.#selector = selector;
    this.#onClose = onClose;
    this.#subscription = node.watches.subscribe(selector, {
      changed: ({ instanceId }) => {
        this.#changedIds.add(instanceId);
        node.slicer.schedule(this.#follow);
      },
      reset: () => this.#close(),
    });
  }

  /**
   * Returns a superset of the visible records that had the term at the pinned revision: a node's
   * ID, its name in lower case, or a state other than `passing`. Undefined if a scan is needed.
   */
  *find(term: string, pinned: PinnedRevision, view?: View): Steps<InstanceRecord[] | undefined> {
    const { namespace } = this.#selector;
    while (this.#loadPage()) yield PAGE.count;
    // The overlay covers the changes that arrive from here on.
    for (let left = this.#changedIds.size; left > 0; left -= PAGE.count) {
      this.#applyChanges();
      yield PAGE.count;
    }
    if (this.#hashesById.size === 0) this.#close();
    const changed = (yield* pinned.undoOverlay())?.namespaces.get(namespace)?.instances;
    if (this.#isClosed) return undefined;
    const ids = new Set<string>();
    for (const candidates of [this.#idsByHash.get(hashOf(term)), changed?.keys() ?? []]) {
      for (const id of candidates) if (ids.add(id).size > MAX_CANDIDATES) return undefined;
    }
    const recordOf = (id: string): InstanceRecord | undefined =>
      changed?.has(id) === true ? changed.get(id)?.before : this.#node.registry.get(namespace, id);
    return [...ids]
      .flatMap((id) => recordOf(id) ?? [])
      .filter(({ serviceName }) => canSee(view, namespace, serviceName))
      .toSorted(inRegistryOrder);
  }

  readonly #follow: SlicedTask = (shouldYield) => {
    do this.#applyChanges();
    while (this.#changedIds.size > 0 && !shouldYield());
    if (this.#hashesById.size === 0) this.#close();
    return this.#changedIds.size > 0;
  };

  /** Returns whether pages remain. */
  #loadPage(): boolean {
    if (this.#load === undefined) return false;
    const { records, more } = this.#node.registry.list(this.#selector, this.#load.after, PAGE);
    for (const record of records) this.#update(record.instanceId, record);
    this.#load = more ? { after: records.at(-1) } : undefined;
    return more;
  }

  #applyChanges(): void {
    let count = 0;
    for (const id of this.#changedIds) {
      if (count++ === PAGE.count) return;
      this.#changedIds.delete(id);
      this.#update(id, this.#node.registry.get(this.#selector.namespace, id));
    }
  }

  #update(id: string, record: InstanceRecord | undefined): void {
    for (const hash of this.#hashesById.get(id) ?? []) this.#idsByHash.delete(hash, id);
    if (record === undefined) return void this.#hashesById.delete(id);
    const { Node: node, Checks: checks } = joinedEntry(this.#node.registry, record, ANY_FORMAT);
    const states = checks
      .map((one) => monitoredCheck(one).Status)
      .filter((one) => one !== 'passing');
    const hashes = [node.Node, node.ID, ...new Set(states)].map(hashOf);
    this.#hashesById.set(id, hashes);
    for (const hash of hashes) this.#idsByHash.add(hash, id);
  }

  #close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#load = undefined;
    this.#changedIds.clear();
    this.#subscription.close();
    this.#onClose();
  }
}
