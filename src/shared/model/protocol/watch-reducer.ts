// Turns watch messages into snapshot and change events. A snapshot starts with a message that has
// `reset`, and ends with the first one that lacks `more`. Another `reset` abandons it.

interface Message<Change = unknown> {
  readonly reset: boolean;
  readonly more: boolean;
  readonly changes: readonly Change[];
}

/** The events of one message, in this order. */
interface WatchEvents<Change extends { readonly instance: unknown }> {
  onSnapshotStart?(): void;
  /** An instance of the snapshot, or a later change. */
  onChange?(instance: NonNullable<Change['instance']>, change: Change): void;
  onSnapshotEnd?(): void;
}

export const startsSnapshot = ({ reset }: Message): boolean => reset;

/** True if the watcher has the complete state of the message's revision after applying it. */
export const reachesRevision = ({ more }: Message): boolean => !more;

/** True if the message only reports that nothing has changed up to its revision. */
export const isProgress = ({ reset, changes }: Message): boolean => !reset && changes.length === 0;

/** Follows one watch across reconnects. It keeps no instances and emits events synchronously. */
export class WatchReducer {
  #isInSnapshot = false;
  #isComplete = false;

  /** False before the first message, and from the start of a snapshot until after its end. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  apply<Change extends { readonly instance: unknown }>(
    { reset, more, changes }: Message<Change>,
    events: WatchEvents<Change>,
  ): void {
    if (reset) {
      this.#isInSnapshot = true;
      this.#isComplete = false;
      events.onSnapshotStart?.();
    }
    for (const change of changes) if (change.instance) events.onChange?.(change.instance, change);
    if (more) return;
    if (this.#isInSnapshot) events.onSnapshotEnd?.();
    this.#isInSnapshot = false;
    this.#isComplete = true;
  }
}

/** For watchers that serve their old state until they can replace it atomically. */
export class SnapshotBuffer<Change extends { readonly instance: unknown }> {
  readonly #reducer = new WatchReducer();
  #changes: Change[] = [];

  /** Returns a complete snapshot or the message's changes; undefined within a snapshot. */
  add(message: Message<Change>): { isSnapshot: boolean; changes: Change[] } | undefined {
    let isSnapshot = false;
    this.#reducer.apply(message, {
      onSnapshotStart: () => (this.#changes = []),
      onChange: (_, change) => this.#changes.push(change),
      onSnapshotEnd: () => (isSnapshot = true),
    });
    return this.#reducer.isComplete ? { isSnapshot, changes: this.#changes.splice(0) } : undefined;
  }
}
