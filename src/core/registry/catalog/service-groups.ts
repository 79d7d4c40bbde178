// Groups the instances of a service by a key that depends only on their record. A grouping is built
// in steps on first use and then kept up to date. Once complete, it is the same on all nodes.
import { defined } from '../../../shared/lib/assert.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { insert, remove, type SortedList, sortedList } from './sorted-list.ts';

export interface Grouping {
  readonly name: string;
  readonly keyOf: (record: InstanceRecord) => string;
  /** Each is sorted by id, and not empty. */
  readonly groups: Map<string, SortedList<InstanceRecord>>;
  /** The instances up to this id have been added. */
  lastId: string;
}

const idOf = ({ instanceId }: InstanceRecord): string => instanceId;

export function groupRecord(
  { keyOf, groups, lastId }: Grouping,
  record: InstanceRecord,
  difference: 1 | -1,
): void {
  if (record.instanceId > lastId) return;
  const key = keyOf(record);
  if (difference > 0)
    return insert(
      groups.getOrInsertComputed(key, () => sortedList(idOf)),
      record,
    );
  const group = defined(groups.get(key), 'a grouped instance has a group');
  remove(group, record.instanceId);
  if (group.size === 0) groups.delete(key);
}
