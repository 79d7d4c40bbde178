// This node's activity over the last hour in 10-second steps, for operators without a monitoring
// system. Kept in memory, so a restart clears it.
import type { Leadership, HourStats, IntervalStats } from '../../ports/node-metrics.ts';
import type { Component, LeaderChange } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Health } from '../runtime/health.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';

interface Context extends Pick<Environment, 'clock' | 'counters'> {
  readonly hub: NodeWatchHub;
  readonly health: Health;
}

const STEP_MS = 10_000;
const STEPS = 360;
const MAX_LEADERSHIPS = 100;

interface Totals {
  readonly registrations: number;
  readonly removals: number;
  readonly heartbeats: number;
  readonly commits: number;
  readonly commitMs: number;
}

export class LastHour implements Component {
  readonly #node: Context;
  /** Oldest first. */
  #steps: readonly (IntervalStats | undefined)[] = [];
  #leaderships: readonly Leadership[] = [];
  #stepStartMs = Number.NaN;
  #endedAtMs = 0;
  /** The counter totals at the start of the current step. */
  #stepStartTotals: Totals;

  constructor(node: Context) {
    this.#node = node;
    this.#stepStartTotals = this.#totals();
  }

  tick(nowMs: number): void {
    const { clock, counters, hub, health } = this.#node;
    // Entries replayed at startup are not current activity.
    if (!health.caughtUp || Number.isNaN(this.#stepStartMs)) {
      this.#stepStartMs = nowMs;
      this.#stepStartTotals = this.#totals();
      return;
    }
    const elapsed = Math.floor((nowMs - this.#stepStartMs) / STEP_MS);
    if (elapsed === 0) return;
    this.#stepStartMs += elapsed * STEP_MS;
    this.#endedAtMs = Math.round(clock.unixNow() - (nowMs - this.#stepStartMs));
    const [before, now] = [this.#stepStartTotals, this.#totals()];
    const commits = now.commits - before.commits;
    const step: IntervalStats = {
      registrations: now.registrations - before.registrations,
      removals: now.removals - before.removals,
      heartbeats: now.heartbeats - before.heartbeats,
      watches: hub.count,
      commitMs: commits === 0 ? undefined : (now.commitMs - before.commitMs) / commits,
      slowestCommitMs: commits === 0 ? undefined : counters.commits.takeSlowest(),
    };
    this.#stepStartTotals = now;
    // If more than one step has elapsed, the process was paused, and the earlier steps have no
    // data.
    const missed = Array<undefined>(Math.min(elapsed, STEPS) - 1).fill(undefined);
    this.#steps = [...this.#steps, ...missed, step].slice(-STEPS);
  }

  /** Records the new leader; undefined means that none is known. */
  onLeaderChange({ leader, term }: LeaderChange): void {
    const leadership = { sinceMs: this.#node.clock.unixNow(), nodeId: leader ?? '', term };
    this.#leaderships = [...this.#leaderships, leadership].slice(-MAX_LEADERSHIPS);
  }

  read(): HourStats {
    return {
      stepMs: STEP_MS,
      endedAtMs: this.#endedAtMs,
      steps: this.#steps,
      leaderships: this.#leaderships,
    };
  }

  #totals(): Totals {
    const { registrations, removals, heartbeats, commits } = this.#node.counters;
    return {
      registrations,
      removals: removals.ttl_expired + removals.checks_failed + removals.deregistered,
      heartbeats,
      commits: commits.count,
      commitMs: commits.sumMs,
    };
  }
}
