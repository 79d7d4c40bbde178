// Node readiness, shared by all APIs.
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import type { NodeStatus } from '../../core/ports/registry-node.ts';

/**
 * True if the node has caught up, and is neither stopping nor retired. It can then serve stale
 * reads and watches, even without a leader.
 */
export const isServing = ({ caughtUp, stopping, retirement }: NodeStatus): boolean =>
  caughtUp && !stopping && retirement === undefined;

/** True if load balancers should use the node. That needs no quorum. */
export const isReady = (status: NodeStatus): boolean =>
  isServing(status) && !status.outdated && status.expiredCertificate === undefined;

export const notCurrent = (): RegistryError =>
  new RegistryError('behind', 'this node is not known to be current: use another node');
