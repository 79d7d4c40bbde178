// The commands for service definitions, retirement and virtual addresses.
import {
  CALL_POLICY_LEVEL,
  DEFINITIONS_LEVEL,
  FOLLOW_UP_LEVEL,
  PROTECTION_LEVEL,
  RETIREMENT_LEVEL,
  VIRTUAL_IP_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import {
  flag,
  independent,
  inline,
  list,
  literal,
  maybe,
  struct,
  optional,
  refine,
  revisionField,
  text,
  uint,
} from '../../../shared/msgpack/codec.ts';
import { revision } from '../../../shared/lib/ids.ts';
import { hasAddress } from '../state/virtual-addresses.ts';
import { denyDefinition } from '../access/authorize.ts';
import { canSee } from '../model/view.ts';
import { findService } from '../catalog/catalog.ts';
import { definitionCodec, encodeDefinition } from '../codec/definition-codec.ts';
import { addressKey, rangeLayout } from '../codec/record-codec.ts';
import type {
  Allocate,
  DeleteDefinition,
  PutDefinition,
  ResolveDefinitions,
  RetireService,
} from '../model/command.ts';
import {
  applyDefinition,
  type DefinitionCommand,
  logRetirement,
} from '../definitions/apply-definition.ts';
import { findDefined, findStored } from '../state/defined-services.ts';
import { applyFollowUp } from '../definitions/follow-up.ts';
import { RecordWriter } from '../routing/record-writer.ts';
import { allocate, markRetired, needsAllocationCommand } from '../state/virtual-addresses.ts';
import { type CommandSpec, commitDerived, updated } from './command-spec.ts';

/** Approximate encoded size of the command. */
const putBytes = ({ definition, scan }: PutDefinition): number =>
  scan.instanceIds.reduce((sum, id) => sum + id.length + 2, encodeDefinition(definition).length);

const apply: CommandSpec<DefinitionCommand>['apply'] = (state, header, body, at) => {
  const { result, changes } = applyDefinition(state, header, body, at);
  return { result, group: commitDerived(state, header, changes, at) };
};

const scanLayout = { revision: revisionField, instanceIds: list(text) };
const scan = inline('scan', scanLayout);

export const putDefinition: CommandSpec<PutDefinition> = {
  codec: [
    12,
    {
      definition: definitionCodec,
      ifVersion: uint,
      ifAbsent: flag,
      scan,
      memberLimit: uint,
      force: optional(literal(true)),
    },
  ],
  level({ definition, force }) {
    if (force || definition.protection) return PROTECTION_LEVEL;
    return definition.callPolicy ? CALL_POLICY_LEVEL : DEFINITIONS_LEVEL;
  },
  sizeBytes: putBytes,
  pendingBytes: putBytes,
  needsDiskSpace: true,
  authorize: (state, grant, { definition }) => denyDefinition(state, grant, definition, definition),
  apply,
  canSeeResult: ({ view }, { definition }) => canSee(view, definition.namespace, definition.name),
  asSent: (body) => ({ ...body, scan: { revision: revision(0), instanceIds: [] }, memberLimit: 0 }),
};

const ifVersion = optional(refine(uint, (version) => version > 0, 'must be omitted if 0'));

const denyDelete: CommandSpec<DeleteDefinition | RetireService>['authorize'] = (
  state,
  grant,
  body,
) => {
  const service = findDefined(state.definitions, body.namespace, body.name);
  return denyDefinition(state, grant, body, service?.stored.definition);
};

export const deleteDefinition: CommandSpec<DeleteDefinition> = {
  codec: [
    13,
    {
      namespace: text,
      name: text,
      ifVersion,
      withCallPolicy: optional(literal(true)),
      withProtection: independent(literal(true)),
      force: independent(literal(true)),
    },
  ],
  level({ withCallPolicy, withProtection, force }) {
    if (withProtection || force) return PROTECTION_LEVEL;
    return withCallPolicy ? CALL_POLICY_LEVEL : DEFINITIONS_LEVEL;
  },
  sizeBytes: () => 256,
  needsDiskSpace: false,
  authorize: denyDelete,
  apply,
  canSeeResult: ({ view }, { namespace, name }) => canSee(view, namespace, name),
};

const services = list(
  struct('service', {
    namespace: text,
    name: text,
    version: uint,
    scan: maybe(struct('scan', scanLayout)),
  }),
);

export const resolveDefinitions: CommandSpec<ResolveDefinitions> = {
  codec: [16, { memberLimit: uint, services }],
  level: () => FOLLOW_UP_LEVEL,
  sizeBytes: (body) =>
    body.services.reduce((sum, one) => sum + 128 * (1 + (one.scan?.instanceIds.length ?? 0)), 0),
  needsDiskSpace: false,
  authorize: 'internal',
  apply(state, header, body, at) {
    const writer = new RecordWriter(state, at, header.actor, []);
    applyFollowUp(state, writer, body);
    const { changes } = writer;
    const group = commitDerived(state, header, changes, at);
    return { result: updated(state, changes.length), group };
  },
};

export const allocateVirtualAddresses: CommandSpec<Allocate> = {
  codec: [8, { range: inline('range', rangeLayout) }],
  level: () => VIRTUAL_IP_LEVEL,
  sizeBytes: () => 256,
  needsDiskSpace: false,
  authorize: 'internal',
  dryRun: (state, { range }, limits) =>
    needsAllocationCommand(state, range, state.registryTimeMs, limits)
      ? undefined
      : updated(state, 0),
  // Address allocation is not reported to watchers.
  apply: (state, { limits }, { range }) => ({
    result: updated(state, allocate(state, range, limits)),
    group: undefined,
  }),
};

export const retireService: CommandSpec<RetireService> = {
  codec: [23, { namespace: text, name: text, definitionVersion: uint }],
  level: () => RETIREMENT_LEVEL,
  sizeBytes: () => 256,
  needsDiskSpace: false,
  authorize: denyDelete,
  dryRun(
    { catalog, definitions, addresses, revision: current },
    { namespace, name, definitionVersion },
  ) {
    if (findService(catalog, namespace, name) !== undefined)
      return { kind: 'tooManyInstances', revision: current, limit: 0 };
    const version = findStored(definitions, namespace, name)?.version ?? 0;
    if (version !== definitionVersion)
      return { kind: 'definitionRejected', revision: current, why: 'version', version };
    const isKnown = version > 0 || hasAddress(addresses, addressKey(namespace, name));
    return isKnown ? undefined : { kind: 'notFound', revision: current };
  },
  apply(state, header, { namespace, name }, at) {
    markRetired(state, addressKey(namespace, name));
    const { group } = apply(
      state,
      header,
      { kind: 'deleteDefinition', namespace, name, force: true },
      at,
    );
    logRetirement(state, header, { namespace, name });
    return { result: updated(state, 1), group };
  },
  canSeeResult: ({ view }, { namespace, name }) => canSee(view, namespace, name),
};
