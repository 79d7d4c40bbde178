// Periodic work that spans several components.
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Writes } from '../loop/writes.ts';
import type { Peers } from '../peers/peers.ts';
import type { Health } from '../runtime/health.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';

interface Context extends Pick<Environment, 'fatal'> {
  readonly peers: Peers;
  readonly health: Health;
  readonly hub: NodeWatchHub;
  readonly writes: Writes;
}

/** Less than the interval at which an idle node wakes, so that every wakeup has a tick. */
const HUB_TICK_MS = 400;

/**
 * Stops the node with a fatal error once its data directory turns out to be a copy of another
 * node's.
 */
export function copiedDataDirDetector({ peers, fatal }: Context): Component {
  return {
    tick() {
      const { copiedDataDirError } = peers;
      if (copiedDataDirError !== undefined) fatal(EXIT.dataDirRefused, copiedDataDirError);
    },
  };
}

/**
 * Ticks the watch hub. If this node is retired, ends the watches and the queued writes.
 */
export function watchHousekeeping({ health, hub, writes }: Context): Component {
  let tickedMs = Number.NEGATIVE_INFINITY;
  return {
    tick(nowMs) {
      if (nowMs < tickedMs + HUB_TICK_MS) return;
      tickedMs = nowMs;
      hub.tick(nowMs);
      const message = health.retirement;
      if (message === undefined) return;
      // No more entries will arrive, so watchers would hang (guarantee G6) and writes time out.
      hub.endOpen(new RegistryError('shuttingDown', message));
      writes.tracker.rejectWaiting({ kind: 'failed', code: 'shuttingDown', message });
    },
  };
}
