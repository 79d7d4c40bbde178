// Node readiness, shared by all APIs.
import type { NodeStatus } from '../../ports/registry-node.ts';

/**
 * True if the node has caught up and is not stopping. It can then serve stale reads and watches,
 * even without a leader.
 */
export const isServing = ({ caughtUp, stopping }: NodeStatus): boolean => caughtUp && !stopping;
