// Computes how long this node may sleep while idle, when most ticks would have nothing to do.
import { TICK_MS } from './ticker.ts';
import type { Checks } from '../checks/checks.ts';
import type { Components } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { StateFlusher } from '../state/state-flusher.ts';
import type { Writes } from './writes.ts';

interface Context extends Pick<Environment, 'clock'> {
  readonly leases: Leases;
  readonly writes: Writes;
  readonly flusher: StateFlusher;
  readonly checks: Checks;
  readonly components: Components;
}

/**
 * The maximum sleep. It is longer than the interval between the leader's messages, so that they
 * wake a follower before its own timer does, and shorter than the gap that leases treat as a pause
 * (leases/lease-time.ts).
 */
const MAX_SLEEP_MS = 700;
/** Shorter than the heartbeat interval of a quiescent leader, so that each heartbeat polls. */
const IDLE_POLL_MS = 450;
const BUSY_POLL_MS = 80;

interface Sleep {
  /** How long the node may sleep before work is due. */
  readonly ticks: number;
  /** How often the components tick while input keeps ending the sleep. */
  readonly pollMs: number;
}

const AWAKE: Sleep = { ticks: 1, pollMs: BUSY_POLL_MS };

export class IdleSleep {
  readonly #node: Context;

  constructor(node: Context) {
    this.#node = node;
  }

  /** `coreTicks` is the longest sleep that the Raft core allows. */
  plan(coreTicks: number): Sleep {
    const { clock, components, writes, flusher, leases, checks } = this.#node;
    if (coreTicks === 1 || components.busy) return AWAKE;
    const nowMs = clock.now();
    const maxMs = writes.idleMs(nowMs, MAX_SLEEP_MS);
    if (maxMs <= TICK_MS) return AWAKE;
    const idleMs = checks.idleMs(nowMs, leases.idleMs(nowMs, maxMs));
    return {
      ticks: Math.max(1, Math.min(coreTicks, Math.floor(idleMs / TICK_MS))),
      pollMs: idleMs < MAX_SLEEP_MS || flusher.hasBacklog ? BUSY_POLL_MS : IDLE_POLL_MS,
    };
  }
}
