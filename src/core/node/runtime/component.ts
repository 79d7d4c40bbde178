// The lifecycle that a node's components share. assembly.ts lists the components in order.
import type { NodeId, Term } from '../../../shared/lib/ids.ts';
import type { Environment } from './environment.ts';
import type { RaftHandle } from './raft-handle.ts';

export interface LeaderChange {
  /** The leader, which may be this node. Undefined if no leader is known. */
  readonly leader: NodeId | undefined;
  readonly term: Term;
  /** A leader is known, and it differs from the previously known leader. */
  readonly isNew: boolean;
}

/** A component implements the hooks that it needs. */
export interface Component {
  /** If true, `tick` is not called until the log is replayed. */
  readonly needsRaft?: boolean;
  /** True while the component waits for a response or a timeout, so the node must not sleep. */
  readonly busy?: boolean;
  /**
   * Called as time passes. Process pauses have been reported up to `accountedMs`. Both arguments
   * are monotonic times.
   */
  tick?(nowMs: number, accountedMs: number): void;
  /** This node has lost its leadership. Precedes `onLeaderChange`. */
  onStepDown?(): void;
  onLeaderChange?(change: LeaderChange): void;
  /** The node halts. May be called more than once; a returned promise is not awaited. */
  stop?(): void | Promise<void>;
}

interface Context extends Pick<Environment, 'lifecycle'> {
  readonly core: Pick<RaftHandle, 'running'>;
}

/** Calls each hook on all components in order, and `stop` in reverse order. */
export class Components {
  readonly #node: Context;
  readonly #all: readonly Component[];
  /**
   * The few components that have `busy`. They are listed separately because it is read in every
   * loop iteration.
   */
  readonly #mayBeBusy: readonly Component[];
  /**
   * The `tick` methods, bound once. Looking up `tick` on many different classes is slow for a call
   * every 10 ms.
   */
  readonly #tickers: readonly Required<Pick<Component, 'needsRaft' | 'tick'>>[];

  constructor(node: Context, all: readonly Component[]) {
    this.#node = node;
    this.#all = all;
    this.#mayBeBusy = all.filter((component) => 'busy' in component);
    this.#tickers = all.flatMap((component) => {
      const tick = component.tick?.bind(component);
      return tick === undefined ? [] : [{ tick, needsRaft: component.needsRaft === true }];
    });
  }

  get busy(): boolean {
    return this.#mayBeBusy.some((component) => component.busy === true);
  }

  /** Skips the remaining components once one of them has ended the node. */
  tick(nowMs: number, accountedMs: number): void {
    const { core, lifecycle } = this.#node;
    for (const { tick, needsRaft } of this.#tickers) {
      if (lifecycle.ended) return;
      if (core.running || !needsRaft) tick(nowMs, accountedMs);
    }
  }

  onStepDown(): void {
    for (const component of this.#all) component.onStepDown?.();
  }

  onLeaderChange(change: LeaderChange): void {
    for (const component of this.#all) component.onLeaderChange?.(change);
  }

  stop(): void {
    for (const component of this.#all.toReversed()) void component.stop?.();
  }
}
