// Encodes commands as positional arrays for the Raft log and the peer protocol. Each array starts
// with the required command level (command-level.ts), because a state machine cannot skip a command
// that it does not understand.
import { SHARES_LEVEL, JOURNAL_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { assert, InvariantError } from '../../../shared/lib/assert.ts';
import type { ArrayCodec } from '../../../shared/msgpack/codec.ts';
import { revision } from '../../../shared/lib/ids.ts';
import {
  type Fields,
  asFields,
  asList,
  isMarked,
  MalformedArrayError,
  pack,
  packView,
  unpack,
  asText,
  asUint,
} from '../../../shared/msgpack/positional.ts';
import { requireKnownLevel } from '../model/command-level.ts';
import type { Command, CommandBody } from '../model/command.ts';
import { bodyCodec, levelOfCommand, registerItems, specOf } from './command-table.ts';
import { hashRecord, hashText } from '../model/state-hash.ts';

/**
 * Releases up to 0.3.0 drop a byte order mark from a long string when they decode an entry. Every
 * version must apply an entry alike, so that is part of the format, and the encoder adds a mark.
 */
const unescapeMark = (text: string): string => text.slice(1);
const escapeMark = (text: string): string =>
  (isMarked(text) ? `\ufeff${text}` : text).toWellFormed();

/** No grant has this id, because revisions start at 1. */
const NO_GRANT = 0;

/**
 * Encodes the payload of a log entry. Throws InvariantError if a header time is
 * not a whole number of milliseconds.
 */
export function encodeCommand(command: Command): Uint8Array {
  const { registryTimeMs, unixTimeMs, actor, from, grant, requestId, limits } = command.header;
  assert(Number.isSafeInteger(registryTimeMs), 'registry time is not a whole number');
  assert(Number.isSafeInteger(unixTimeMs), 'unix time is not a whole number');
  const body = bodyCodec.encode(command.body);
  const fields = [
    levelOfCommand(command),
    registryTimeMs,
    unixTimeMs,
    actor,
    requestId,
    command.fingerprint,
    body,
    limits.maxInstances,
    limits.dedupEntries,
    limits.dedupWindowMs,
  ];
  if (limits.reserveShares) fields.push(from, grant ?? NO_GRANT, 1);
  else if (grant !== undefined) fields.push(from, grant);
  else if (from !== '') fields.push(from);
  return pack(fields, escapeMark);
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
  const level = requireKnownLevel(asUint(array[0], 'command level'), 'a log entry');
  const maxLength = level >= SHARES_LEVEL ? 13 : level >= JOURNAL_LEVEL ? 12 : 10;
  const fields = asFields(array, 10, 'command', maxLength);
  const { length } = fields;
  const hasGrant = length === 12 || (length > 12 && fields[11] !== NO_GRANT);
  return {
    header: {
      registryTimeMs: asUint(fields[1], 'registry time'),
      unixTimeMs: asUint(fields[2], 'unix time'),
      actor: asText(fields[3], 'actor'),
      from: length > 10 ? asText(fields[10], 'origin') : '',
      ...(hasGrant ? { grant: revision(asUint(fields[11], 'grant')) } : {}),
      requestId: asText(fields[4], 'request id'),
      limits: {
        maxInstances: asUint(fields[7], 'max instances'),
        dedupEntries: asUint(fields[8], 'deduplication table size'),
        dedupWindowMs: asUint(fields[9], 'deduplication window'),
        ...(length > 12 && { reserveShares: asUint(fields[12], 'reserved shares') > 0 }),
      },
    },
    fingerprint: asText(fields[5], 'fingerprint'),
    // No copy is needed: apply retains no reference to these bytes.
    body: bodyCodec.decode(fields[6]),
  };
}

/** For the peer protocol. Copies instance bodies, so that they do not retain the whole message. */
export const commandBodyCodec: ArrayCodec<CommandBody> = {
  encode: bodyCodec.encode,
  decode(wire) {
    const body = bodyCodec.decode(wire);
    const items: readonly { body: Uint8Array }[] = registerItems(body);
    for (const item of items) item.body = new Uint8Array(item.body);
    return body;
  },
};

/**
 * Returns a 16-digit hex hash of the body that the client sent. Times, actor and request_id are
 * excluded, so a retry has the same fingerprint.
 */
export function fingerprintOf(body: CommandBody): string {
  const sent = specOf(body).asSent?.(body) ?? body;
  return hashText(hashRecord('fingerprint', packView(bodyCodec.encode(sent))));
}
