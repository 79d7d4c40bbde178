// Computes how long this node may sleep while idle, when most ticks would have nothing to do.
import { TICK_MS } from './ticker.ts';
import type { Checks } from '../checks/checks.ts';
import type { Components } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Leases } from '../leases/lease-table.ts';

interface Context extends Pick<Environment, 'clock'> {
  readonly leases: Leases;
  readonly checks: Checks;
  readonly components: Components;
}

/**
 * The maximum sleep. It is longer than the interval between the leader's messages, so that they
 * wake a follower before its own timer does, and shorter than the gap that leases treat as a pause
 * (leases/lease-time.ts).
 */
const MAX_SLEEP_MS = 700;

export class IdleSleep {
  readonly #node: Context;

  constructor(node: Context) {
    this.#node = node;
  }

  /**
   * Returns how many ticks the node may sleep before work is due. `coreTicks` is the maximum that
   * the Raft core allows.
   */
  ticks(coreTicks: number): number {
    if (coreTicks === 1) return 1;
    if (this.#node.components.busy) return 1;
    const nowMs = this.#node.clock.now();
    const maxMs = this.#node.leases.idleMs(nowMs, Math.min(coreTicks * TICK_MS, MAX_SLEEP_MS));
    return Math.max(1, Math.floor(this.#node.checks.idleMs(nowMs, maxMs) / TICK_MS));
  }
}
