// Waits until the target of a leadership transfer has applied everything that the leader has
// applied. A new leader accepts no writes until it has applied its backlog, whereas the old leader
// keeps accepting writes during this wait.
import type { NodeId, Revision } from '../../../shared/lib/ids.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Peers } from '../peers/peers.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

/** Asks a peer whether it has applied a revision. */
export interface AppliedProbe {
  awaitApplied(peer: NodeId, revision: Revision): Promise<boolean>;
}

interface Context extends Pick<Environment, 'clock' | 'options' | 'registry'> {
  readonly peers: Peers;
  readonly dispatcher: AppliedProbe;
  readonly core: RaftHandle;
}

/**
 * After this many catch-up rounds, the remaining delay is assumed to be network latency, which
 * waiting cannot reduce, so slower rounds also count as caught up.
 */
const MAX_QUICK_ROUNDS = 5;
/**
 * How long to wait for the target to reconnect, because a target that was paused has a broken
 * stream as well as a backlog. This is longer than the redial backoff.
 */
const RECONNECT_MS = 1500;

/**
 * Resolves with `target` once it has caught up or, if `target` is '', with the first voter to catch
 * up. Also resolves with `target` if it stays unreachable, and once `isNeeded` turns false.
 */
export async function caughtUpTarget(
  node: Context,
  target: NodeId | '',
  isNeeded: () => boolean,
): Promise<NodeId | ''> {
  let isDone = false;
  const voters = node.core.peers().filter(({ learner, active }) => !learner && active);
  const candidates = target === '' ? voters.map(({ peer }) => peer) : [target];
  const attempts = candidates.map(async (peer) => {
    if (await catchesUp(node, peer, () => !isDone && isNeeded())) return peer;
    throw new Error(`${peer} did not catch up`);
  });
  const first = await Promise.any(attempts).catch(() => target);
  isDone = true;
  return first;
}

/**
 * Writes continue, so the peer catches up in rounds (dissertation, 4.2.1). The duration of a round
 * bounds the backlog that builds up during it.
 */
async function catchesUp(node: Context, peer: NodeId, isNeeded: () => boolean): Promise<boolean> {
  const { clock, options, registry, peers, dispatcher } = node;
  const untilMs = clock.now() + RECONNECT_MS;
  while (!peers.isConnected(peer) && isNeeded() && clock.now() < untilMs) {
    await new Promise<void>((resolve) => void clock.after(options.heartbeatMs, resolve));
  }
  for (let round = 1; isNeeded() && peers.isConnected(peer); round++) {
    const { revision } = registry;
    const startMs = clock.now();
    if (!(await dispatcher.awaitApplied(peer, revision))) continue;
    const limitMs = round <= MAX_QUICK_ROUNDS ? options.heartbeatMs : 2 * options.electionMs;
    if (registry.revision === revision || clock.now() - startMs <= limitMs) return true;
  }
  return false;
}
