// Names the pending watchers in the message of a drain.

/** The suffix of a message about an incomplete drain; '' if the node named no watcher. */
export const blockersText = (blockers: readonly string[] = []): string =>
  blockers.length === 0 ? '' : ` (${blockers.join('; ')})`;

interface Blocked {
  readonly blockers?: readonly string[];
}

/** The `blockers` field of an event or a result, which has none if the list is empty. */
export const blockersOf = ({ blockers = [] }: Blocked = {}): Blocked =>
  blockers.length === 0 ? {} : { blockers };
