// Encodes check results and missed-TTL state as positional arrays, for commands and stored
// records.
import {
  added,
  type Codec,
  enumeration,
  independent,
  indexed,
  type Layout,
  list,
  literal,
  maybe,
  optional,
  revisionField,
  struct,
  text,
  uint,
} from '../../../shared/msgpack/codec.ts';
import { asList, asText } from '../../../shared/msgpack/positional.ts';
import type { RegistrationRef } from '../model/command.ts';
import type {
  CheckState,
  CheckStatus,
  Failure,
  Finding,
  Health,
  RecordedResult,
} from '../instance/types.ts';

/** `warning` requires command level 12. */
export const checkStatusField = enumeration<CheckStatus>({ healthy: 1, unhealthy: 2, warning: 3 });

/** Undefined if the instance has not missed its TTL. */
export const removalTimeField = maybe(uint, 0);

export const refLayout: Layout<RegistrationRef> = {
  namespace: text,
  instanceId: text,
  generation: revisionField,
};

export const checkResultLayout: Layout<RecordedResult> = {
  status: checkStatusField,
  output: text,
  sinceMs: uint,
  checkedAtMs: uint,
  nodeId: text,
  body: optional(text),
};

const checkResult = struct<RecordedResult>('check result', checkResultLayout);
const option = maybe(uint);
const options = struct('check options', {
  ttlMs: option,
  afterMs: option,
  failingSinceMs: option,
  registeredFrom: optional(text),
});

/**
 * [name, ...result, options]. The result is omitted if there is none. The options are omitted if
 * all are undefined; they require command level 12.
 */
const check: Codec<CheckState> = {
  encode({ name, result, ttlMs, removal, registeredFrom }) {
    const fields = result === undefined ? [name] : [name, ...checkResult.encode(result)];
    if (ttlMs === undefined && removal === undefined && registeredFrom === undefined) return fields;
    const { afterMs, failingSinceMs } = removal ?? {};
    return [...fields, options.encode({ ttlMs, afterMs, failingSinceMs, registeredFrom })];
  },
  decode(wire, what) {
    const [name, ...rest] = asList(wire, what);
    const last = Array.isArray(rest.at(-1)) ? options.decode(rest.pop()) : undefined;
    const result = rest.length > 0 ? checkResult.decode(rest) : undefined;
    const state = { name: asText(name, 'check name'), result };
    if (last === undefined) return state;
    const { ttlMs, afterMs, failingSinceMs, registeredFrom } = last;
    return {
      ...state,
      ...(ttlMs === undefined ? {} : { ttlMs }),
      ...(afterMs === undefined ? {} : { removal: { afterMs, failingSinceMs } }),
      ...(registeredFrom === undefined ? {} : { registeredFrom }),
    };
  },
};

export const healthCodec = struct<Health>('health', {
  removeAtMs: removalTimeField,
  checks: list(check),
  failingSinceMs: added(uint, undefined),
  failure: independent(
    struct<Failure>('failure', {
      kind: indexed([
        'failed',
        'restored',
        'superseded',
        'stopped',
        'mirrored',
        'demoted',
        'crashed',
      ]),
      atMs: uint,
      windowMs: uint,
      finding: independent(indexed<Finding>(['accepts', 'unknown', 'refuses'])),
      wasReached: independent(literal(true)),
      extendedMs: independent(uint),
      isContested: independent(literal(true)),
      isProvisional: independent(literal(true)),
      isConnected: independent(literal(true)),
    }),
  ),
  isUnverified: independent(literal(true)),
});
