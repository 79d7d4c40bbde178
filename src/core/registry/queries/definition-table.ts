// Read access to the service definitions, for the node and the APIs.
import type { VersionShare } from '../../../shared/model/routing/split-traffic.ts';
import { FOLLOW_UP_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { type Revision, revision } from '../../../shared/lib/ids.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { mayDefine } from '../access/authorize.ts';
import { copiesOf, findInstance, findService, recordCost } from '../catalog/catalog.ts';
import type { DefinitionChange } from '../codec/definition-codec.ts';
import type {
  ApplyResult,
  Command,
  CommandHeader,
  PutDefinition,
  ResolveDefinitions,
} from '../model/command.ts';
import { checkAccess } from '../commands/command-table.ts';
import { isProtected, mayProtect } from '../state/protection-state.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { previewPut, previewTraffic } from '../definitions/apply-definition.ts';
import { type Usage, usageOf } from '../routing/capacity.ts';
import {
  dependentsOf,
  findDefined,
  findStored,
  sortedServices,
} from '../state/defined-services.ts';
import { prepareCohorts } from '../routing/cohorts.ts';
import { currentStatus, isLimited } from '../routing/definition-status.ts';
import { type Scan, type Definition, type DefinitionStatus, selects } from '../model/definition.ts';
import { needsFollowUp, prepareFollowUp } from '../definitions/follow-up.ts';
import { ENTRY_BUDGET } from '../definitions/resolver.ts';
import { scanNamespace } from '../routing/selection.ts';
import { findResumed } from '../routing/stopped-subsets.ts';
import { prepareCommand, prepareStored } from './preparation.ts';

export interface VersionedDefinition {
  readonly definition: Definition;
  readonly version: number;
}

interface NamespaceUsage extends Record<'definitions' | 'size', Usage> {
  readonly namespace: string;
}

/** Consistent with the catalogue within one event loop iteration. */
export interface DefinitionTable {
  get(namespace: string, name: string): VersionedDefinition | undefined;
  /** The definitions of a namespace, or of all with '*', sorted by namespace and name. */
  list(namespace: string): readonly VersionedDefinition[];
  status(namespace: string, name: string): DefinitionStatus;
  /** The audit log of puts, deletes and retirements, newest first. */
  changes(): readonly DefinitionChange[];
  /** The number of changes that have ever entered that log. */
  readonly changeCount: number;
  /** The ids of an instance's current copies. */
  copiesOf(namespace: string, instanceId: string): readonly string[];
  /** Whether the instance's copy is in the service because failover is active. */
  isFailoverMember(namespace: string, name: string, originalId: string): boolean;
  /** Number of the service's instances that are copies. */
  copiesIn(namespace: string, name: string): number;
  /** The definitions that a limit has affected, as `namespace/name`. */
  incomplete(): readonly string[];
  /** For each namespace with definitions, their number and size, and the limits on those. */
  usage(): readonly NamespaceUsage[];
  /** The total cost of all copies, and the limit on it; 0 without definitions. */
  readonly used: number;
  readonly limit: number;
  /**
   * Searches the namespace for the instances that a definition selects. Skips the search if `grant`
   * may not put the definition, so that its duration reveals nothing.
   */
  scan(definition: Definition, grant?: Revision, limit?: number): Steps<Scan>;
  /**
   * Builds the indexes that `apply` would otherwise build at once for this command. It cannot change
   * a result. No command may be applied between its steps. Undefined if there is nothing to build.
   */
  prepareCommand(command: Command): Steps<void> | undefined;
  /** The same for all stored definitions, after the state has been loaded. */
  prepareStored(): Steps<void>;
  /**
   * Whether the leader must propose a follow-up entry. `memberLimit` is its setting, and `nowMs` its
   * registry time. Default: that of the last entry.
   */
  needsFollowUp(memberLimit: number, nowMs?: number): boolean;
  prepareFollowUp(memberLimit: number): Steps<ResolveDefinitions>;
  /** Whether the service, or one that fails over to it, waits for a follow-up entry. */
  isPending(namespace: string, name: string): boolean;
  /** The first items, at least one, that one entry can remove together with their derived work. */
  batchOf<T>(items: readonly T[], recordOf: (item: T) => InstanceRecord | undefined): readonly T[];
  /** The result that the put would have now. */
  preview(
    body: PutDefinition,
    author: Pick<CommandHeader, 'actor' | 'unixTimeMs' | 'grant'>,
  ): ApplyResult;
  /** The effect on each version of a put that `preview` has accepted. */
  previewTraffic(body: PutDefinition): readonly VersionShare[];
  /**
   * A running instance at 0% that this definition would let get traffic without naming it.
   * Undefined if the grant may not write the definition.
   */
  findResumed(next: Definition, grant: CommandHeader['grant']): InstanceRecord | undefined;
}

export function definitionTable(state: RegistryState): DefinitionTable {
  return {
    get: (namespace, name) => findStored(state.definitions, namespace, name),
    list: (namespace) => list(state, namespace),
    status: (namespace, name) => currentStatus(state, namespace, name),
    changes: () => state.definitions.log.map(({ change }) => change).toReversed(),
    copiesOf: (namespace, instanceId) =>
      Array.from(copiesOf(state.catalog, namespace, instanceId), ({ record }) => record.instanceId),
    isFailoverMember(namespace, name, originalId) {
      const stored = findStored(state.definitions, namespace, name);
      const original = findInstance(state.catalog, namespace, originalId);
      return (
        stored !== undefined &&
        original !== undefined &&
        !selects(stored.definition, original.record)
      );
    },
    copiesIn: (namespace, name) => findService(state.catalog, namespace, name)?.copies ?? 0,
    incomplete: () =>
      [...state.definitions.waiting.all]
        .filter(({ stored }) => isLimited(state, stored))
        .map(({ stored: { definition } }) => `${definition.namespace}/${definition.name}`)
        .toSorted(),
    usage: () =>
      Array.from(state.definitions.namespaces.keys(), (namespace) => ({
        namespace,
        ...usageOf(state, namespace),
      })),
    get used() {
      return state.level < FOLLOW_UP_LEVEL ? state.definitions.used : state.catalog.copyCost;
    },
    get changeCount() {
      return state.definitions.log.at(-1)?.change.sequence ?? 0;
    },
    get limit() {
      return state.definitions.limit;
    },
    *scan(definition, grant, limit) {
      // If this node's grants are outdated and the put is permitted, `apply` examines every record.
      if (!mayDefine(state, definition, grant)) return { revision: revision(0), instanceIds: [] };
      yield* prepareCohorts(state, definition);
      return yield* scanNamespace(state, definition, { limit });
    },
    prepareCommand: (command) => prepareCommand(state, command),
    prepareStored: () => prepareStored(state),
    needsFollowUp: (memberLimit, nowMs = state.registryTimeMs) =>
      needsFollowUp(state, memberLimit, nowMs),
    prepareFollowUp: (memberLimit) => prepareFollowUp(state, memberLimit),
    isPending(namespace, name) {
      const { definitions } = state;
      const services = [
        findDefined(definitions, namespace, name),
        ...dependentsOf(definitions, namespace, name),
      ];
      return services.some((service) => service !== undefined && definitions.queue.has(service));
    },
    batchOf(items, recordOf) {
      if (!mayProtect(state)) return items;
      let work = 0;
      const last = items.findIndex(
        (item) => (work += removalWork(state, recordOf(item))) >= ENTRY_BUDGET,
      );
      return last < 0 ? items : items.slice(0, last + 1);
    },
    preview: (body, author) =>
      checkAccess(state, body, author.grant) ?? previewPut(state, body, author),
    previewTraffic: (body) => previewTraffic(state, body),
    findResumed: (next, grant) =>
      mayDefine(state, next, grant) ? findResumed(state, next) : undefined,
  };
}

function list(
  { definitions: { namespaces } }: RegistryState,
  wanted: string,
): readonly VersionedDefinition[] {
  return (wanted === '*' ? [...namespaces.keys()].toSorted() : [wanted])
    .flatMap((name) => {
      const namespace = namespaces.get(name);
      return namespace ? sortedServices(namespace).map(({ stored }) => stored) : [];
    })
    .filter(({ isDeleted }) => !isDeleted);
}

/** Each service that loses the instance may need a failover copy as well, or a last resort. */
function removalWork(state: RegistryState, record: InstanceRecord | undefined): number {
  if (record === undefined) return 0;
  const { catalog, definitions } = state;
  const { namespace, instanceId, serviceName } = record;
  const own = findDefined(definitions, namespace, serviceName) === undefined ? 0 : 1;
  const copies = copiesOf(catalog, namespace, instanceId).size;
  const work = 2 * recordCost(record) * (own + copies);
  const service = findService(catalog, namespace, serviceName);
  if (service === undefined || !isProtected(state, namespace, serviceName)) return work;
  const { total, failures, ownHealthy } = service;
  // The healthy instances share the cost of listing the failed ones, which the last of them causes.
  const listed = record.status === 'healthy' && ownHealthy > 0 ? failures / ownHealthy : 0;
  return work + (1 + listed) * (Math.min(total, 64) / 8);
}
