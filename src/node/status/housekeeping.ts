// Periodic work that spans several components.
import { EXIT } from '../../lib/exit-codes.ts';
import { RegistryError } from '../../lib/registry-error.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Writes } from '../loop/writes.ts';
import type { Peers } from '../peers/peers.ts';
import { REMOVED } from './problems.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';

interface Context extends Pick<Environment, 'fatal'> {
  readonly peers: Peers;
  readonly hub: NodeWatchHub;
  readonly writes: Writes;
}

const HUB_TICK_MS = 1000;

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
 * Ticks the watch hub once a second. If this node was removed from the cluster, ends the watches
 * and the queued writes.
 */
export function watchHousekeeping({ peers, hub, writes }: Context): Component {
  let tickedMs = Number.NEGATIVE_INFINITY;
  return {
    tick(nowMs) {
      if (nowMs < tickedMs + HUB_TICK_MS) return;
      tickedMs = nowMs;
      hub.tick(nowMs);
      if (!peers.isSelfRemoved) return;
      // No more entries will arrive, so watchers would hang (guarantee G6) and writes time out.
      hub.endAll(new RegistryError('shuttingDown', REMOVED));
      writes.tracker.rejectWaiting({ kind: 'failed', code: 'shuttingDown', message: REMOVED });
    },
  };
}
