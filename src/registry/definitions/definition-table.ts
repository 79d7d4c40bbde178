// Read access to the service definitions, for the node and the APIs.
import { type Revision, revision } from '../../lib/ids.ts';
import type { Steps } from '../../lib/time-slicing.ts';
import { copyId } from '../../model/copy-id.ts';
import { mayDefine } from '../access/authorize.ts';
import type { DefinitionChange } from '../codec/definition-codec.ts';
import type { ApplyResult, CommandHeader, PutDefinition } from '../command.ts';
import { checkAccess } from '../commands/command-table.ts';
import type { RegistryState } from '../registry-state.ts';
import { previewPut } from './apply-definition.ts';
import {
  type DefinedService,
  definedServices,
  findDefined,
  indexesOf,
} from './defined-services.ts';
import { currentStatus } from './definition-status.ts';
import {
  type Definition,
  type DefinitionStatus,
  MAX_MEMBERS_PER_DEFINITION,
  selects,
} from './definition.ts';

export interface VersionedDefinition {
  readonly definition: Definition;
  readonly version: number;
}

/** Consistent with the catalogue within one event loop iteration. */
export interface DefinitionTable {
  get(namespace: string, name: string): VersionedDefinition | undefined;
  /** The definitions of a namespace, or of all with '*', sorted by namespace and name. */
  list(namespace: string): readonly VersionedDefinition[];
  status(namespace: string, name: string): DefinitionStatus;
  /** The audit log of puts and deletes, newest first. */
  changes(): readonly DefinitionChange[];
  /** The ids of an instance's current copies. */
  copiesOf(namespace: string, instanceId: string): readonly string[];
  /** Whether the instance is in the service because failover is active. */
  isFailoverMember(namespace: string, name: string, originalId: string): boolean;
  /** Number of the service's instances that are copies. */
  copiesIn(namespace: string, name: string): number;
  /** The definitions that a limit has affected, as `namespace/name`. */
  incomplete(): readonly string[];
  /** The total cost of all members, and the limit on it; 0 without definitions. */
  readonly used: number;
  readonly limit: number;
  /**
   * Searches the namespace for the instances that a definition selects. Skips the search if `grant`
   * may not put the definition, so that its duration reveals nothing.
   */
  scan(definition: Definition, grant?: Revision): Steps<PutDefinition['scan']>;
  /** The result that the put would have now. */
  preview(
    body: PutDefinition,
    author: Pick<CommandHeader, 'actor' | 'unixTimeMs' | 'grant'>,
  ): ApplyResult;
}

const INSTANCES_PER_STEP = 256;

export function definitionTable(state: RegistryState): DefinitionTable {
  const find = (namespace: string, name: string): DefinedService | undefined =>
    findDefined(state.definitions, namespace, name);
  return {
    get: (namespace, name) => find(namespace, name)?.stored,
    list(wanted) {
      const { namespaces } = state.definitions;
      return (wanted === '*' ? [...namespaces.keys()].toSorted() : [wanted]).flatMap((name) => {
        const namespace = namespaces.get(name);
        return namespace ? indexesOf(namespace).sorted.map(({ stored }) => stored) : [];
      });
    },
    status: (namespace, name) => currentStatus(state, namespace, name),
    changes: () => state.definitions.log.map(({ change }) => change).toReversed(),
    copiesOf: (namespace, instanceId) =>
      (state.definitions.namespaces.get(namespace)?.memberships.get(instanceId) ?? [])
        .filter(({ members }) => members.get(instanceId)?.role !== 'own')
        .map(({ stored }) => copyId(instanceId, stored.definition.name)),
    isFailoverMember: (namespace, name, originalId) =>
      find(namespace, name)?.members.get(originalId)?.role === 'failover',
    copiesIn(namespace, name) {
      let copies = 0;
      for (const { role } of find(namespace, name)?.members.values() ?? [])
        if (role !== 'own') copies += 1;
      return copies;
    },
    incomplete: () =>
      [...definedServices(state.definitions)]
        .filter(({ stored }) => stored.incomplete)
        .map(({ stored: { definition } }) => `${definition.namespace}/${definition.name}`)
        .toSorted(),
    get used() {
      return state.definitions.used;
    },
    get limit() {
      return state.definitions.limit;
    },
    scan: (definition, grant) => scan(state, definition, grant),
    preview: (body, author) =>
      checkAccess(state, body, author.grant) ?? previewPut(state, body, author),
  };
}

/**
 * The catalogue may change between steps. A record that the scan misses for that reason has a later
 * revision, so `apply` examines it. One id more than the limit is enough to reject the put.
 */
function* scan(
  state: RegistryState,
  definition: Definition,
  grant: Revision | undefined,
): Steps<PutDefinition['scan']> {
  const instanceIds: string[] = [];
  // If this node's grants are outdated and the put is permitted, `apply` examines every record.
  if (!mayDefine(state, definition, grant)) return { revision: revision(0), instanceIds };
  const { revision: startedAt } = state;
  const namespace = definition.selector && state.catalog.namespaces.get(definition.namespace);
  let visited = 0;
  for (const { record } of namespace?.instances.values() ?? []) {
    if (
      selects(definition, record) &&
      instanceIds.push(record.instanceId) > MAX_MEMBERS_PER_DEFINITION
    )
      break;
    if (++visited % INSTANCES_PER_STEP === 0) yield INSTANCES_PER_STEP;
  }
  return { revision: startedAt, instanceIds };
}
