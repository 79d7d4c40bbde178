// Presents an instance together with the stored node that it is on.
import { recordEntry } from '../format/entries.ts';
import { SERF_CHECK } from '../format/entry-checks.ts';
import type { ConsulCheck, HealthEntry } from '../format/entry-types.ts';
import type { ConsulSettings } from '../../../shared/config/consul-settings.ts';
import { NODE_CHECK } from '../../../shared/model/consul/stored-node.ts';
import {
  canSeeInstance,
  type CheckState,
  type InstanceRecord,
  type Registry,
  type View,
} from '../../../core/registry/index.ts';

export type EntryFormat = Pick<ConsulSettings, 'datacenter'>;

/**
 * A record keeps the node that it was first shown with, because a large response may encode it
 * twice. The registry replaces the record when its node changes.
 */
const nodes = new WeakMap<InstanceRecord, InstanceRecord | undefined>();
/** The instances of a node share its entry. It is weakly held, so it needs no limit of its own. */
const nodeEntries = new WeakMap<InstanceRecord, WeakMap<EntryFormat, WeakRef<HealthEntry>>>();
/** The checks of stored nodes that have Notes or Output, mapped to their form without those. */
const redactedChecks = new WeakMap<ConsulCheck, ConsulCheck>();

/** Names the revision of the record's stored node. Undefined if it is on none. */
export const nodeCheckOf = (record: InstanceRecord | undefined): CheckState | undefined =>
  record?.health?.checks.find(({ name }) => name === NODE_CHECK);

const storedNodeOf = (registry: Registry, record: InstanceRecord): InstanceRecord | undefined =>
  nodeCheckOf(record) && nodes.getOrInsertComputed(record, () => registry.agents.nodeOf(record));

export function joinedEntry(
  registry: Registry,
  record: InstanceRecord,
  format: EntryFormat,
): HealthEntry {
  const node = storedNodeOf(registry, record);
  return recordEntry(record, format.datacenter, node && nodeEntry(node, format));
}

export function nodeEntry(node: InstanceRecord, format: EntryFormat): HealthEntry {
  const byFormat = nodeEntries.get(node) ?? new WeakMap<EntryFormat, WeakRef<HealthEntry>>();
  const known = byFormat.get(format)?.deref();
  if (known !== undefined) return known;
  const entry = recordEntry(node, format.datacenter);
  nodeEntries.set(node, byFormat.set(format, new WeakRef(entry)));
  for (const check of entry.Checks) {
    const Output = check.Output === SERF_CHECK.output ? check.Output : '';
    if (check.Notes !== '' || check.Output !== Output)
      redactedChecks.set(check, { ...check, Notes: '', Output });
  }
  return entry;
}

/** Whether the record's entry has checks of a stored node that is outside the view. */
export function isOnHiddenNode(
  registry: Registry,
  record: InstanceRecord,
  view: View | undefined,
): boolean {
  const node = view && storedNodeOf(registry, record);
  return node !== undefined && !canSeeInstance(view, node);
}

/** Removes the Notes and Output of the stored node's checks. Returns `entry` if they have none. */
export const withoutNodeDetails = (entry: HealthEntry): HealthEntry =>
  entry.Checks.some((check) => redactedChecks.has(check))
    ? { ...entry, Checks: entry.Checks.map((check) => redactedChecks.get(check) ?? check) }
    : entry;

/** The bytes from which the record's entry was made. */
export const joinedBytes = (record: InstanceRecord): number =>
  record.encoded.length + (nodes.get(record)?.encoded.length ?? 0);
