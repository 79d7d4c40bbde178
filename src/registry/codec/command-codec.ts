// Encodes commands as positional arrays for the Raft log and the peer protocol. Each array starts
// with the required command level (command-level.ts), because a state machine cannot skip a command
// that it does not understand.
import { assert, InvariantError } from '../../lib/assert.ts';
import { revision } from '../../lib/ids.ts';
import {
  bytesAt,
  copyAt,
  uintAt,
  type Fields,
  asFields,
  flagAt,
  asList,
  isMarked,
  MalformedArrayError,
  pack,
  packView,
  textAt,
  unknownKind,
  unpack,
} from '../../lib/positional.ts';
import {
  EXACT_TEXT_LEVEL,
  levelOfCommand,
  JOURNAL_LEVEL,
  NEWEST_LEVEL,
  requireKnownLevel,
} from '../command-level.ts';
import type { Command, CommandBody, Expire, RegisterItem } from '../command.ts';
import { deleteFromFields, putFromFields, putToFields } from './definition-codec.ts';
import { accessCommandFromFields, accessCommandToFields } from './grant-command-codec.ts';
import {
  refFromFields,
  refToArray,
  missedTtlFromArray,
  missedTtlToArray,
  checkResultFromArray,
  checkResultToArray,
  checkStatusAt,
  checkStatusToNumber,
} from './health-codec.ts';
import { LIFECYCLE_NUMBER, lifecycleFromNumber } from './lifecycle.ts';
import { hashRecord, hashText } from '../state-hash.ts';

/** The number that encodes each kind of command in the log. */
const KIND = {
  register: 1,
  registerBatch: 2,
  deregister: 3,
  setStatus: 4,
  expire: 5,
  recordChecks: 6,
  markMissedTtl: 7,
  allocateVirtualAddresses: 8,
  makeGrant: 9,
  changeGrant: 10,
  revokeGrant: 11,
  putDefinition: 12,
  deleteDefinition: 13,
  reportCheck: 14,
  setAgentMaintenance: 15,
} as const;
/** Encodings for setStatus. UNCHANGED applies to both fields, ON and OFF to maintenance. */
const UNCHANGED = 0;
const MAINTENANCE_ON = 1;
const MAINTENANCE_OFF = 2;

/**
 * Releases up to 0.3.0 drop a byte order mark from a long string when they decode an entry. Every
 * version must apply an entry alike, so that is part of the format, and the encoder adds a mark.
 */
const unescapeMark = (text: string): string => text.slice(1);
const escapeMark = (text: string): string =>
  (isMarked(text) ? `\ufeff${text}` : text).toWellFormed();

/** Those releases cannot load a record with such a string, so they must not be given one. */
const dropMarks = (text: string): string =>
  (isMarked(text) ? text.replace(/^\ufeff+/, '') || '\ufeff' : text).toWellFormed();

/**
 * Encodes the payload of a log entry for a cluster at `level`. Throws InvariantError if a header
 * time is not a whole number of milliseconds.
 */
export function encodeCommand(command: Command, level = NEWEST_LEVEL): Uint8Array {
  const { registryTimeMs, unixTimeMs, actor, from, grant, requestId, limits } = command.header;
  assert(Number.isSafeInteger(registryTimeMs), 'registry time is not a whole number');
  assert(Number.isSafeInteger(unixTimeMs), 'unix time is not a whole number');
  const body = commandBodyToArray(command.body);
  const fields = [
    levelOfCommand(command),
    registryTimeMs,
    unixTimeMs,
    actor,
    requestId,
    command.fingerprint,
    body,
    limits.maxInstances,
    limits.maxRememberedAnswers,
    limits.rememberAnswersMs,
    ...(from === '' && grant === undefined ? [] : [from]),
    ...(grant === undefined ? [] : [grant]),
  ];
  return pack(fields, level < EXACT_TEXT_LEVEL ? dropMarks : escapeMark);
}

/**
 * Decodes the payload of a log entry. Throws UnknownFormatError if a newer version wrote it, and
 * InvariantError if it is otherwise unreadable: the log is checksummed, so corruption is ruled out.
 */
export function decodeCommand(bytes: Uint8Array): Command {
  try {
    return commandFromFields(asList(unpack(bytes, unescapeMark), 'command'));
  } catch (cause) {
    if (!(cause instanceof MalformedArrayError)) throw cause;
    const error = new InvariantError(`log entry is not a valid command: ${cause.message}`);
    error.cause = cause;
    throw error;
  }
}

function commandFromFields(array: Fields): Command {
  const level = requireKnownLevel(uintAt(array, 0, 'command level'), 'a log entry');
  const length = level >= JOURNAL_LEVEL ? Math.min(Math.max(array.length, 10), 12) : 10;
  const fields = asFields(array, length, 'command');
  return {
    header: {
      registryTimeMs: uintAt(fields, 1, 'registry time'),
      unixTimeMs: uintAt(fields, 2, 'unix time'),
      actor: textAt(fields, 3, 'actor'),
      from: length > 10 ? textAt(fields, 10, 'origin') : '',
      ...(length > 11 ? { grant: revision(uintAt(fields, 11, 'grant')) } : {}),
      requestId: textAt(fields, 4, 'request id'),
      limits: {
        maxInstances: uintAt(fields, 7, 'max instances'),
        maxRememberedAnswers: uintAt(fields, 8, 'deduplication table size'),
        rememberAnswersMs: uintAt(fields, 9, 'deduplication window'),
      },
    },
    fingerprint: textAt(fields, 5, 'fingerprint'),
    // No copy is needed: apply retains no reference to these bytes.
    body: commandBodyFromArray(fields[6], bytesAt),
  };
}

/** Encodes the body for the log, the peer protocol and the fingerprint. */
export function commandBodyToArray(body: CommandBody): readonly unknown[] {
  switch (body.kind) {
    case 'register':
      return [
        KIND.register,
        itemToArray(body.item),
        body.ifGeneration,
        ...(body.ifAbsent === true ? [true] : []),
      ];
    case 'registerBatch':
      return [KIND.registerBatch, body.items.map(itemToArray)];
    case 'deregister':
      return [KIND.deregister, body.namespace, body.instanceId, body.generation, body.reason];
    case 'setStatus':
      return [
        KIND.setStatus,
        body.namespace,
        body.instanceId,
        body.generation,
        body.lifecycle === undefined ? UNCHANGED : LIFECYCLE_NUMBER[body.lifecycle],
        maintenanceToNumber(body.maintenance),
        body.reason,
      ];
    case 'reportCheck':
      return [
        KIND.reportCheck,
        ...refToArray(body),
        body.check,
        checkStatusToNumber(body.status),
        body.output,
      ];
    case 'setAgentMaintenance':
      return [
        KIND.setAgentMaintenance,
        body.namespace,
        body.agent,
        body.keepsFlag ?? body.reason ?? null,
      ];
    case 'expire':
      return [
        KIND.expire,
        body.items.map(refToArray),
        ...(body.reason === undefined ? [] : [body.reason]),
      ];
    case 'recordChecks':
      return [KIND.recordChecks, body.items.map(checkResultToArray)];
    case 'markMissedTtl':
      return [KIND.markMissedTtl, body.items.map(missedTtlToArray)];
    case 'allocateVirtualAddresses':
      return [KIND.allocateVirtualAddresses, body.range.first, body.range.bits];
    case 'makeGrant':
    case 'changeGrant':
    case 'revokeGrant':
      return [KIND[body.kind], ...accessCommandToFields(body)];
    case 'putDefinition':
      return [KIND.putDefinition, ...putToFields(body)];
    case 'deleteDefinition':
      return [
        KIND.deleteDefinition,
        body.namespace,
        body.name,
        ...(body.ifVersion === undefined ? [] : [body.ifVersion]),
      ];
  }
}

function itemToArray(item: RegisterItem): readonly unknown[] {
  const { namespace, serviceName, instanceId, ttlMs, body, checks, level } = item;
  const fields = [
    namespace,
    serviceName,
    instanceId,
    LIFECYCLE_NUMBER[item.lifecycle],
    ttlMs,
    body,
  ];
  // Level 9 is encoded as `true`.
  if (level !== undefined) return [...fields, checks ?? [], level === 9 || level];
  return checks === undefined ? fields : [...fields, checks];
}

function maintenanceToNumber(maintenance: boolean | undefined): number {
  if (maintenance === undefined) return UNCHANGED;
  return maintenance ? MAINTENANCE_ON : MAINTENANCE_OFF;
}

/**
 * The inverse of commandBodyToArray. Throws MalformedArrayError on any other input. `bodyAt`
 * decides whether instance bodies are copied or are views of the source buffer.
 */
export function commandBodyFromArray(array: unknown, bodyAt: typeof copyAt = copyAt): CommandBody {
  const fields = asList(array, 'command body');
  switch (fields[0]) {
    case KIND.register:
      return registerFromFields(asFields(fields, fields.length === 4 ? 4 : 3, 'register'), bodyAt);
    case KIND.registerBatch: {
      const items = asList(asFields(fields, 2, 'registerBatch')[1], 'registerBatch items');
      return { kind: 'registerBatch', items: items.map((item) => itemFromArray(item, bodyAt)) };
    }
    case KIND.deregister:
      return deregisterFromFields(asFields(fields, 5, 'deregister'));
    case KIND.setStatus:
      return setStatusFromFields(asFields(fields, 7, 'setStatus'));
    case KIND.reportCheck:
      return reportFromFields(asFields(fields, 7, 'reportCheck'));
    case KIND.setAgentMaintenance:
      return agentMaintenanceFromFields(asFields(fields, 4, 'setAgentMaintenance'));
    case KIND.expire:
      return expireFromFields(asFields(fields, fields.length === 3 ? 3 : 2, 'expire'));
    case KIND.recordChecks: {
      const items = asList(asFields(fields, 2, 'recordChecks')[1], 'check results');
      return { kind: 'recordChecks', items: items.map(checkResultFromArray) };
    }
    case KIND.markMissedTtl: {
      const items = asList(asFields(fields, 2, 'markMissedTtl')[1], 'missed-TTL items');
      return { kind: 'markMissedTtl', items: items.map(missedTtlFromArray) };
    }
    case KIND.allocateVirtualAddresses:
      return allocateFromFields(asFields(fields, 3, 'allocateVirtualAddresses'));
    case KIND.makeGrant:
      return accessCommandFromFields('makeGrant', fields);
    case KIND.changeGrant:
      return accessCommandFromFields('changeGrant', fields);
    case KIND.revokeGrant:
      return accessCommandFromFields('revokeGrant', fields);
    case KIND.putDefinition:
      return putFromFields(fields);
    case KIND.deleteDefinition:
      return deleteFromFields(fields);
    default:
      throw unknownKind(fields, 'command body');
  }
}

function registerFromFields(fields: Fields, bodyAt: typeof copyAt): CommandBody {
  const ifGeneration = revision(uintAt(fields, 2, 'if_generation'));
  const item = itemFromArray(fields[1], bodyAt);
  const register = { kind: 'register', item, ifGeneration } as const;
  if (fields.length === 3) return register;
  if (!flagAt(fields, 3, 'if_absent')) throw new MalformedArrayError('if_absent: must be true');
  return { ifAbsent: true, ...register };
}

function allocateFromFields(fields: Fields): CommandBody {
  const first = uintAt(fields, 1, 'first address');
  return { kind: 'allocateVirtualAddresses', range: { first, bits: uintAt(fields, 2, 'bits') } };
}

function deregisterFromFields(fields: Fields): CommandBody {
  return {
    kind: 'deregister',
    namespace: textAt(fields, 1, 'namespace'),
    instanceId: textAt(fields, 2, 'instance id'),
    generation: revision(uintAt(fields, 3, 'generation')),
    reason: textAt(fields, 4, 'reason'),
  };
}

function setStatusFromFields(fields: Fields): CommandBody {
  const lifecycle = uintAt(fields, 4, 'lifecycle');
  return {
    kind: 'setStatus',
    namespace: textAt(fields, 1, 'namespace'),
    instanceId: textAt(fields, 2, 'instance id'),
    generation: revision(uintAt(fields, 3, 'generation')),
    lifecycle: lifecycle === UNCHANGED ? undefined : lifecycleFromNumber(lifecycle),
    maintenance: maintenanceFromNumber(uintAt(fields, 5, 'maintenance')),
    reason: textAt(fields, 6, 'reason'),
  };
}

function reportFromFields(fields: Fields): CommandBody {
  return {
    kind: 'reportCheck',
    ...refFromFields(fields.slice(1)),
    check: textAt(fields, 4, 'check name'),
    status: checkStatusAt(fields, 5),
    output: textAt(fields, 6, 'output'),
  };
}

function agentMaintenanceFromFields(fields: Fields): CommandBody {
  return {
    kind: 'setAgentMaintenance',
    namespace: textAt(fields, 1, 'namespace'),
    agent: textAt(fields, 2, 'agent'),
    reason: fields[3] === null || fields[3] === true ? undefined : textAt(fields, 3, 'reason'),
    ...(fields[3] === true && { keepsFlag: true }),
  };
}

function itemFromArray(array: unknown, bodyAt: typeof copyAt): RegisterItem {
  const all = asList(array, 'register item');
  const fields = asFields(all, Math.min(Math.max(all.length, 6), 8), 'register item');
  const item = {
    namespace: textAt(fields, 0, 'namespace'),
    serviceName: textAt(fields, 1, 'service name'),
    instanceId: textAt(fields, 2, 'instance id'),
    lifecycle: lifecycleFromNumber(uintAt(fields, 3, 'lifecycle')),
    ttlMs: uintAt(fields, 4, 'ttl'),
    body: bodyAt(fields, 5, 'instance body'),
  };
  if (fields.length === 6) return item;
  const checks = asList(fields[6], 'check names');
  const level = fields[7];
  if (checks.length === 0 && level === 12) return { level, ...item };
  if (checks.length === 0) throw new MalformedArrayError('check names: must not be empty');
  const checked = { checks: checks.map((_, at) => textAt(checks, at, 'check name')), ...item };
  if (fields.length === 7) return checked;
  if (level === true || level === 12) return { level: level === true ? 9 : level, ...checked };
  throw new MalformedArrayError('register item: unknown level');
}

function expireFromFields(fields: Fields): Expire {
  const items = asList(fields[1], 'expire items').map((item) =>
    refFromFields(asFields(item, 3, 'expire item')),
  );
  if (fields.length === 2) return { kind: 'expire', items };
  const reason = textAt(fields, 2, 'expiry reason');
  if (reason !== 'checks_failed') throw new MalformedArrayError('expiry reason: unknown');
  return { kind: 'expire', items, reason };
}

function maintenanceFromNumber(value: number): boolean | undefined {
  if (value === UNCHANGED) return undefined;
  if (value === MAINTENANCE_ON || value === MAINTENANCE_OFF) return value === MAINTENANCE_ON;
  throw new MalformedArrayError(`maintenance: unknown value ${value}`);
}

/**
 * Returns a 16-digit hex hash of the body that the client sent. Times, actor and request_id are
 * excluded, so a retry has the same fingerprint.
 */
export function fingerprintOf(body: CommandBody): string {
  const scan = { revision: revision(0), instanceIds: [] };
  const sent = body.kind === 'putDefinition' ? { ...body, scan, memberLimit: 0 } : body;
  return hashText(hashRecord('fingerprint', packView(commandBodyToArray(sent))));
}
