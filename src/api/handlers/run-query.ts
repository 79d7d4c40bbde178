// Runs a read whose cost depends on the size of the registry, for as long as its client waits.
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import type { CallContext, Caller } from '../auth/caller.ts';

export type Requester = Pick<Caller, 'hasGivenUp'>;

/** The clients that share a query. Once all have given up, a new client must start another. */
export class Requesters implements Requester {
  readonly #all: Requester[];

  constructor(first: Requester) {
    this.#all = [first];
  }

  /** Returns false if the query may already have been aborted. */
  join(requester: Requester): boolean {
    return !this.hasGivenUp() && this.#all.push(requester) > 0;
  }

  hasGivenUp(): boolean {
    while (this.#all.at(-1)?.hasGivenUp()) this.#all.pop();
    return this.#all.length === 0;
  }
}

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
