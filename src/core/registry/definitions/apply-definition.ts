// Applies, previews and rejects the commands that put and delete service definitions.
import type { VersionShare } from '../../../shared/model/routing/split-traffic.ts';
import {
  EVIDENCE_LEVEL,
  FOLLOW_UP_LEVEL,
  UNIQUE_VERSIONS_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import { SERVICE_AUDIT_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { NO_POLICY } from '../../../shared/model/routing/call-policy.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { coversName } from '../../../shared/model/access/name-pattern.ts';
import { effectiveGrant } from '../access/authorize.ts';
import { isSame, type StoredDefinition } from '../codec/definition-codec.ts';
import type {
  ApplyResult,
  CommandHeader,
  DeleteDefinition,
  PutDefinition,
} from '../model/command.ts';
import { nextPosition } from '../state/journal.ts';
import { guardDefinition } from '../protection/guard.ts';
import { lastResortView } from '../protection/last-resort.ts';
import { activeLastResort } from '../state/protection-state.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { Change } from '../instance/types.ts';
import { capacityOf, usageOf } from '../routing/capacity.ts';
import {
  dependentsOf,
  findDefined,
  findStored,
  rulesSize,
  saveDefinition,
} from '../state/defined-services.ts';
import { highestVersion, logChange } from '../state/definition-log.ts';
import { currentStatus, previewStatus } from '../routing/definition-status.ts';
import {
  type Scan,
  type Definition,
  type DefinitionStatus,
  sharesOf,
  withEffectivePolicy,
  withoutRules,
} from '../model/definition.ts';
import * as legacy from './legacy/put.ts';
import { DEFINITION_CHANGED, RecordWriter } from '../routing/record-writer.ts';
import { Resolver } from './resolver.ts';
import { versionShares } from '../routing/version-shares.ts';
import { DEFAULT_SCALE } from '../model/weights.ts';

export type DefinitionCommand = PutDefinition | DeleteDefinition;
type Author = Pick<CommandHeader, 'actor' | 'grant' | 'unixTimeMs'>;
type Rejection = Extract<ApplyResult, { readonly kind: 'definitionRejected' }>['why'];

/** Returns the definition to store. */
function checkPut(
  state: RegistryState,
  body: Omit<PutDefinition, 'kind' | 'scan'>,
  author: Author,
): StoredDefinition | Rejection {
  const { definitions, level } = state;
  const { ifVersion, memberLimit } = body;
  const existing = findStored(definitions, body.definition.namespace, body.definition.name);
  const definition = withEffectivePolicy(body.definition, existing?.definition);
  const version = existing?.version ?? 0;
  if (ifVersion !== 0 && ifVersion !== version) return 'version';
  if (body.ifAbsent && existing !== undefined) return 'exists';
  const operable = operableBy(state, author, definition);
  if (existing !== undefined && isSame(existing.definition, definition))
    return {
      ...existing,
      incomplete: false,
      memberLimit,
      restore: undefined,
      waitsFor: undefined,
      operable,
    };
  const exceeded = exceededLimit(state, definition, existing?.definition, memberLimit);
  if (exceeded !== undefined) return exceeded;
  const previous =
    existing === undefined && level >= UNIQUE_VERSIONS_LEVEL
      ? highestVersion(state, definition)
      : version;
  return {
    definition,
    version: previous + 1,
    updatedAtMs: author.unixTimeMs,
    updatedBy: author.actor,
    incomplete: false,
    memberLimit,
    scale: existing?.scale ?? DEFAULT_SCALE,
    // A change of another rule does not confirm a restored split.
    ...(existing?.restore &&
      isSame(definition, { ...definition, split: existing.definition.split }) && {
        restore: existing.restore,
      }),
    isDeleted: false,
    ...(operable && { operable }),
  };
}

function operableBy(
  state: RegistryState,
  author: Author,
  { namespace, selector, failover }: Definition,
): StoredDefinition['operable'] {
  if (state.level < EVIDENCE_LEVEL || state.grants.access === undefined) return undefined;
  if (selector === undefined && failover.length === 0) return undefined;
  const patterns = effectiveGrant(state, author.grant)
    ?.rules.filter(
      (rule) => rule.permissions.includes('operate') && coversName(rule.namespace, namespace),
    )
    .map(({ service }) => service);
  return patterns?.includes('*') ? undefined : patterns;
}

/** A put that asks for no more than the existing definition always passes. */
function exceededLimit(
  state: RegistryState,
  definition: Definition,
  existing: Definition | undefined,
  memberLimit: number,
): Rejection | undefined {
  const { definitions, size } = usageOf(state, definition.namespace);
  if (existing === undefined && definitions.used >= definitions.limit) return 'definitions';
  const before = existing ?? withoutRules(definition);
  if (size.used >= size.limit && rulesSize(definition) > rulesSize(before)) return 'size';
  const addsCopies =
    (definition.selector !== undefined && before.selector === undefined) ||
    definition.failover.some((name) => !before.failover.includes(name)) ||
    definition.minHealthy > before.minHealthy;
  const isFull = capacityOf(state, definition, memberLimit).namespaceReserve <= 0;
  return addsCopies && isFull ? 'capacity' : undefined;
}

/** Returns a tombstone, which stays until the service has no copies and no derived weights. */
function checkDelete(
  state: RegistryState,
  body: DeleteDefinition,
  author: Author,
): StoredDefinition | Rejection {
  const existing = findStored(state.definitions, body.namespace, body.name);
  const version = existing?.version ?? 0;
  if ((body.ifVersion ?? version) !== version) return 'version';
  // A client that does not know a setting deletes a definition when it removes the last rule.
  const keepsPolicy = existing?.definition.callPolicy && !body.withCallPolicy;
  const keepsProtection = existing?.definition.protection && !body.withProtection;
  if ((keepsPolicy || keepsProtection) && body.ifVersion !== undefined) {
    const definition = {
      ...withoutRules(body),
      ...(!keepsPolicy && { callPolicy: NO_POLICY }),
      ...(!keepsProtection && { protection: { isOn: undefined, lastResortMs: 0 } }),
    };
    const put = { definition, ifVersion: version, ifAbsent: false };
    return checkPut(state, { ...put, memberLimit: existing.memberLimit }, author);
  }
  return {
    definition: withoutRules(body),
    version,
    updatedAtMs: 0,
    updatedBy: '',
    incomplete: false,
    memberLimit: 0,
    scale: DEFAULT_SCALE,
    isDeleted: true,
  };
}

const rejected = (
  { revision }: RegistryState,
  why: Rejection,
  existing?: StoredDefinition,
): ApplyResult => ({ kind: 'definitionRejected', revision, why, version: existing?.version ?? 0 });

/** Empty unless the service has a split before or after the put. */
export function previewTraffic(state: RegistryState, body: PutDefinition): readonly VersionShare[] {
  const { namespace, name, split } = body.definition;
  const before = findStored(state.definitions, namespace, name)?.definition.split ?? [];
  if (state.level < FOLLOW_UP_LEVEL || split.length + before.length === 0) return [];
  const stored = checkPut(state, body, { actor: '', unixTimeMs: 0 });
  if (typeof stored === 'string') return [];
  const active = activeLastResort(state, body.definition)?.stored;
  return versionShares(state, stored, body.scan, active && lastResortView(state, active));
}

/** The result that a put would have once it is complete. */
export function previewPut(state: RegistryState, body: PutDefinition, author: Author): ApplyResult {
  const existing = findStored(state.definitions, body.definition.namespace, body.definition.name);
  const stored = checkPut(state, body, author);
  if (typeof stored === 'string') return rejected(state, stored, existing);
  const rejection = body.force ? undefined : guardDefinition(state, stored, body.scan);
  if (rejection !== undefined) return rejection;
  const preview = state.level < FOLLOW_UP_LEVEL ? legacy.previewStatus : previewStatus;
  const status = preview(state, stored, body.scan);
  if (typeof status === 'string') return rejected(state, status, existing);
  return { kind: 'definitionWritten', revision: state.revision, version: stored.version, status };
}

/** Returns the result and the changed instances. The revision is `at` only if there are any. */
export function applyDefinition(
  state: RegistryState,
  header: CommandHeader,
  body: DefinitionCommand,
  at: Revision,
): { readonly result: ApplyResult; readonly changes: readonly Change[] } {
  const writer = new RecordWriter(state, at, header.actor, []);
  const { changes } = writer;
  const isPut = body.kind === 'putDefinition';
  const { namespace, name } = isPut ? body.definition : body;
  const existing = findStored(state.definitions, namespace, name);
  const stored = isPut ? checkPut(state, body, header) : checkDelete(state, body, header);
  if (typeof stored === 'string') return { result: rejected(state, stored, existing), changes };
  const scan = isPut ? body.scan : { revision: at, instanceIds: [] };
  const rejection = body.force ? undefined : guardDefinition(state, stored, scan);
  if (rejection !== undefined) return { result: rejection, changes };
  const resolve = state.level < FOLLOW_UP_LEVEL ? legacy.resolveWrite : resolveWrite;
  const status = resolve(state, writer, stored, scan);
  if (typeof status === 'string') return { result: rejected(state, status, existing), changes };
  // The virtual ports may have changed.
  state.addresses.changes += 1;
  const revision = changes.length > 0 ? at : state.revision;
  const { version, isDeleted } = stored;
  const definition = (isDeleted ? existing : stored)?.definition;
  if (definition !== undefined && (isDeleted || version !== existing?.version)) {
    const isDiverted = state.level >= SERVICE_AUDIT_LEVEL && hasUnusedShare(definition, status);
    logChange(state, {
      ...auditFields(state, header, revision),
      definition,
      version,
      isDeleted,
      ...(isDiverted && { splitHealthy: status.splitHealthy }),
    });
  }
  return { result: { kind: 'definitionWritten', revision, version, status }, changes };
}

/** An incomplete status counts only some members of each subset. */
const hasUnusedShare = (definition: Definition, status: DefinitionStatus): boolean =>
  !status.incomplete &&
  sharesOf(definition).some((percent, at) => percent > 0 && status.splitHealthy[at] === 0);

const auditFields = (
  { journal }: RegistryState,
  { actor, from, unixTimeMs: atMs }: CommandHeader,
  revision: Revision,
) => ({ position: nextPosition(journal), revision, atMs, actor, from });

export function logRetirement(
  state: RegistryState,
  header: CommandHeader,
  service: Pick<Definition, 'namespace' | 'name'>,
): void {
  if (state.level < SERVICE_AUDIT_LEVEL) return;
  logChange(state, {
    ...auditFields(state, header, state.revision),
    definition: withoutRules(service),
    version: 0,
    isDeleted: false,
    isRetirement: true,
  });
}

/** The status is incomplete while work remains, which makes the API wait for it. */
function resolveWrite(
  state: RegistryState,
  writer: RecordWriter,
  stored: StoredDefinition,
  scan: Scan,
): DefinitionStatus {
  const { namespace, name } = stored.definition;
  const before = findDefined(state.definitions, namespace, name)?.stored;
  if (stored.isDeleted && before === undefined) return currentStatus(state, namespace, name);
  const written = saveDefinition(
    state,
    before?.marksNamespace ? { ...stored, marksNamespace: true } : stored,
  );
  state.definitions.queue.expedite(written);
  const isDeferred = new Resolver(state, writer).run([
    { service: written, reason: DEFINITION_CHANGED, scan },
    // A split decides which of the service's instances other services fail over to.
    ...dependentsOf(state.definitions, namespace, name).map((service) => ({
      service,
      reason: 'split',
    })),
  ]);
  const status = currentStatus(state, namespace, name);
  return isDeferred ? { ...status, incomplete: true } : status;
}
