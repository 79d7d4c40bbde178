// Reads the status of mirrors from their leases, and names the mirror of a mirrored instance.
import { DEFAULT_NAMESPACE } from '../lib/label.ts';
import {
  lagText,
  leaseId,
  MIRROR_KEY,
  MIRROR_SERVICE,
  type MirrorStatus,
  parseStatus,
} from '../lib/mirror-status.ts';
import {
  canSee,
  decodeInstance,
  hasMissedTtl,
  type InstanceRecord,
  type Registry,
  type View,
} from '../registry/index.ts';

/** Returns undefined unless the record is the lease of an active mirror. `nowMs` is Unix time. */
export function mirrorStatusOf(record: InstanceRecord, nowMs: number): MirrorStatus | undefined {
  if (record.serviceName !== MIRROR_SERVICE || hasMissedTtl(record)) return undefined;
  const metadata = Object.fromEntries(decodeInstance(record.encoded).metadata);
  return parseStatus(record.instanceId, metadata, nowMs - record.registeredAtMs);
}

interface Sources {
  readonly registry: Registry;
  readonly view: View | undefined;
  readonly nowMs: number;
}

/** Returns sentences to append to an explanation, or '' if the instance is not mirrored. */
export function mirrorNote(record: InstanceRecord, { registry, view, nowMs }: Sources): string {
  const name = decodeInstance(record.encoded).metadata.get(MIRROR_KEY);
  if (name === undefined || !record.instanceId.startsWith(`${name}:`)) return '';
  const origin = ` It comes from the mirror ${name}`;
  const ownership = ' Its status follows the source, so change it there.';
  if (!canSee(view, DEFAULT_NAMESPACE, MIRROR_SERVICE)) return `${origin}.${ownership}`;
  const lease = registry.get(DEFAULT_NAMESPACE, leaseId(name));
  const status = lease && mirrorStatusOf(lease, nowMs);
  if (status === undefined) return `${origin}, which is not running, so it gets no heartbeats.`;
  return `${origin}, which is ${status.state} with a lag of ${lagText(status.lagMs)}.${ownership}`;
}
