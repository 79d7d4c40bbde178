// The facade of the state machine for the node and the APIs. Starts empty or from a stored state
// (a snapshot or stored state).
import { assert } from '../../shared/lib/assert.ts';
import type { Revision } from '../../shared/lib/ids.ts';
import { runSteps, type Steps } from '../../shared/scheduling/time-slicing.ts';
import { isCopyId } from '../../shared/model/routing/copy-id.ts';
import { grantTable } from './state/grants.ts';
import type { View } from './model/view.ts';
import { type AgentTable, agentTable } from './agents/agents.ts';
import { applyCommand, raiseLevel, type StateMachine } from './commands/apply.ts';
import { hasHealthy, findInstance, findService } from './catalog/catalog.ts';
import type { ApplyResult, CommandBody, RegisterItem, RegistryLimits } from './model/command.ts';
import { noopResult } from './commands/command-table.ts';
import type {
  WriteIdentity,
  GrantTable,
  JournalIndex,
  ListPosition,
  LoadedRegistry,
  Names,
  Page,
  PageLimit,
  StoredRegistry,
  ServicePosition,
  VirtualAddressTable,
} from './catalog/contract.ts';
import { type DefinitionTable, definitionTable } from './queries/definition-table.ts';
import { findRecord, isUnchanged } from './commands/dry-run.ts';
import { servicesAt, type ServicesByHost } from './queries/host-services.ts';
import { visitMachineNames } from './queries/indexed-search.ts';
import { journalIndex } from './queries/journal-search.ts';
import { markOpenBlockDirty } from './state/journal.ts';
import { type LimitUse, nearLimits } from './queries/limit-use.ts';
import { namesIn, visibleNames } from './queries/names.ts';
import { type PinnedRevision, pinFromChanges } from './catalog/pinned-revision.ts';
import { type ProtectionTable, protectionTable } from './queries/protection-table.ts';
import { listInstances, listServices, onlyUnhealthy, type ServicePage } from './queries/query.ts';
import { takeDirtyRecords } from './catalog/record-tracker.ts';
import { createRegistryLoader, emptyState, takeLoadedState } from './registry-loader.ts';
import { currentHash, type RegistryState, metaWithoutHash } from './state/registry-state.ts';
import { deduplicatedResult } from './commands/retries.ts';
import { scrubber } from './scrub.ts';
import type { Selector } from './model/selector.ts';
import {
  countServices,
  isImpaired,
  type EmptyServiceCount,
  listEmptyServices,
  type ServiceCounts,
} from './queries/service-counts.ts';
import type {
  RevisionChanges,
  InstanceRecord,
  RegistryMeta,
  StoredRecord,
} from './instance/types.ts';
import { virtualAddressTable } from './queries/virtual-address-table.ts';

/** Time-sliced queries at one revision, for catalogues of any size. */
interface SteppedQueries {
  list(selector: Selector, after: ListPosition | undefined, limit: PageLimit): Steps<Page>;
  allUnhealthy(selector: Selector): Steps<boolean>;
  services(
    namespace: string,
    after: ServicePosition | undefined,
    limit: number,
    view?: View,
  ): Steps<ServicePage>;
}

/** The in-memory catalogue. Writes are implemented in apply.ts. */
export interface Registry extends StateMachine {
  /**
   * Returns the result that `apply` would give if the command changes nothing, or undefined if it
   * would write. Only for commands without a request_id. `grant` is as in CommandHeader.
   */
  resultIfUnchanged(body: CommandBody, grant?: Revision): ApplyResult | undefined;
  /** Whether this exact registration exists, even if it has missed its TTL. */
  isRegistered(item: RegisterItem): boolean;
  /**
   * Returns the result that `apply` would give to a retry, or undefined if the request_id is not in
   * the deduplication table. Needs no log entry, because an applied command stays applied.
   */
  deduplicatedResult(request: WriteIdentity): ApplyResult | undefined;
  /**
   * Returns the records changed since the last call, each once with its latest value, and clears
   * the dirty set.
   */
  takeDirty(): readonly StoredRecord[];
  /** Number of dirty records. */
  readonly dirtyCount: number;
  meta(): RegistryMeta;
  readonly revision: Revision;
  /** The command level, starting at 1. */
  readonly level: number;
  /** The number of registered instances, excluding copies made by service definitions. */
  readonly instanceCount: number;
  /** Registry time of the last applied command. */
  readonly registryTimeMs: number;
  /** Number of instances of the service, in any status. */
  countOf(namespace: string, serviceName: string): number;
  /** The part of `instanceCount` that is in the namespace. */
  countIn(namespace: string): number;
  /** Whether the service lists a healthy instance, which may be a copy or a last resort. */
  hasHealthy(namespace: string, serviceName: string): boolean;
  /** The leases of services with one active instance. The order differs between nodes. */
  electionLeases(): readonly InstanceRecord[];
  /** Instance counts by status for up to `limit` services, including recently emptied ones. */
  countServices(limit: number): Steps<ServiceCounts>;
  /** The part of `countServices` that has no instances, or any that is out of rotation. */
  impairedServices(): Steps<ServiceCounts>;
  /** The part of `countServices` that has no instances. */
  emptyServices(
    limit: number,
    isWanted: (service: ServicePosition) => boolean,
  ): Steps<ServiceCounts<EmptyServiceCount>>;
  /** Revision of the last change to the service; undefined if it has no instances. */
  revisionOf(namespace: string, serviceName: string): Revision | undefined;
  get(namespace: string, instanceId: string): InstanceRecord | undefined;
  /** The names visible in `view`, or all names without one. */
  names(view: View | undefined): Names;
  /** Visits the hosts and agents of the namespaces that `view` covers, unordered, with repeats. */
  visitMachineNames(view: View | undefined, visit: (name: string) => void): Steps<void>;
  /** The visible service that is registered at each of these canonical IP addresses. */
  servicesAt(addresses: ReadonlySet<string>, view: View | undefined): Steps<ServicesByHost>;
  /** All instance records except copies, unordered. Used to build the lease table at startup. */
  records(): Iterable<InstanceRecord>;
  /**
   * Lists instances after the exclusive position `after`, sorted bytewise by (namespace,
   * service_name, instance_id). To read an older revision, pass the later change groups from the
   * ring buffer as `undo`, oldest first.
   */
  list(
    selector: Selector,
    after: ListPosition | undefined,
    limit: PageLimit,
    undo?: readonly RevisionChanges[],
  ): Page;
  /** Whether some records match the selector when health is ignored, but none is healthy. */
  allUnhealthy(selector: Selector, undo?: readonly RevisionChanges[]): boolean;
  services(
    namespace: string,
    after: ServicePosition | undefined,
    limit: number,
    undo?: readonly RevisionChanges[],
    /** The client's visible scope. Default: everything. */
    view?: View,
  ): ServicePage;
  /**
   * Time-sliced versions of `list`, `allUnhealthy` and `services`, at a pinned revision. The
   * catalogue may change between steps.
   */
  at(pinned: PinnedRevision): SteppedQueries;
  /** The cluster-wide limits and the shares that are nearly used up. */
  nearLimits(): readonly LimitUse[];
  readonly virtualIps: VirtualAddressTable;
  readonly agents: AgentTable;
  readonly grants: GrantTable;
  readonly definitions: DefinitionTable;
  readonly protection: ProtectionTable;
  readonly journal: JournalIndex;
  /**
   * Rehashes the next `count` records and returns how many were corrupt. Differences are folded
   * into the state hash, so that nodes compare what is really in memory. Corruption stays visible
   * in the hash until the process exits, even if the record is replaced, because it may have been
   * served.
   */
  scrub(count: number): number;
  /** Number of completed scrub passes. */
  readonly scrubPasses: number;
  /** Atomically replaces the whole state with a snapshot's and clears the dirty set. */
  replace(loaded: LoadedRegistry): void;
}

/** The documented limits: 1,000,000 instances, and 250,000 deduplication entries for 10 minutes. */
export const registryDefaults: RegistryLimits = {
  maxInstances: 1_000_000,
  dedupEntries: 250_000,
  dedupWindowMs: 600_000,
};

function isRegistered(state: RegistryState, item: RegisterItem): boolean {
  const record = findRecord(state, item.namespace, item.instanceId);
  return record !== undefined && isUnchanged(record, item);
}

/**
 * Creates a registry, empty or from a stored state. The node's own `limits` apply only to
 * resultIfUnchanged and deduplicatedResult; apply uses the command's. Throws InvariantError if the
 * stored state's records do not match the hash in its metadata.
 */
export function createRegistry(
  limits: RegistryLimits,
  contents?: StoredRegistry,
  replacesLostCluster = false,
): Registry {
  const state = contents === undefined ? emptyState() : takeLoadedState(loadContents(contents));
  const scrub = scrubber(state);
  const at = (pinned: PinnedRevision): SteppedQueries => steppedQueries(state, pinned);
  return {
    apply: (command) => applyCommand(state, command),
    resultIfUnchanged: (body, grant) => noopResult(state, body, grant, limits),
    isRegistered: (item) => isRegistered(state, item),
    deduplicatedResult: (request) => deduplicatedResult(state, request, limits),
    takeDirty() {
      markOpenBlockDirty(state);
      return takeDirtyRecords(state.tracker);
    },
    get dirtyCount() {
      return state.tracker.dirty.size + state.tracker.dirtyInstanceCount;
    },
    raiseLevel: (level) => raiseLevel(state, level),
    meta: () => ({ ...metaWithoutHash(state), hash: currentHash(state) }),
    get revision() {
      return state.revision;
    },
    get level() {
      return state.level;
    },
    get instanceCount() {
      return state.catalog.instanceCount;
    },
    get registryTimeMs() {
      return state.registryTimeMs;
    },
    countOf: (namespace, name) => findService(state.catalog, namespace, name)?.total ?? 0,
    countIn: (namespace) => state.catalog.namespaces.get(namespace)?.instanceCount ?? 0,
    hasHealthy: (namespace, name) => hasHealthy(findService(state.catalog, namespace, name)),
    electionLeases: () => Array.from(state.catalog.electionLeases, ({ record }) => record),
    countServices: (limit) => countServices(state, limit),
    impairedServices: () => countServices(state, Infinity, isImpaired),
    emptyServices: (limit, isWanted) => listEmptyServices(state, limit, isWanted),
    revisionOf: (namespace, name) => findService(state.catalog, namespace, name)?.revision,
    get: (namespace, instanceId) => findInstance(state.catalog, namespace, instanceId)?.record,
    names: (view) => (view ? visibleNames(state.catalog, view) : namesIn(state.catalog)),
    visitMachineNames: (view, visit) => visitMachineNames(state, view, visit),
    servicesAt: (addresses, view) => servicesAt(state, addresses, view),
    journal: journalIndex(state),
    records: () => allRecords(state),
    list: (selector, after, limit, undo) =>
      runSteps(at(pinFromChanges(undo)).list(selector, after, limit)),
    allUnhealthy: (selector, undo) => runSteps(at(pinFromChanges(undo)).allUnhealthy(selector)),
    services: (namespace, after, limit, undo, view) =>
      runSteps(at(pinFromChanges(undo)).services(namespace, after, limit, view)),
    at,
    virtualIps: virtualAddressTable(state, limits),
    nearLimits: () => nearLimits(state, limits),
    agents: agentTable(state),
    grants: grantTable(state),
    definitions: definitionTable(state),
    protection: protectionTable(state, replacesLostCluster),
    scrub: (count) => scrub.scrub(count),
    get scrubPasses() {
      return scrub.passes;
    },
    replace: (loaded) => {
      replaceState(state, loaded);
      scrub.restart();
    },
  };
}

function replaceState(state: RegistryState, loaded: Parameters<Registry['replace']>[0]): void {
  const { corruption } = state.tracker;
  const { addresses, grants } = state;
  // Replace the fields in place, so that no closure retains the old state.
  Object.assign(state, takeLoadedState(loaded));
  // Corrupt bytes may already have been served, and a snapshot does not undo that.
  state.tracker.corruption = corruption;
  state.addresses.changes += addresses.changes + 1;
  state.grants.changes += grants.changes + 1;
}

const steppedQueries = (state: RegistryState, pinned: PinnedRevision): SteppedQueries => ({
  list: (selector, after, limit) => listInstances(state, pinned, selector, after, limit),
  allUnhealthy: (selector) => onlyUnhealthy(state, pinned, selector),
  services: (namespace, after, limit, view) =>
    listServices(state, pinned, { namespace, services: [], view }, after, limit),
});

function* allRecords(state: RegistryState): Generator<InstanceRecord> {
  for (const namespace of state.catalog.namespaces.values()) {
    for (const { record } of namespace.instances.values()) {
      if (!isCopyId(record.instanceId)) yield record;
    }
  }
}

function loadContents(contents: StoredRegistry): LoadedRegistry {
  if (contents.loaded !== undefined) return contents.loaded;
  const loader = createRegistryLoader();
  for (const record of contents.records) loader.add([record]);
  const loaded = loader.finish(contents.meta);
  assert(loaded !== undefined, 'the records of a stored state must match its hash');
  return loaded;
}
