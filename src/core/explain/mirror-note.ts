// Reads the status of mirrors from their leases, and names the mirrors of instances and services.
import { DEFAULT_NAMESPACE } from '../../shared/model/values/label.ts';
import {
  leaseId,
  MIRROR_KEY,
  MIRROR_SERVICE,
  mirrorNameOf,
  mirrorStateText,
  type MirrorStatus,
  parseStatus,
} from '../../shared/model/mirror/mirror-status.ts';
import { printable } from '../../shared/text/printable.ts';
import {
  canSee,
  decodeInstance,
  hasMissedTtl,
  type InstanceRecord,
  type PastChange,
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

const mirrorOf = ({ instanceId, encoded }: InstanceRecord): string | undefined =>
  instanceId.includes(':')
    ? mirrorNameOf(instanceId, decodeInstance(encoded).metadata.get(MIRROR_KEY))
    : undefined;

/** For example `the mirror west, which is not running`. The state needs the read permission. */
function mirrorText(name: string, { registry, view, nowMs }: Sources): string {
  if (!canSee(view, DEFAULT_NAMESPACE, MIRROR_SERVICE)) return `the mirror ${name}`;
  const lease = registry.get(DEFAULT_NAMESPACE, leaseId(name));
  const state = mirrorStateText(lease && mirrorStatusOf(lease, nowMs));
  return printable(`the mirror ${name}, which is ${state}`);
}

/** Returns sentences to append to an explanation, or '' if the instance is not mirrored. */
export function mirrorNote(record: InstanceRecord, sources: Sources): string {
  const name = mirrorOf(record);
  if (name === undefined) return '';
  const remedy = hasMissedTtl(record)
    ? "The mirror sends this instance's heartbeats, but only while the mirror is in sync with the source cluster."
    : 'Its status follows the source, so change it there.';
  return ` It comes from ${mirrorText(name, sources)}. ${remedy}`;
}

/** Returns a sentence to append to the description of a removal, or '' if it was not mirrored. */
export function removedMirrorNote(removal: PastChange | undefined, sources: Sources): string {
  const name = removal?.before && mirrorOf(removal.before);
  return name === undefined ? '' : ` It came from ${mirrorText(name, sources)}.`;
}

/** Returns a sentence for each mirror of the given instances of a service. */
export function serviceMirrorNotes(
  records: readonly InstanceRecord[],
  sources: Sources,
): readonly string[] {
  // The ids of a mirror's records share a prefix, so only one record for each prefix is decoded.
  const samples = new Map(records.map((one) => [one.instanceId.split(':', 1)[0], one]));
  return [...samples.values()]
    .flatMap((one) => mirrorOf(one) ?? [])
    .map((name) => `It has instances from ${mirrorText(name, sources)}.`);
}

/**
 * Returns a sentence if a failover service comes from a mirror that is not synced, else ''.
 * `sample` is a current or former instance of the service.
 */
export function failoverMirrorNote(
  service: string,
  sample: InstanceRecord | undefined,
  sources: Sources,
): string {
  const { registry, view, nowMs } = sources;
  if (!canSee(view, DEFAULT_NAMESPACE, MIRROR_SERVICE)) return '';
  const leaseOf = (name: string) => registry.get(DEFAULT_NAMESPACE, leaseId(name));
  // A mirror that has never synced is known only by the suffix that it gives to service names.
  const suffixes = [...service.matchAll(/-/g)].map(({ index }) => service.slice(index + 1));
  const name = sample ? mirrorOf(sample) : suffixes.find((one) => leaseOf(one) !== undefined);
  if (name === undefined) return '';
  const lease = leaseOf(name);
  if (lease && mirrorStatusOf(lease, nowMs)?.state === 'synced') return '';
  return `The failover service ${service} comes from ${mirrorText(name, sources)}.`;
}
