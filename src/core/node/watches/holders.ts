// Tracks this node's acknowledging watchers, which a drain may have to wait for. A watcher whose
// connection broke may keep acting on what it received, so drains wait for it during a grace
// period.
import type { DrainHold, ServiceScope, WatchUser } from '../../ports/watch-hub.ts';
import { selectAll, type Selector } from '../../registry/index.ts';
import { UNKNOWN_STATE } from './ack-tracker.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'clock' | 'registry'>;

/** A watcher, or a cache such as that of DNS clients, that may still act on an old state. */
export interface StateHolder {
  readonly selector: Selector;
  /** The oldest revision that the holder may still use (see AckTracker). */
  readonly oldestRevisionInUse: number;
  /**
   * Ids of the instances to which the holder has requests in flight, regardless of its acknowledged
   * revision.
   */
  readonly inUse?: ReadonlySet<string> | undefined;
  /** Its client, or a description of the clients that it stands for. */
  readonly user?: WatchUser | string | undefined;
  /** When the oldest unacknowledged change was sent, in monotonic time. */
  readonly behindSinceMs?: number;
}

/**
 * The grace period. After this long, a watcher that lost its connection has either reconnected to
 * another node or exited.
 */
const GRACE_MS = 5000;
const RESTARTED = 'the watchers of a restarted node are reconnecting';

/** Stands in for watchers whose selectors and states are unknown, such as before a restart. */
export const unknownWatchers = (user: string): StateHolder => ({
  user,
  selector: selectAll('*'),
  oldestRevisionInUse: UNKNOWN_STATE,
});

/** Receives changes to the set of holders. */
export interface HoldersListener {
  /** A holder was added. It may have resumed from an old state. */
  joined(holder: StateHolder): void;
  /**
   * The holder has reported new ids in `inUse`. Called before its acknowledged revision advances.
   */
  onInUseAdded(holder: StateHolder): void;
  /** A change was applied or acknowledged, or a holder stopped counting. */
  changed(): void;
}

export class StateHolders implements Component {
  readonly #node: Context;
  readonly #connected = new Set<StateHolder>();
  /** Holders in their grace period, each with the time at which the period ends. */
  readonly #inGrace = new Map<StateHolder, number>();
  /** No grace period ends before this time. */
  #nextExpiryMs = Number.POSITIVE_INFINITY;
  #listener: HoldersListener | undefined;

  /**
   * `restarted` is true if the node has run before, and so may have had watchers whose connections
   * just broke.
   */
  constructor(node: Context, restarted: boolean) {
    this.#node = node;
    if (restarted) this.#startGrace(unknownWatchers(RESTARTED), GRACE_MS);
  }

  listen(listener: HoldersListener): void {
    this.#listener = listener;
  }

  joined(holder: StateHolder): void {
    this.#connected.add(holder);
    this.#listener?.joined(holder);
  }

  onInUseAdded(holder: StateHolder): void {
    this.#listener?.onInUseAdded(holder);
  }

  changed(): void {
    this.#listener?.changed();
  }

  /** The client closed the watch or will send no more acknowledgements. */
  ended(holder: StateHolder): void {
    if (this.#connected.delete(holder)) this.#listener?.changed();
  }

  /** The holder's connection broke, or this node ended the stream. Starts the grace period. */
  broken(holder: StateHolder): void {
    if (this.#connected.delete(holder)) this.#startGrace(holder, GRACE_MS);
  }

  /**
   * Implements `Subscription.hold`: a consumer in this process is using the current state of these
   * services, so drains wait until it calls `release`. `unchangedThrough` returns the last revision
   * at which the services are known to have had that state.
   */
  hold(
    scope: ServiceScope,
    user?: string,
    unchangedThrough: (() => number) | 'unknown' = () => 0,
  ): DrainHold {
    const selector = { ...selectAll(scope.namespace), services: scope.services, view: scope.view };
    const { revision } = this.#node.registry;
    const holder: StateHolder & DrainHold = {
      user,
      selector,
      get oldestRevisionInUse() {
        return unchangedThrough === 'unknown' ? 0 : Math.max(revision, unchangedThrough());
      },
      release: (usedForMs) => {
        if (usedForMs === 0) this.ended(holder);
        else if (this.#connected.delete(holder)) this.#startGrace(holder, usedForMs);
      },
    };
    this.joined(holder);
    return holder;
  }

  isConnected(holder: StateHolder): boolean {
    return this.#connected.has(holder);
  }

  isTracked(holder: StateHolder): boolean {
    return this.#connected.has(holder) || this.#inGrace.has(holder);
  }

  *all(): Generator<StateHolder> {
    yield* this.#connected;
    yield* this.#inGrace.keys();
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextExpiryMs) return;
    this.#nextExpiryMs = Number.POSITIVE_INFINITY;
    for (const [holder, untilMs] of this.#inGrace) {
      if (nowMs >= untilMs) this.#inGrace.delete(holder);
      else this.#nextExpiryMs = Math.min(this.#nextExpiryMs, untilMs);
    }
    this.#listener?.changed();
  }

  #startGrace(holder: StateHolder, durationMs: number): void {
    const untilMs = this.#node.clock.now() + durationMs;
    this.#inGrace.set(holder, untilMs);
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, untilMs);
  }
}
