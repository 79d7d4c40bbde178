// Applies, previews and rejects the commands that put and delete service definitions.
import { isCopyId } from '../../model/copy-id.ts';
import type { Revision } from '../../lib/ids.ts';
import { entriesOf, findInstance, findService, type InstanceEntry } from '../catalog.ts';
import { sameBytes } from '../codec/body-scan.ts';
import { encodeDefinition, type StoredDefinition } from '../codec/definition-codec.ts';
import type { ApplyResult, CommandHeader, DeleteDefinition, PutDefinition } from '../command.ts';
import { UNIQUE_VERSIONS_LEVEL } from '../command-level.ts';
import { nextPosition } from '../journal.ts';
import type { RegistryState } from '../registry-state.ts';
import { STATUSES } from '../selector.ts';
import type { Change } from '../types.ts';
import {
  type DefinedService,
  dropDefinition,
  findDefined,
  indexesOf,
  type Member,
  newMember,
  saveDefinition,
  sortedById,
} from './defined-services.ts';
import {
  type Definition,
  MAX_DEFINITIONS,
  MAX_MEMBERS_PER_DEFINITION,
  selects,
} from './definition.ts';
import { highestVersion, logChange } from './definition-log.ts';
import { currentStatus, plannedStatus } from './definition-status.ts';
import { FailoverSources } from './failover-sources.ts';
import { countOthers, planService } from './plan.ts';
import { NO_LONGER_MATCHES, Resolution } from './resolution.ts';

export type DefinitionCommand = PutDefinition | DeleteDefinition;
type Author = Pick<CommandHeader, 'actor' | 'unixTimeMs'>;
type Rejection = Extract<ApplyResult, { readonly kind: 'definitionRejected' }>;

/** The reason of the changes that a put or delete causes. */
const REASON = 'definition';

/** A put that has passed all checks. */
interface AcceptedPut {
  readonly kind: 'accepted';
  readonly stored: StoredDefinition;
  /** The own and selected members, by the original's id. */
  readonly members: ReadonlyMap<string, Member>;
  /** The cost that remains for failover members. */
  readonly capacity: number;
}

const costOfAll = (members: Iterable<Member>): number =>
  [...members].reduce((sum, { cost }) => sum + cost, 0);

function checkPut(
  state: RegistryState,
  body: PutDefinition,
  author: Author,
): AcceptedPut | Rejection {
  const { definitions, revision } = state;
  const { definition, ifVersion, memberLimit } = body;
  const existing = findDefined(definitions, definition.namespace, definition.name);
  const version = existing?.stored.version ?? 0;
  const reject = (why: Rejection['why']): Rejection => ({
    kind: 'definitionRejected',
    revision,
    why,
    version,
  });
  if (ifVersion !== 0 && ifVersion !== version) return reject('version');
  if (body.ifAbsent && existing !== undefined) return reject('exists');
  if (existing === undefined && definitions.count >= MAX_DEFINITIONS) return reject('definitions');
  // The scan stopped early, so it does not name every selected instance.
  if (body.scan.instanceIds.length > MAX_MEMBERS_PER_DEFINITION) return reject('members');
  const members = new Map<string, Member>();
  for (const entry of originalsOf(state, body, existing)) {
    const { instanceId, serviceName } = entry.record;
    const role = serviceName === definition.name ? 'own' : 'selected';
    members.set(instanceId, newMember(definition, role, entry));
    if (members.size > MAX_MEMBERS_PER_DEFINITION) return reject('members');
  }
  const usedByOthers = definitions.used - costOfAll(existing?.members.values() ?? []);
  const capacity = memberLimit - usedByOthers - costOfAll(members.values());
  if (capacity < 0) return reject('capacity');
  const previous =
    existing === undefined && state.level >= UNIQUE_VERSIONS_LEVEL
      ? highestVersion(definitions.log, definition.namespace, definition.name)
      : version;
  const stored =
    existing !== undefined && isSame(existing.stored.definition, definition)
      ? existing.stored
      : {
          definition,
          version: previous + 1,
          updatedAtMs: author.unixTimeMs,
          updatedBy: author.actor,
        };
  return {
    kind: 'accepted',
    stored: { ...stored, incomplete: false, memberLimit },
    members,
    capacity,
  };
}

function isSame(one: Definition, other: Definition): boolean {
  const bytes = encodeDefinition(one);
  return sameBytes(bytes, 0, bytes.length, encodeDefinition(other));
}

/**
 * Yields the instances that the definition reweights or selects, some twice. The proposer's scan
 * spares `apply` a search of the namespace: only records written since then need to be examined.
 */
function* originalsOf(
  { catalog }: RegistryState,
  { definition, scan }: PutDefinition,
  existing: DefinedService | undefined,
): Generator<InstanceEntry> {
  const { namespace, selector, split } = definition;
  for (const entry of entriesOf(
    findService(catalog, namespace, definition.name),
    split.length > 0 ? STATUSES : [],
  )) {
    if (!isCopyId(entry.record.instanceId)) yield entry;
  }
  if (selector === undefined) return;
  for (const instanceId of [...scan.instanceIds, ...(existing?.members.keys() ?? [])]) {
    const entry = findInstance(catalog, namespace, instanceId);
    if (entry !== undefined && selects(definition, entry.record)) yield entry;
  }
  const services =
    selector.services.length > 0
      ? selector.services.map((name) => findService(catalog, namespace, name))
      : (catalog.namespaces.get(namespace)?.services.values() ?? []);
  for (const service of services) {
    if (service === undefined || service.revision <= scan.revision) continue;
    for (const { chunks, pending } of service.byStatus.values()) {
      for (const entries of [...chunks, pending]) {
        yield* entries.filter(
          ({ record }) => record.revision > scan.revision && selects(definition, record),
        );
      }
    }
  }
}

/** The result that a put would have now. */
export function previewPut(state: RegistryState, body: PutDefinition, author: Author): ApplyResult {
  const put = checkPut(state, body, author);
  if (put.kind !== 'accepted') return put;
  const { stored, members, capacity } = put;
  const { definition, version } = stored;
  const current = [
    ...(findDefined(state.definitions, definition.namespace, definition.name)?.members.values() ??
      []),
  ];
  const unweighted = countOthers(state.catalog, definition, current);
  const weighted = current.filter(({ role }) => role === 'own');
  const others =
    definition.split.length > 0
      ? { total: 0, healthy: 0 }
      : {
          total: unweighted.total + weighted.length,
          healthy: unweighted.healthy + weighted.filter(({ isHealthy }) => isHealthy).length,
        };
  const plan = planService(new FailoverSources(state), {
    definition,
    members,
    otherHealthy: others.healthy,
    capacity,
  });
  const status = plannedStatus(stored, plan, others.total);
  return { kind: 'definitionWritten', revision: state.revision, version, status };
}

/** Returns the result and the changed instances. The revision is `at` only if there are any. */
export function applyDefinition(
  state: RegistryState,
  header: CommandHeader,
  body: DefinitionCommand,
  at: Revision,
): { readonly result: ApplyResult; readonly changes: readonly Change[] } {
  const resolution = new Resolution(state, at, header.actor, []);
  const { namespace, name } = body.kind === 'putDefinition' ? body.definition : body;
  let service = findDefined(state.definitions, namespace, name);
  const version = service?.stored.version ?? 0;
  if (body.kind === 'deleteDefinition' && (body.ifVersion ?? version) !== version) {
    return {
      result: { kind: 'definitionRejected', revision: state.revision, why: 'version', version },
      changes: [],
    };
  }
  if (body.kind === 'putDefinition') {
    const put = checkPut(state, body, header);
    if (put.kind !== 'accepted') return { result: put, changes: [] };
    service = saveDefinition(state, put.stored);
    replaceMembers(resolution, service, put);
    resolution.settle(service, REASON, put.capacity);
  } else if (service !== undefined) {
    releaseAll(resolution, service, () => true);
    dropDefinition(state, service);
  }
  // The virtual ports may have changed.
  state.addresses.changes += 1;
  // A split decides which of the service's instances other services fail over to.
  const defined = state.definitions.namespaces.get(namespace);
  for (const dependent of (defined && indexesOf(defined).dependents.get(name)) ?? []) {
    resolution.settle(dependent, 'split');
  }
  const { changes } = resolution;
  const revision = changes.length > 0 ? at : state.revision;
  const isDeleted = body.kind === 'deleteDefinition';
  if (service !== undefined && (isDeleted || service.stored.version !== version)) {
    const { actor, from, unixTimeMs: atMs } = header;
    const position = nextPosition(state.journal);
    const { definition, version: written } = service.stored;
    logChange(state.definitions.log, state.tracker, {
      position,
      revision,
      atMs,
      actor,
      from,
      definition,
      version: written,
      isDeleted,
    });
  }
  const status = currentStatus(state, namespace, name);
  return {
    result: { kind: 'definitionWritten', revision, version: service?.stored.version ?? 0, status },
    changes,
  };
}

function releaseAll(
  resolution: Resolution,
  service: DefinedService,
  isObsolete: (member: Member) => boolean,
): void {
  for (const member of sortedById([...service.members.values()].filter(isObsolete))) {
    resolution.release(service, member, member.role === 'own' ? REASON : NO_LONGER_MATCHES);
  }
}

/** Keeps the records of members that stay. `settle` decides which former copies stay by failover. */
function replaceMembers(resolution: Resolution, service: DefinedService, put: AcceptedPut): void {
  const { definition } = put.stored;
  const isDropped = ({ original }: Member): boolean => !put.members.has(original.record.instanceId);
  releaseAll(resolution, service, (member) => member.role === 'own' && isDropped(member));
  for (const { original } of [...service.members.values()].filter(isDropped)) {
    resolution.admit(service, newMember(definition, 'failover', original), REASON);
  }
  for (const member of put.members.values()) resolution.admit(service, member, REASON);
}
