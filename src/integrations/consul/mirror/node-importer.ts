// Stores Consul's nodes in Rollcall, and binds the node of each agent to its address. Unlike copies,
// the nodes outlive the mirror. They get no checks, because stopping a host's Consul agent must not
// take the applications that have moved out of rotation.
import { ClientError, type RegistryClient, isConflict } from '../../../client/index.ts';
import { instanceMessage } from '../format/instance-message.ts';
import {
  agentOfNode,
  isClientAgent,
  nodeName,
  SERF_CHECK_ID,
} from '../../../shared/model/consul/names.ts';
import { nodeRegistration } from '../format/stored-node.ts';
import { canonicalIp } from '../../../shared/model/routing/endpoint.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import { nodeRecordId } from '../../../shared/model/consul/stored-node.ts';
import type { Instance } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import { RemovalGuard } from '../../mirror/removal-guard.ts';
import type { SkippedItems } from '../../mirror/skipped-items.ts';
import { forEachConcurrently } from '../../mirror/tasks.ts';
import type { Catalog } from './catalog.ts';
import { isFromRollcall, nodeDefinition } from './copy.ts';
import type { LocalInstance, LocalInstances } from './local-instances.ts';
import type { CatalogNode } from './responses.ts';

interface Options {
  readonly client: RegistryClient;
  readonly local: LocalInstances;
  readonly skipped: SkippedItems;
  readonly guardsRemovals: boolean;
}

export interface NodeWrite {
  readonly action: 'add' | 'update' | 'remove';
  readonly node: string;
  readonly agent: string;
  /** Undefined for a removal. */
  readonly instance: Instance | undefined;
  /** That of the stored node, or 0. */
  readonly generation: number;
}

/** A host leaves Consul before its applications register here. Consul keeps a failed node as long. */
const BOUND_RETENTION_MS = 72 * 3_600_000;
const RETRY_MS = 10_000;
const WRITES_PER_ROUND = 256;
const CONCURRENT_WRITES = 32;

const agentOf = ({ instance }: LocalInstance): string => instance.origin?.agent ?? '';
const nameOf = (node: LocalInstance): string =>
  (node.identity?.details.node?.name ?? nodeName(agentOf(node))).toLowerCase();
const isMirrored = ({ identity }: LocalInstance): boolean => identity?.details.isMirrored === true;

export class NodeImporter {
  /** Every write of the first plan has been attempted. */
  hasStarted = false;
  readonly #options: Options;
  readonly #guard = new RemovalGuard('Consul');
  readonly #instances = new WeakMap<CatalogNode, Instance>();
  readonly #absentSinceMs = new WeakMap<LocalInstance, number>();
  /** The last attempt at each write that is still needed. */
  #attempts = new Map<string, { readonly atMs: number; problem?: string }>();

  constructor(options: Options) {
    this.#options = options;
  }

  /** Makes one round of writes. */
  async write(catalog: Catalog): Promise<void> {
    const { client, local, skipped } = this.#options;
    if (!local.isComplete) return;
    const nowMs = client.runtime.now();
    const planned = this.plan(catalog);
    const writes = new Map(planned.map((one) => [JSON.stringify(one), one]));
    this.#attempts = new Map([...this.#attempts].filter(([key]) => writes.has(key)));
    const lastMs = (key: string): number =>
      this.#attempts.get(key)?.atMs ?? Number.MIN_SAFE_INTEGER;
    const due = [...writes]
      .filter(([key]) => nowMs - lastMs(key) >= RETRY_MS)
      .toSorted(([a], [b]) => lastMs(a) - lastMs(b));
    await forEachConcurrently(
      due.slice(0, WRITES_PER_ROUND),
      CONCURRENT_WRITES,
      async ([key, write]) => {
        this.#attempts.set(key, { atMs: nowMs });
        await this.#send(write).catch((error: unknown) => {
          if (!(error instanceof ClientError)) throw error;
          const problem = `node ${write.node}: ${error.message}`;
          if (!isConflict(error)) this.#attempts.set(key, { atMs: nowMs, problem });
        });
      },
    );
    skipped.replace(
      'node writes',
      [...this.#attempts.values()].flatMap(({ problem }) => problem ?? []),
    );
    this.hasStarted ||= this.#attempts.size === writes.size;
  }

  #send({ agent, instance, generation }: NodeWrite): Promise<unknown> {
    const { client } = this.#options;
    return instance === undefined
      ? client.deregister({ instance_id: nodeRecordId(agent), generation, reason: 'left Consul' })
      : client.register({ instance, if_generation: generation, if_absent: generation === 0 });
  }

  /** Leaves alone the nodes that another client has written. */
  plan(catalog: Catalog): readonly NodeWrite[] {
    const { nodes } = this.#options.local;
    const taken = new Set([...nodes.values()].filter((one) => !isMirrored(one)).map(nameOf));
    const wanted = new Map(
      [...this.assign(catalog)].filter(([, { name }]) => !taken.has(name.toLowerCase())),
    );
    const writes = [...wanted].flatMap(([agent, node]): NodeWrite[] => {
      const stored = nodes.get(nodeRecordId(agent));
      const instance = this.#instanceOf(agent, node);
      const { host, origin, generation = 0 } = stored?.instance ?? {};
      const isSame = host === instance.host && origin?.details === instance.origin?.details;
      if (isSame || (stored && !isMirrored(stored))) return [];
      return [{ action: stored ? 'update' : 'add', node: node.name, agent, instance, generation }];
    });
    return [...writes, ...this.#removals(catalog, wanted)];
  }

  /** The nodes by agent. An address goes to its only live Consul agent, or stays with its node. */
  assign({ nodes, nodeChecks }: Catalog): ReadonlyMap<string, CatalogNode> {
    const serf = nodeChecks.filter(({ id }) => id === SERF_CHECK_ID);
    const statuses = new Map(serf.map(({ node, status }) => [node, status]));
    const originals = [...nodes.values()].filter((node) => !isFromRollcall(node));
    const assigned = new Map<string, CatalogNode>();
    for (const [address, group] of Map.groupBy(originals, (node) => canonicalIp(node.address))) {
      const live = group.filter(({ name }) => statuses.get(name) === 'passing');
      const stored = address && this.#options.local.nodes.get(nodeRecordId(address));
      const bound =
        live.length === 1
          ? live[0]
          : group.find(({ name }) => stored && name.toLowerCase() === nameOf(stored));
      for (const node of group) {
        const named = agentOfNode(node.name);
        if (address !== undefined && node === bound) assigned.set(address, node);
        else if (statuses.get(node.name) !== 'critical' && !assigned.has(named))
          assigned.set(named, node);
      }
    }
    return assigned;
  }

  #instanceOf(agent: string, node: CatalogNode): Instance {
    const known = this.#instances.get(node);
    if (known?.origin?.agent === agent) return known;
    const base = nodeRegistration({ namespace: DEFAULT_NAMESPACE, agent }, nodeDefinition(node));
    const message = instanceMessage({ ...base, details: { ...base.details, isMirrored: true } });
    // Not shortened, so that the cluster rejects a name that is too long.
    const instance = { ...message, instance_id: nodeRecordId(agent) };
    this.#instances.set(node, instance);
    return instance;
  }

  /** A node stays while an application that has moved is on it. */
  #removals(catalog: Catalog, wanted: ReadonlyMap<string, CatalogNode>): readonly NodeWrite[] {
    const { client, local, skipped, guardsRemovals } = this.#options;
    const nowMs = client.runtime.now();
    const inUse = new Set(wanted.keys());
    for (const one of local.instances.values()) if (!one.isCopy) inUse.add(agentOf(one));
    const own = [...local.nodes.values()].filter(isMirrored);
    const due = own.filter((node) => {
      const isUsed = inUse.has(agentOf(node));
      const sinceMs = isUsed ? nowMs : (this.#absentSinceMs.get(node) ?? nowMs);
      this.#absentSinceMs.set(node, sinceMs);
      if (isUsed) return false;
      // Consul has the name at another address.
      if (catalog.nodes.has(nameOf(node))) return true;
      if (guardsRemovals && catalog.filtered.has('catalog/nodes')) return false;
      return !isClientAgent(agentOf(node)) || nowMs - sinceMs >= BOUND_RETENTION_MS;
    });
    if (guardsRemovals) this.#guard.update(due.length, own.length);
    const { isEngaged, problem } = this.#guard;
    skipped.replace('node removals', isEngaged ? [`nodes: ${problem}`] : [], {
      isActionable: true,
    });
    return (isEngaged ? [] : due).map((node) => ({
      action: 'remove',
      node: nameOf(node),
      agent: agentOf(node),
      instance: undefined,
      generation: node.instance.generation,
    }));
  }
}
