// The index behind the excerpts of a large service (routing/excerpt.ts). A write only notes the id
// of its instance, and the next reader regroups it. The index is not replicated, and may be dropped
// at any time.
import { copyId, isCopyId, parseCopyId } from '../../../shared/model/routing/copy-id.ts';
import { type Catalog, findInstance } from '../catalog/catalog.ts';
import type { SortedList } from '../catalog/sorted-list.ts';
import type { InstanceRecord } from '../instance/types.ts';
import type { Definition } from '../model/definition.ts';

/** Instance ids by key. A list may be empty. */
export type Groups = Map<number, SortedList<string>>;

export interface MemberIndex {
  /** The groups are valid only for the rules of this definition, and for this command level. */
  definition: Definition;
  readonly level: number;
  /** The service itself, and the failover services that it has needed, by name. */
  readonly services: Map<string, Groups>;
  /** The registered instances that have changed since the last read, or whose copy has. */
  readonly changed: Set<string>;
  /** More changes drop the index, so that one without readers does not grow. */
  maxChanges: number;
  /** What the leader's last scan has found, in reverse order. No log entry depends on it. */
  backlog: string[];
}

/** Called for the old and the new record of each write. `indexes` are those of its namespace. */
export function noteChange(
  catalog: Catalog,
  indexes: Map<string, MemberIndex>,
  { namespace, serviceName, instanceId }: InstanceRecord,
): void {
  for (const [name, { services, changed, maxChanges }] of indexes) {
    if (serviceName === name) changed.add(parseCopyId(instanceId)?.originalId ?? instanceId);
    else if (isCopyId(instanceId)) continue;
    else if (
      services.has(serviceName) ||
      findInstance(catalog, namespace, copyId(instanceId, name)) !== undefined
    )
      changed.add(instanceId);
    if (changed.size > maxChanges) indexes.delete(name);
  }
}
