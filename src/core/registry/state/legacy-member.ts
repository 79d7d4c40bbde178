// A member of a defined service below FOLLOW_UP_LEVEL.
import type { InstanceEntry } from '../catalog/catalog.ts';

/**
 * A copied or reweighted instance. `own`: registered under the service's name, and a member only
 * while there is a split. `selected` and `failover`: a copy.
 */
export interface Member {
  readonly role: 'own' | 'selected' | 'failover';
  readonly original: InstanceEntry;
  /** What the service's clients see: the original or its copy. Undefined until it is written. */
  published: InstanceEntry | undefined;
  /** What the member counts towards `Definitions.limit`. */
  readonly cost: number;
  readonly subset: number;
  readonly registeredWeight: number;
  /** The original's own health, regardless of any split. */
  readonly isHealthy: boolean;
}
