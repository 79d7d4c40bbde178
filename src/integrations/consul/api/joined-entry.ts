// Presents an instance together with the stored node that it is on.
import { recordEntry } from '../format/entries.ts';
import type { HealthEntry } from '../format/entry-types.ts';
import { NODE_CHECK } from '../../../shared/model/stored-node.ts';
import type { InstanceRecord, Registry } from '../../../core/registry/index.ts';

/**
 * A record keeps the node that it was first shown with, because a large response may encode it
 * twice. The registry replaces the record when its node changes.
 */
const nodes = new WeakMap<InstanceRecord, InstanceRecord | undefined>();

export function joinedEntry(
  registry: Registry,
  record: InstanceRecord,
  datacenter: string,
): HealthEntry {
  const isOnNode = record.health?.checks.some(({ name }) => name === NODE_CHECK) === true;
  if (!isOnNode) return recordEntry(record, datacenter);
  if (!nodes.has(record)) nodes.set(record, registry.agents.nodeOf(record));
  const node = nodes.get(record);
  return recordEntry(record, datacenter, node && recordEntry(node, datacenter));
}

/** The bytes from which the record's entry was made. */
export const joinedBytes = (record: InstanceRecord): number =>
  record.encoded.length + (nodes.get(record)?.encoded.length ?? 0);
