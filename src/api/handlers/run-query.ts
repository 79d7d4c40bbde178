// Runs a read whose cost depends on the size of the registry, for as long as its client waits.
import type { Steps } from '../../shared/lib/time-slicing.ts';
import { RegistryError } from '../../shared/model/registry-error.ts';
import type { CallContext, Caller } from '../auth/caller.ts';

export type Requester = Pick<Caller, 'hasGivenUp'>;

const OVERLOADED = new RegistryError(
  'resourceExhausted',
  'this node is overloaded and did not finish the read in time: retry later, or use another node',
  { retryAfterMs: 500 },
);

/** The steps may be dropped at any yield, without running their `finally` blocks. */
export const runQuery = <T>(
  { node }: Pick<CallContext, 'node'>,
  requester: Requester,
  steps: Steps<T>,
): Promise<T> =>
  node.slicer.runQuery(steps, () => (requester.hasGivenUp() ? OVERLOADED : undefined));
