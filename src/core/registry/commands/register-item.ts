// Turns a requested instance into the item of a register command. The rules for its fields are in
// model/instance.
import {
  MAX_REPEATED_TAG_BYTES,
  parseDetails,
  repeatedTagBytes,
} from '../../../shared/model/consul/details.ts';
import type { InstanceBody } from '../../../shared/model/instance/instance-body.ts';
import { type InstanceInput, parseBody } from '../../../shared/model/instance/instance-rules.ts';
import type { RecordLimits } from '../../../shared/model/instance/record-limits.ts';
import { invalidArgument } from '../../../shared/model/protocol/registry-error.ts';
import { checkCount } from '../../../shared/model/values/text.ts';
import { encodeBody } from '../instance/instance-codec.ts';
import { summarizeBody } from '../model/command-level.ts';
import type { RegisterItem } from '../model/command.ts';
import type { Lifecycle } from '../instance/types.ts';

/** Enum values of rollcall.v1.Status. */
const STATUS = {
  unspecified: 0,
  starting: 1,
  healthy: 2,
  unhealthy: 3,
  draining: 4,
} as const;
/** Indexed by rollcall.v1.Instance.Lifecycle value. */
const LIFECYCLES: readonly (Lifecycle | undefined)[] = [
  undefined,
  'serving',
  'starting',
  'draining',
];

/** Throws invalidArgument, with a field path below `path`. */
export function parseInstance(
  path: string,
  input: InstanceInput,
  limits: RecordLimits,
): RegisterItem {
  const body = parseBody(path, input, limits);
  const lifecycle = parseLifecycle(path, input);
  const encoded = encodeBody(body);
  checkCount(path, encoded.length, 'bytes', limits.recordBytes);
  const { namespace, serviceName, instanceId, ttlMs } = body;
  checkRepeatedTags(`${path}.tags`, body, limits.recordBytes - encoded.length, limits);
  const summary = summarizeBody(body);
  return { namespace, serviceName, instanceId, lifecycle, ttlMs, body: encoded, ...summary };
}

/** The Consul-compatible API lists tags as `origin.details` repeats them, so those count too. */
function checkRepeatedTags(
  field: string,
  { origin, tags }: InstanceBody,
  freeBytes: number,
  limits: RecordLimits,
): void {
  const positions = origin?.agent ? parseDetails(origin)?.tags : undefined;
  if (positions === undefined) return;
  checkCount(field, positions.length, 'tags including repeated ones', limits.tags);
  const maxBytes = Math.min(freeBytes, MAX_REPEATED_TAG_BYTES);
  checkCount(field, repeatedTagBytes(positions, tags), 'bytes of repeated tags', maxBytes);
}

/** Returns `lifecycle`, or derives it from `status` if it is unspecified. */
function parseLifecycle(path: string, input: InstanceInput): Lifecycle {
  if (input.lifecycle === 0) return lifecycleOfStatus(`${path}.status`, input.status) ?? 'serving';
  const lifecycle = LIFECYCLES[input.lifecycle];
  if (lifecycle !== undefined) return lifecycle;
  throw invalidArgument(`${path}.lifecycle`, `${input.lifecycle} is not a Lifecycle`);
}

/**
 * Maps a requested status to a lifecycle; undefined for STATUS_UNSPECIFIED. Rejects UNHEALTHY and
 * unknown values.
 */
export function lifecycleOfStatus(field: string, status: number): Lifecycle | undefined {
  switch (status) {
    case STATUS.unspecified:
      return undefined;
    case STATUS.healthy:
      return 'serving';
    case STATUS.starting:
      return 'starting';
    case STATUS.draining:
      return 'draining';
    case STATUS.unhealthy:
      throw invalidArgument(field, 'UNHEALTHY is derived and cannot be set');
    default:
      throw invalidArgument(field, `${status} is not a Status`);
  }
}
