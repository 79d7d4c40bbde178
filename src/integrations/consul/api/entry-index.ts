// Indexes the instances of a namespace by Consul node and by failing check state. The first query
// that needs an index builds it, and it then follows the changes until the namespace is empty.
import { nodeOf, nodeRank } from '../format/entries.ts';
import { monitoredCheck } from '../format/entry-checks.ts';
import type { ConsulNode } from '../format/entry-types.ts';
import { identityOf } from '../../../shared/model/consul/details.ts';
import { defined } from '../../../shared/lib/assert.ts';
import { SetMap } from '../../../shared/lib/set-map.ts';
import { hashText } from '../../../shared/text/text-hash.ts';
import { sortInSteps } from '../../../shared/scheduling/sort-in-steps.ts';
import type { SlicedTask, Steps } from '../../../shared/scheduling/time-slicing.ts';
import { NODE_SERVICE, nodeRecordId } from '../../../shared/model/consul/stored-node.ts';
import type { RegistryNode } from '../../../core/ports/registry-node.ts';
import type { Subscription } from '../../../core/ports/watch-hub.ts';
import {
  canSee,
  type Change,
  decodeEndpoint,
  decodeInstance,
  decodeOrigin,
  type InstanceRecord,
  isLastResort,
  type ListPosition,
  type PinnedRevision,
  selectAll,
  type Selector,
  type View,
} from '../../../core/registry/index.ts';
import { joinedEntry } from './joined-entry.ts';

const PAGE = { count: 32, bytes: 64 * 1024 };
const IDS_PER_STEP = 1024;
const STEP_COST = 128;

/** The terms do not depend on the format. */
const ANY_FORMAT = { datacenter: '' };

/** A small integer needs no memory of its own. Queries discard the matches of a collision. */
const hashOf = (term: string): number => hashText(term.toLowerCase()) >> 1;

/** The term of the nodes that have a `node-meta` pair. */
export const metaTerm = (pair: string): string => ` ${pair.includes(':') ? pair : `${pair}:`}`;

type Position = Pick<InstanceRecord, 'serviceName' | 'instanceId'>;

const inRegistryOrder = (a: Position, b: Position): number =>
  (a.serviceName === b.serviceName ? a.instanceId < b.instanceId : a.serviceName < b.serviceName)
    ? -1
    : 1;

/** The instances that describe a node in the same way, apart from its indexes. */
interface NodeGroup {
  readonly key: string;
  readonly hashes: readonly number[];
  /** The service of each instance, by id. */
  readonly members: Map<string, string>;
}

const groupKey = (node: ConsulNode): string =>
  JSON.stringify({ ...node, CreateIndex: nodeRank(node), ModifyIndex: 0 });

/** The node of such a record follows from its host alone, and it has a single check. */
const isNative = (record: InstanceRecord): boolean =>
  record.serviceName !== NODE_SERVICE && decodeOrigin(record.encoded) === undefined;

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
  readonly #groupsByKey = new Map<string, NodeGroup>();
  readonly #groupsByHash = new SetMap<number, NodeGroup>();
  readonly #groupsById = new Map<string, NodeGroup>();
  readonly #idsByState = new SetMap<string, string>();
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
   * ID, its name in lower case, a `metaTerm`, or a state other than `passing`. The records are in
   * the registry's order. Undefined if a scan is needed.
   */
  *find(term: string, pinned: PinnedRevision, view?: View): Steps<InstanceRecord[] | undefined> {
    if (!(yield* this.#catchUp())) return undefined;
    const ids = [...this.#idsByState.get(term)];
    for (const { members } of this.#groupsByHash.get(hashOf(term)))
      for (const id of members.keys()) ids.push(id);
    return yield* this.#recordsAt(pinned, ids, view);
  }

  /** Like `find`, for the first record of each description of a node. */
  *onePerNode(pinned: PinnedRevision): Steps<InstanceRecord[] | undefined> {
    if (!(yield* this.#catchUp())) return undefined;
    const ids: string[] = [];
    let changed = yield* this.#changesSince(pinned);
    let visited = 0;
    for (const { members } of Array.from(this.#groupsByKey.values())) {
      let first: Position | undefined;
      for (const [instanceId, serviceName] of members) {
        const member = { serviceName, instanceId };
        const isFirst = first === undefined || inRegistryOrder(member, first) < 0;
        if (isFirst && !changed?.has(instanceId)) first = member;
        if (++visited % IDS_PER_STEP !== 0) continue;
        yield STEP_COST;
        changed = yield* this.#changesSince(pinned);
      }
      if (first !== undefined) ids.push(first.instanceId);
    }
    return yield* this.#recordsAt(pinned, ids);
  }

  /** Returns false if the index has closed. A query's overlay covers the changes that follow. */
  *#catchUp(): Steps<boolean> {
    while (this.#loadPage()) yield PAGE.count;
    for (let left = this.#changedIds.size; left > 0; left -= PAGE.count) {
      this.#applyChanges();
      yield PAGE.count;
    }
    if (this.#groupsById.size === 0) this.#close();
    return !this.#isClosed;
  }

  /** The result is valid until the next yield. */
  *#changesSince(
    pinned: PinnedRevision,
  ): Steps<ReadonlyMap<string, Pick<Change, 'before'>> | undefined> {
    return (yield* pinned.undoOverlay())?.namespaces.get(this.#selector.namespace)?.instances;
  }

  /** The pinned records with these ids, and all that have changed since. */
  *#recordsAt(
    pinned: PinnedRevision,
    ids: readonly string[],
    view?: View,
  ): Steps<InstanceRecord[]> {
    const { namespace } = this.#selector;
    const records = new Map<string, InstanceRecord>();
    const add = (record: InstanceRecord | undefined): void => {
      if (record !== undefined && canSee(view, namespace, record.serviceName))
        records.set(record.instanceId, record);
    };
    let changed = yield* this.#changesSince(pinned);
    for (const [at, id] of ids.entries()) {
      if (!changed?.has(id)) add(this.#node.registry.get(namespace, id));
      if ((at + 1) % IDS_PER_STEP !== 0) continue;
      yield STEP_COST;
      changed = yield* this.#changesSince(pinned);
    }
    for (const [at, { before }] of [...(changed?.values() ?? [])].entries()) {
      add(before);
      if ((at + 1) % IDS_PER_STEP === 0) yield STEP_COST;
    }
    return yield* sortInSteps([...records.values()], inRegistryOrder);
  }

  readonly #follow: SlicedTask = (shouldYield) => {
    do this.#applyChanges();
    while (this.#changedIds.size > 0 && !shouldYield());
    if (this.#groupsById.size === 0) this.#close();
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
    for (const state of this.#idsByState.keys()) this.#idsByState.delete(state, id);
    const before = this.#groupsById.get(id);
    const after = record && this.#add(record);
    if (after === undefined) this.#groupsById.delete(id);
    else this.#groupsById.set(id, after);
    if (before === undefined || before === after) return;
    before.members.delete(id);
    if (before.members.size > 0) return;
    this.#groupsByKey.delete(before.key);
    for (const hash of before.hashes) this.#groupsByHash.delete(hash, before);
  }

  #add(record: InstanceRecord): NodeGroup {
    const host = isNative(record) ? decodeEndpoint(record.encoded).host : undefined;
    const isPassing = record.status === 'healthy' && !record.maintenance && !isLastResort(record);
    let group = host !== undefined && isPassing ? this.#groupsByKey.get(host) : undefined;
    if (group === undefined) {
      const { Node: node, Checks: checks } = joinedEntry(this.#node.registry, record, ANY_FORMAT);
      for (const { Status: state } of checks.map(monitoredCheck))
        if (state !== 'passing') this.#idsByState.add(state, record.instanceId);
      group = this.#groupsByKey.getOrInsertComputed(host ?? groupKey(node), (key) =>
        this.#createGroup(key, node),
      );
    }
    group.members.set(record.instanceId, record.serviceName);
    return group;
  }

  #createGroup(key: string, node: ConsulNode): NodeGroup {
    const pairs = Object.entries(node.Meta).map((pair) => metaTerm(pair.join(':')));
    const hashes = [...new Set([node.Node, node.ID, ...pairs].map(hashOf))];
    const group = { key, hashes, members: new Map<string, string>() };
    for (const hash of hashes) this.#groupsByHash.add(hash, group);
    return group;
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
