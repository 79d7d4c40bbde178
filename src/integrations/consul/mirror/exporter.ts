// `--both-ways`: keeps the local instances in Consul's catalog, on nodes that the mirror owns.
import { isDeepStrictEqual } from 'node:util';
import { ClientError, type RegistryClient, runBounded } from '../../../client/index.ts';
import type { ConsulStatus } from '../format/entry-types.ts';
import { RemovalGuard } from '../../mirror/removal-guard.ts';
import { forEachConcurrently } from '../../mirror/tasks.ts';
import type { Catalog } from './catalog.ts';
import { isExportNode, isFromRollcall, keyOf, SEVERITY, statusOf } from './copy.ts';
import { contentOf, type EntryName, type ExportEntry, exportEntry } from './export-entry.ts';
import { CONCURRENT_REQUESTS, type ConsulClient } from './http-client.ts';
import type { LocalInstance, LocalInstances } from './local-instances.ts';
import type { CatalogInstance } from './responses.ts';
import type { SkippedItems } from '../../mirror/skipped-items.ts';

export interface ExporterOptions {
  readonly client: RegistryClient;
  readonly consul: ConsulClient;
  readonly local: LocalInstances;
  readonly skipped: SkippedItems;
  readonly guardsRemovals: boolean;
  /** Default: HANDOVER_MS. */
  readonly handoverMs?: number | undefined;
}

export interface ExportWrite extends EntryName {
  readonly action: 'add' | 'update' | 'remove';
  /** Identifies the write, so that it is not repeated at once. */
  readonly content: string;
  readonly body: object;
}

/**
 * How long an instance that has just moved here is exported next to its earlier registration with a
 * Consul agent. Otherwise it would be absent from Consul for a moment when that registration ends.
 */
const HANDOVER_MS = 30_000;
/** The delay before a write is repeated that failed, or that the catalog does not show. */
const REWRITE_MS = 10_000;
const LOCAL_READ_TIMEOUT_MS = 1000;
/** Bounds how long exports delay imports. */
const WRITES_PER_ROUND = 256;
const NEEDS_WRITE = ' (it needs write on service_prefix "" and node_prefix "rollcall-")';

interface Exported extends EntryName {
  readonly content: string;
  /** Its `replacementKey`, which stays the same when its node is renamed. */
  readonly key: string;
}

/** What the exporter needs from the catalog's instances of one service. */
interface ServiceView {
  /** The best status among the instances of other nodes, by `replacementKey`. */
  readonly originals: ReadonlyMap<string, number>;
  readonly exported: readonly Exported[];
}

const addressOf = ({ node, id }: EntryName): string => `${node.toLowerCase()}\n${id}`;

interface Attempt {
  readonly content: string;
  readonly atMs: number;
  readonly problem?: string;
  readonly isDenied?: boolean;
}

export class Exporter {
  /** One of the writes that Consul denies, or ''. Undefined until the first round has ended. */
  denial: string | undefined;
  readonly #options: ExporterOptions;
  readonly #guard = new RemovalGuard('Rollcall');
  readonly #entries = new WeakMap<LocalInstance, ExportEntry>();
  readonly #views = new WeakMap<readonly CatalogInstance[], ServiceView>();
  /** The keys that were seen without a registration in Consul. One that appears is a rollback. */
  #handedOver = new Set<string>();
  /** The last write to each entry that still differs. */
  #attempts = new Map<string, Attempt>();

  constructor(options: ExporterOptions) {
    this.#options = options;
  }

  /** Makes one round of writes, and marks their services in the catalog. */
  async write(catalog: Catalog, signal: AbortSignal): Promise<void> {
    const { consul, client, skipped } = this.#options;
    const writes = await this.plan(catalog);
    const nowMs = client.runtime.now();
    const pending = new Set(writes.map(addressOf));
    this.#attempts = new Map([...this.#attempts].filter(([address]) => pending.has(address)));
    const due = writes.filter((write) => {
      const last = this.#attempts.get(addressOf(write));
      return last?.content !== write.content || nowMs - last.atMs >= REWRITE_MS;
    });
    const send = async (write: ExportWrite): Promise<void> => {
      const { action, content, body, id, node, service } = write;
      const attempt = { content, atMs: nowMs };
      try {
        await consul.put(
          `catalog/${action === 'remove' ? 'deregister' : 'register'}`,
          body,
          signal,
        );
        this.#attempts.set(addressOf(write), attempt);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        const isDenied = error.status === 'PERMISSION_DENIED';
        const problem = `export of ${id} on ${node}: ${error.message}${isDenied ? NEEDS_WRITE : ''}`;
        this.#attempts.set(addressOf(write), { ...attempt, problem, isDenied });
      }
      catalog.markChanged(service);
    };
    // Additions come first, so that a replacement never empties a service.
    const round = due.slice(0, WRITES_PER_ROUND);
    for (const removes of [false, true]) {
      const part = round.filter(({ action }) => (action === 'remove') === removes);
      await forEachConcurrently(part, CONCURRENT_REQUESTS, send);
    }
    if (signal.aborted) return;
    const attempts = [...this.#attempts.values()];
    this.denial = attempts.find(({ isDenied }) => isDenied)?.problem ?? '';
    const problems = attempts.flatMap(({ problem }) => problem ?? []);
    skipped.replace('export writes', problems);
  }

  /** Attempts every write again, because Consul's state is no longer known. */
  forgetAttempts(): void {
    this.#attempts.clear();
  }

  /** The writes that would make the catalog match, removals last. */
  async plan(catalog: Catalog): Promise<readonly ExportWrite[]> {
    const { local, skipped, guardsRemovals } = this.#options;
    if (!local.isComplete) return [];
    const instances = [...local.instances.values()].filter(
      ({ isCopy, instance }) => !isCopy && instance.serviceName !== 'consul',
    );
    const unmapped = instances.filter((one) => !this.#entries.has(one));
    // After a failure, an instance is exported without its warning until the next round.
    await runBounded(unmapped, CONCURRENT_REQUESTS, async (one) => {
      this.#entries.set(one, exportEntry(one, await this.#statusOf(one), local.nodeOf(one)));
    });
    const { wanted, known, problems } = this.#choose(instances, catalog);
    const exported = [...catalog.services.values()].flatMap((one) => this.#viewOf(one).exported);
    const actual = new Map(exported.map((entry) => [addressOf(entry), entry.content]));
    const writes = [...wanted].flatMap(([address, entry]): ExportWrite[] => {
      const content = actual.get(address);
      const { nodeMeta, node } = entry;
      const hasMeta =
        !nodeMeta || isDeepStrictEqual(nodeMeta, catalog.nodes.get(node.toLowerCase())?.meta);
      if (content === entry.content && hasMeta) return [];
      return [
        {
          ...entry,
          content: entry.content + JSON.stringify(nodeMeta ?? {}),
          action: content === undefined ? 'add' : 'update',
        },
      ];
    });
    const isGone = (entry: Exported): boolean =>
      !known.has(addressOf(entry)) && !known.has(entry.key);
    if (guardsRemovals) this.#guard.update(exported.filter(isGone).length, exported.length);
    const held = this.#guard.isEngaged ? [`export: ${this.#guard.problem}`] : [];
    skipped.replace('export removals', held, { isActionable: true });
    skipped.replace('export plan', problems);
    const isKept = (entry: Exported): boolean =>
      wanted.has(addressOf(entry)) || (this.#guard.isEngaged && isGone(entry));
    const inUse = new Set([...wanted.values(), ...exported.filter(isKept)].map(({ node }) => node));
    for (const entry of exported.filter((one) => !isKept(one))) {
      // Without a ServiceID, the node is removed too.
      const body = { Node: entry.node, ...(inUse.has(entry.node) && { ServiceID: entry.id }) };
      writes.push({ ...entry, action: 'remove', content: '', body });
    }
    return writes;
  }

  /** Leaves out an instance that is also registered in Consul, unless it is less healthy there. */
  #choose(instances: readonly LocalInstance[], catalog: Catalog) {
    const { client, local, handoverMs = HANDOVER_MS } = this.#options;
    const wanted = new Map<string, ExportEntry>();
    const known = new Set<string>();
    const problems: string[] = [];
    const handedOver = new Set<string>();
    const unixNow = client.runtime.unixNow();
    for (const one of instances) {
      const entry =
        this.#entries.get(one) ?? exportEntry(one, overallStatus(one), local.nodeOf(one));
      const listed = catalog.services.get(entry.service.toLowerCase());
      const original = listed && this.#viewOf(listed).originals.get(one.key);
      if (original === undefined || this.#handedOver.has(one.key)) handedOver.add(one.key);
      const isArriving = !handedOver.has(one.key) && unixNow - one.registeredAtMs < handoverMs;
      const node = catalog.nodes.get(entry.node.toLowerCase());
      const name = `${entry.id} on ${entry.node}`;
      known.add(addressOf(entry)).add(one.key);
      if (original !== undefined && original <= SEVERITY[entry.status] && !isArriving) continue;
      if (node !== undefined && !isExportNode(node)) {
        problems.push(`export of ${name}: the node exists in Consul and is not the mirror's`);
      } else if (wanted.has(addressOf(entry))) {
        problems.push(`export of ${name}: two instances have this ID: rename one of them`);
      } else wanted.set(addressOf(entry), entry);
    }
    this.#handedOver = handedOver;
    return { wanted, known, problems };
  }

  /** A watch does not show warnings. */
  async #statusOf(one: LocalInstance): Promise<ConsulStatus> {
    const status = overallStatus(one);
    const hasChecks = one.hasChecks || this.#options.local.nodeOf(one)?.hasChecks;
    if (status === 'critical' || !hasChecks || one.identity === undefined) return status;
    const { instanceId, revision } = one.instance;
    const read = { consistency: 'STALE', min_revision: revision } as const;
    const context = { timeoutMs: LOCAL_READ_TIMEOUT_MS };
    const { checks } = await this.#options.client.getInstance(
      { instance_id: instanceId, read },
      context,
    );
    return checks.some(({ warning }) => warning) ? 'warning' : 'passing';
  }

  #viewOf(instances: readonly CatalogInstance[]): ServiceView {
    return this.#views.getOrInsertComputed(instances, () => viewOf(instances));
  }
}

const overallStatus = ({ instance }: LocalInstance): ConsulStatus =>
  instance.status === 'healthy' ? 'passing' : 'critical';

function viewOf(instances: readonly CatalogInstance[]): ServiceView {
  const originals = new Map<string, number>();
  for (const instance of instances.filter(({ node }) => !isFromRollcall(node))) {
    const [key, severity] = [keyOf(instance), SEVERITY[statusOf(instance)]];
    originals.set(key, Math.min(severity, originals.get(key) ?? severity));
  }
  const exported = instances
    .filter(({ node }) => isExportNode(node))
    .map((one) => {
      const { id, name } = one.service;
      return { node: one.node.name, id, service: name, content: contentOf(one), key: keyOf(one) };
    });
  return { originals, exported };
}
