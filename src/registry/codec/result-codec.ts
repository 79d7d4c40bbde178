// Encodes apply results as positional arrays, for the deduplication table and for replies to the
// follower that forwarded the command.
import { type Revision, revision } from '../../lib/ids.ts';
import {
  uintAt,
  type Fields,
  asFields,
  flagAt,
  asList,
  MalformedArrayError,
  textAt,
  unknownKind,
} from '../../lib/positional.ts';
import { PERMISSIONS } from '../access/access-rule.ts';
import type { ApplyResult, Holder, Replaced } from '../command.ts';
import { statusFromArray, statusToArray } from './definition-codec.ts';

const KIND = {
  registered: 1,
  deregistered: 2,
  statusSet: 3,
  expired: 4,
  notFound: 5,
  generationNotCurrent: 6,
  requestIdReused: 7,
  tooManyInstances: 8,
  taken: 9,
  updated: 10,
  granted: 11,
  revoked: 12,
  notGranted: 13,
  unknownCaller: 14,
  denied: 15,
  definitionWritten: 16,
  definitionRejected: 17,
} as const satisfies Record<ApplyResult['kind'], number>;

/** Values of `why` in a `notGranted` result (command.ts). Encoded by index: append only. */
const NOT_GRANTED_REASONS = ['alreadyBootstrapped', 'taken', 'full'] as const;
/** Values of `why` in a `definitionRejected` result. Encoded by index: append only. */
const DEFINITION_REJECTION_REASONS = [
  'version',
  'exists',
  'definitions',
  'members',
  'capacity',
] as const;

/** Encodes [kind, revision, ...kind-specific fields]. */
export function applyResultToArray(result: ApplyResult): readonly unknown[] {
  const kind = KIND[result.kind];
  switch (result.kind) {
    case 'registered':
      return [
        kind,
        result.revision,
        result.generations,
        ...(result.replaced === undefined ? [] : [replacedToArray(result.replaced)]),
      ];
    case 'taken':
      return [kind, result.revision, holderToArray(result.holder)];
    case 'deregistered':
      return [kind, result.revision, result.existed];
    case 'expired':
    case 'updated':
      return [kind, result.revision, result.count];
    case 'generationNotCurrent':
      return [kind, result.revision, result.current];
    case 'tooManyInstances':
      return [kind, result.revision, result.limit];
    case 'revoked':
      return [kind, result.revision, result.existed];
    case 'notGranted':
      return [kind, result.revision, NOT_GRANTED_REASONS.indexOf(result.why)];
    case 'denied':
      return [kind, result.revision, PERMISSIONS.indexOf(result.permission), result.resource];
    case 'definitionWritten':
      return [kind, result.revision, result.version, statusToArray(result.status)];
    case 'definitionRejected':
      return [
        kind,
        result.revision,
        DEFINITION_REJECTION_REASONS.indexOf(result.why),
        result.version,
      ];
    case 'statusSet':
    case 'notFound':
    case 'requestIdReused':
    case 'granted':
    case 'unknownCaller':
      return [kind, result.revision];
  }
}

/** The inverse of applyResultToArray. Throws MalformedArrayError on any other input. */
export function applyResultFromArray(array: unknown): ApplyResult {
  const fields = asList(array, 'result');
  const at = revision(uintAt(fields, 1, 'result revision'));
  switch (fields[0]) {
    case KIND.registered:
      return {
        kind: 'registered',
        revision: at,
        generations: generationsOf(fields),
        ...(fields.length === 4 ? { replaced: replacedFrom(fields[3]) } : {}),
      };
    case KIND.taken:
      return { kind: 'taken', revision: at, holder: holderFrom(threeFields(fields)[2]) };
    case KIND.deregistered:
      return {
        kind: 'deregistered',
        revision: at,
        existed: flagAt(threeFields(fields), 2, 'existed'),
      };
    case KIND.expired:
      return { kind: 'expired', revision: at, count: uintAt(threeFields(fields), 2, 'count') };
    case KIND.generationNotCurrent: {
      const current = revision(uintAt(threeFields(fields), 2, 'current generation'));
      return { kind: 'generationNotCurrent', revision: at, current };
    }
    case KIND.tooManyInstances:
      return {
        kind: 'tooManyInstances',
        revision: at,
        limit: uintAt(threeFields(fields), 2, 'limit'),
      };
    case KIND.statusSet:
      return withoutPayload(fields, { kind: 'statusSet', revision: at });
    case KIND.updated:
      return { kind: 'updated', revision: at, count: uintAt(threeFields(fields), 2, 'count') };
    case KIND.notFound:
      return withoutPayload(fields, { kind: 'notFound', revision: at });
    case KIND.requestIdReused:
      return withoutPayload(fields, { kind: 'requestIdReused', revision: at });
    case KIND.granted:
      return withoutPayload(fields, { kind: 'granted', revision: at });
    case KIND.unknownCaller:
      return withoutPayload(fields, { kind: 'unknownCaller', revision: at });
    case KIND.revoked:
      return { kind: 'revoked', revision: at, existed: flagAt(threeFields(fields), 2, 'existed') };
    case KIND.notGranted:
      return {
        kind: 'notGranted',
        revision: at,
        why: enumAt(NOT_GRANTED_REASONS, threeFields(fields), 'reason'),
      };
    case KIND.denied: {
      const permission = enumAt(PERMISSIONS, asFields(fields, 4, 'result'), 'permission');
      return { kind: 'denied', revision: at, permission, resource: textAt(fields, 3, 'resource') };
    }
    default:
      return definitionResultFrom(fields, at);
  }
}

function definitionResultFrom(fields: Fields, at: Revision): ApplyResult {
  if (fields[0] === KIND.definitionWritten) {
    const version = uintAt(asFields(fields, 4, 'result'), 2, 'version');
    return { kind: 'definitionWritten', revision: at, version, status: statusFromArray(fields[3]) };
  }
  if (fields[0] !== KIND.definitionRejected) throw unknownKind(fields, 'result');
  const why = enumAt(DEFINITION_REJECTION_REASONS, asFields(fields, 4, 'result'), 'reason');
  return { kind: 'definitionRejected', revision: at, why, version: uintAt(fields, 3, 'version') };
}

function withoutPayload(fields: Fields, result: ApplyResult): ApplyResult {
  asFields(fields, 2, 'result');
  return result;
}

function threeFields(fields: Fields): Fields {
  return asFields(fields, 3, 'result');
}

function enumAt<T>(all: readonly T[], fields: Fields, what: string): T {
  const found = all[uintAt(fields, 2, what)];
  if (found === undefined) throw new MalformedArrayError(`${what}: unknown`);
  return found;
}

function generationsOf(fields: Fields): readonly Revision[] {
  const generations = asList(
    asFields(fields, fields.length === 4 ? 4 : 3, 'result')[2],
    'generations',
  );
  return generations.map((_, position) => revision(uintAt(generations, position, 'generation')));
}

function replacedToArray({ count, reported }: Replaced): readonly unknown[] {
  return [count, reported.map(holderToArray)];
}

function replacedFrom(value: unknown): Replaced {
  const fields = asFields(value, 2, 'replaced');
  return {
    count: uintAt(fields, 0, 'count'),
    reported: asList(fields[1], 'reported').map(holderFrom),
  };
}

function holderToArray(holder: Holder): readonly unknown[] {
  const { namespace, instanceId, serviceName, host, port, generation } = holder;
  return [namespace, instanceId, serviceName, host, port, generation];
}

function holderFrom(value: unknown): Holder {
  const fields = asFields(value, 6, 'holder');
  return {
    namespace: textAt(fields, 0, 'namespace'),
    instanceId: textAt(fields, 1, 'instance id'),
    serviceName: textAt(fields, 2, 'service name'),
    host: textAt(fields, 3, 'host'),
    port: uintAt(fields, 4, 'port'),
    generation: revision(uintAt(fields, 5, 'generation')),
  };
}
