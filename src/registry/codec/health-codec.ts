// Encodes check results and missed-TTL state as positional arrays, for commands and stored
// records.
import { revision } from '../../lib/ids.ts';
import {
  uintAt,
  type Fields,
  asFields,
  asList,
  MalformedArrayError,
  textAt,
} from '../../lib/positional.ts';
import type { RegistrationRef, MissedTtlItem, CheckResultItem } from '../command.ts';
import type { CheckState, CheckStatus, RecordedResult, Health } from '../types.ts';

/** Stands for an undefined `removeAtMs`: the instance has not missed its TTL. */
const NO_REMOVAL = 0;
/** Indexed by the stored number. `warning` requires command level 12. */
const STATUSES: readonly (CheckStatus | undefined)[] = [
  undefined,
  'healthy',
  'unhealthy',
  'warning',
];
const RESULT_FIELDS = 5;

export function refToArray(ref: RegistrationRef): readonly unknown[] {
  return [ref.namespace, ref.instanceId, ref.generation];
}

/** Reads the namespace, instance id and generation from the first three fields. */
export function refFromFields(fields: Fields): RegistrationRef {
  return {
    namespace: textAt(fields, 0, 'namespace'),
    instanceId: textAt(fields, 1, 'instance id'),
    generation: revision(uintAt(fields, 2, 'generation')),
  };
}

export function checkResultToArray(item: CheckResultItem): readonly unknown[] {
  return [...refToArray(item), item.check, ...resultToFields(item)];
}

export function checkResultFromArray(array: unknown): CheckResultItem {
  const fields = asFields(array, 4 + RESULT_FIELDS, 'check result');
  const check = textAt(fields, 3, 'check name');
  return { ...refFromFields(fields), check, ...resultFromFields(fields, 4) };
}

export function missedTtlToArray(item: MissedTtlItem): readonly unknown[] {
  return [...refToArray(item), item.removeAtMs ?? NO_REMOVAL];
}

export function missedTtlFromArray(array: unknown): MissedTtlItem {
  const fields = asFields(array, 4, 'missed-TTL item');
  return { ...refFromFields(fields), removeAtMs: removalTimeAt(fields, 3) };
}

/** Encodes [removeAtMs, checks, failingSinceMs]. The last is omitted if no check fails. */
export function healthToArray(health: Health): readonly unknown[] {
  const { removeAtMs = NO_REMOVAL, checks, failingSinceMs } = health;
  const states = checks.map(checkToArray);
  return failingSinceMs === undefined ? [removeAtMs, states] : [removeAtMs, states, failingSinceMs];
}

/** The inverse of healthToArray. Throws MalformedArrayError on any other input. */
export function healthFromArray(array: unknown): Health {
  const all = asList(array, 'health');
  const fields = asFields(all, all.length === 3 ? 3 : 2, 'health');
  return {
    removeAtMs: removalTimeAt(fields, 0),
    checks: asList(fields[1], 'checks').map(checkFromArray),
    failingSinceMs: fields.length === 3 ? uintAt(fields, 2, 'failing since') : undefined,
  };
}

function removalTimeAt(fields: Fields, at: number): number | undefined {
  const removeAtMs = uintAt(fields, at, 'removal time');
  return removeAtMs === NO_REMOVAL ? undefined : removeAtMs;
}

/**
 * Encodes [name, ...result, options]. The result is omitted if there is none. The options, [TTL,
 * removal timeout, failing since] with nil for undefined, are omitted if all are undefined; they
 * require command level 12.
 */
function checkToArray({ name, result, ttlMs, removal }: CheckState): readonly unknown[] {
  const fields = result === undefined ? [name] : [name, ...resultToFields(result)];
  if (ttlMs === undefined && removal === undefined) return fields;
  return [...fields, [ttlMs ?? null, removal?.afterMs ?? null, removal?.failingSinceMs ?? null]];
}

function checkFromArray(array: unknown): CheckState {
  const all = asList(array, 'check');
  const hasOptions = Array.isArray(all.at(-1));
  const hasResult = all.length > 2;
  const fields = asFields(all, (hasResult ? 1 + RESULT_FIELDS : 1) + Number(hasOptions), 'check');
  const name = textAt(fields, 0, 'check name');
  const check = { name, result: hasResult ? resultFromFields(fields, 1) : undefined };
  if (!hasOptions) return check;
  const options = asFields(all.at(-1), 3, 'check options');
  const [ttlMs, afterMs, failingSinceMs] = options.map((value, at) =>
    value === null ? undefined : uintAt(options, at, 'check option'),
  );
  return {
    ...check,
    ...(ttlMs === undefined ? {} : { ttlMs }),
    ...(afterMs === undefined ? {} : { removal: { afterMs, failingSinceMs } }),
  };
}

export const checkStatusToNumber = (status: CheckStatus): number => STATUSES.indexOf(status);

export function checkStatusAt(fields: Fields, at: number): CheckStatus {
  const number = uintAt(fields, at, 'status');
  const status = STATUSES[number];
  if (status === undefined) throw new MalformedArrayError(`check status: unknown value ${number}`);
  return status;
}

function resultToFields(result: RecordedResult): readonly unknown[] {
  const { status, output, sinceMs, checkedAtMs, nodeId } = result;
  return [checkStatusToNumber(status), output, sinceMs, checkedAtMs, nodeId];
}

function resultFromFields(fields: Fields, at: number): RecordedResult {
  return {
    status: checkStatusAt(fields, at),
    output: textAt(fields, at + 1, 'output'),
    sinceMs: uintAt(fields, at + 2, 'since'),
    checkedAtMs: uintAt(fields, at + 3, 'checked at'),
    nodeId: textAt(fields, at + 4, 'node id'),
  };
}
