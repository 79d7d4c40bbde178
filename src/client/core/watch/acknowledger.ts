// Builds the acknowledgements of one watch stream, which drains wait for
// (docs/design/watches-and-drains.md).
import { ALL_IN_USE, MAX_IN_USE } from '../../../shared/model/protocol/instances-in-use.ts';
import type { WatchRequest } from '../../../shared/schema/gen/rollcall/v1/WatchRequest.ts';

/** Instances that are out of rotation but still have in-flight requests from this client. */
export interface InstancesInUse {
  ids(): readonly string[];
  /** Calls `listener` whenever `ids` may have changed. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
}

export class Acknowledger {
  readonly #inUse: InstancesInUse | undefined;
  #revision = '0';
  #previous = '';

  constructor(inUse: InstancesInUse | undefined) {
    this.#inUse = inUse;
  }

  /** Records that the watcher has applied the message with this revision. */
  markApplied(revision: string): void {
    this.#revision = revision;
  }

  /** The current acknowledgement, or undefined if it equals the previous one. */
  next(): WatchRequest | undefined {
    const revision = this.#revision;
    const all = this.#inUse?.ids() ?? [];
    const ids = all.length > MAX_IN_USE ? [ALL_IN_USE] : [...all];
    const text = `${revision} ${ids.join(' ')}`;
    if (text === this.#previous) return undefined;
    this.#previous = text;
    // `partial` acknowledges the revision except for the instances in use.
    return ids.length === 0 ? { acknowledge: revision } : { partial: { revision, in_use: ids } };
  }
}
