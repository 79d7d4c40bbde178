// What this node knows about the addresses that a container engine has assigned
// (docs/design/health.md).
import type { InstanceRecord } from '../registry/index.ts';

export interface ContainerEvidence {
  /** Whether the service lists a container that this node has not confirmed since it started. */
  withholds(namespace: string, service: string): boolean;
  /** Whether `isGone` can be true for this instance or copy. */
  canLookUp(record: InstanceRecord): boolean;
  /** Asks the engine now whether the container has lost its address. Never rejects. */
  isGone(namespace: string, instanceId: string): Promise<boolean>;
}
