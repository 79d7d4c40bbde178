// Runs on the main thread: finds the members and the nodes of the `consul.` zone. Stored nodes and
// agents have an index. The other nodes do not, so they are collected by a time-sliced scan.
import { identityOf } from '../../shared/model/consul/details.ts';
import { nodeOf, nodeRank } from '../consul/format/entries.ts';
import type { ConsulNode } from '../consul/format/entry-types.ts';
import { agentOfNode } from '../../shared/model/consul/names.ts';
import { canonicalIp } from '../../shared/model/routing/endpoint.ts';
import { DEFAULT_NAMESPACE } from '../../shared/model/values/label.ts';
import { NODE_SERVICE } from '../../shared/model/consul/stored-node.ts';
import type { Clock } from '../../core/ports/ports.ts';
import type { RegistryNode } from '../../core/ports/registry-node.ts';
import {
  canSee,
  decodeInstance,
  type InstanceRecord,
  type ListPosition,
  selectAll,
  type View,
} from '../../core/registry/index.ts';
import { findStoredNode } from '../consul/api/entry-index.ts';
import { MEMBER_SERVICE, memberEntry } from '../consul/api/members.ts';
import { type HostPort, type Lookup, type LookupResult, reverseKey } from './thread-messages.ts';
import { MAX_NAME_BYTES } from './wire.ts';

type NodeLookup = Extract<Lookup, { readonly kind: 'node' }>;

interface Context {
  readonly node: Pick<RegistryNode, 'registry' | 'watches' | 'slicer' | 'status'>;
  readonly clock: Clock;
  readonly onResult: (result: LookupResult) => void;
}

/** The nodes in one visible scope. */
interface Scan {
  readonly revision: number;
  /**
   * By node name in lower case. '' marks the parent domain of a name with dots. A `reverseKey` has
   * the name of the node.
   */
  readonly addresses: Map<string, string>;
  readonly waiting: NodeLookup[];
  /** Until then the result is used even if the registry has changed. Undefined while running. */
  reusableUntilMs: number | undefined;
}

const PAGE = { count: 64, bytes: 64 * 1024 };
/**
 * A result is reused for this multiple of the time that its scan was running, so that a flood of
 * unknown names takes at most a tenth of the main thread for each visible scope.
 */
const REUSE_FACTOR = 9;
const MAX_SCANS = 256;
/** Node names and addresses do not depend on the datacenter. */
const ANY_DATACENTER = '';

export class ConsulNodes {
  readonly #context: Context;
  /** By visible scope. A scan skips hidden instances, so its duration does not reveal them. */
  readonly #scans = new Map<string, Scan>();
  #isStopped = false;

  constructor(context: Context) {
    this.#context = context;
  }

  members(): readonly HostPort[] {
    return this.#context.node.status().members.map((member) => {
      const { Node: node, Service: service } = memberEntry(member, ANY_DATACENTER);
      return { id: node.Node, host: node.Address, port: service.Port };
    });
  }

  /** Calls `onResult`, at once or after a scan. */
  find(lookup: NodeLookup): void {
    const { node } = this.#context;
    // The index includes hidden nodes.
    if (lookup.view !== undefined || node.registry.countOf(DEFAULT_NAMESPACE, NODE_SERVICE) === 0)
      return this.#findDerived(lookup);
    const onFound = (record?: InstanceRecord): void => {
      if (this.#isStopped) return;
      if (record === undefined) this.#findDerived(lookup);
      else this.#report(lookup, nodeOfRecord(record).Address);
    };
    node.slicer
      .run(findStoredNode(node, DEFAULT_NAMESPACE, lookup.node))
      .then(onFound, () => onFound());
  }

  #findDerived(lookup: NodeLookup): void {
    const { node, clock } = this.#context;
    const indexed = this.#indexedAddress(lookup);
    if (indexed !== undefined) return this.#report(lookup, indexed);
    const key = JSON.stringify(lookup.view?.scopes ?? null);
    const scan = this.#scans.get(key);
    if (scan !== undefined) {
      if (scan.reusableUntilMs === undefined) return void scan.waiting.push(lookup);
      if (scan.revision === node.registry.revision || clock.now() < scan.reusableUntilMs) {
        return this.#report(lookup, scan.addresses.get(lookup.node));
      }
    }
    if (this.#scans.size >= MAX_SCANS) this.#scans.clear();
    this.#scans.set(key, this.#startScan(lookup));
  }

  stop(): void {
    this.#isStopped = true;
    this.#scans.clear();
  }

  #indexedAddress({ node: name, view }: NodeLookup): string | undefined {
    if (canSee(view, DEFAULT_NAMESPACE, MEMBER_SERVICE)) {
      const member = this.members().find(({ id }) => id === name);
      if (member !== undefined) return member.host;
    }
    // The index includes hidden instances.
    if (view !== undefined) return undefined;
    const [record] = this.#context.node.registry.agents.instances(
      DEFAULT_NAMESPACE,
      agentOfNode(name),
    );
    const found = record === undefined ? undefined : nodeOfRecord(record);
    return found?.Node.toLowerCase() === name && nodeRank(found) > 0 ? found.Address : undefined;
  }

  #startScan(first: NodeLookup): Scan {
    const { node, clock } = this.#context;
    const { revision } = node.registry;
    const waiting = [first];
    const scan: Scan = { revision, addresses: new Map(), waiting, reusableUntilMs: undefined };
    const pages = this.#readPages(scan.addresses, first.view);
    let spentMs = 0;
    node.slicer.schedule((shouldYield) => {
      if (this.#isStopped) return false;
      const startMs = clock.now();
      let isDone = false;
      do isDone = pages.next().done === true;
      while (!isDone && !shouldYield());
      spentMs += clock.now() - startMs;
      if (!isDone) return true;
      scan.reusableUntilMs = clock.now() + REUSE_FACTOR * spentMs;
      for (const lookup of waiting.splice(0)) this.#report(lookup, scan.addresses.get(lookup.node));
      return false;
    }, 'job');
    return scan;
  }

  *#readPages(addresses: Map<string, string>, view: View | undefined): Generator<void> {
    const selector = { ...selectAll(DEFAULT_NAMESPACE), view };
    const ranks = new Map<string, number>();
    let after: ListPosition | undefined;
    for (;;) {
      const { records, more } = this.#context.node.registry.list(selector, after, PAGE);
      for (const record of records) {
        // An agent's address-based name keeps resolving after the agent gets a stored node.
        addNode(addresses, ranks, record);
        const stored = this.#context.node.registry.agents.nodeOf(record);
        if (stored !== undefined && view !== undefined) addNode(addresses, ranks, stored);
      }
      if (!more) return;
      after = records.at(-1);
      yield;
    }
  }

  #report({ key }: NodeLookup, host: string | undefined): void {
    const hosts = host === undefined ? [] : [{ id: host, host, port: 0 }];
    this.#context.onResult({ kind: 'result', key, exists: host !== undefined, hosts });
  }
}

function nodeOfRecord({ encoded }: InstanceRecord): ConsulNode {
  const instance = decodeInstance(encoded);
  return nodeOf(instance, ANY_DATACENTER, identityOf(instance));
}

function addNode(
  addresses: Map<string, string>,
  ranks: Map<string, number>,
  { encoded }: InstanceRecord,
): void {
  const instance = decodeInstance(encoded);
  const identity = identityOf(instance);
  const node = nodeOf(instance, ANY_DATACENTER, identity);
  const name = node.Node.toLowerCase();
  if (name.length > MAX_NAME_BYTES) return;
  const offer = (key: string, value: string): void => {
    if (nodeRank(node) <= (ranks.get(key) ?? -1)) return;
    ranks.set(key, nodeRank(node));
    addresses.set(key, value);
  };
  if (!name.includes(' ')) offer(name, node.Address);
  // The host of a native instance never had a PTR record in Consul, and may have one elsewhere.
  const address = identity && canonicalIp(node.Address);
  if (address !== undefined) offer(reverseKey(address), name);
  for (let dot = name.indexOf('.'); dot >= 0; dot = name.indexOf('.', dot + 1)) {
    const parent = name.slice(dot + 1);
    addresses.getOrInsert(parent, '');
  }
}
