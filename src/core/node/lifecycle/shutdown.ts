// Graceful shutdown, in order: report stopping, reject new requests, end watches with a resume
// token, transfer leadership (dissertation 3.10), finish in-flight writes, flush the state, exit.
import type { NodeId } from '../../../shared/lib/ids.ts';
import { STOPPING, shuttingDown } from '../runtime/request-error.ts';
import type { Barrier } from '../drains/barrier.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Health } from '../runtime/health.ts';
import type { HeartbeatRouter } from '../leases/heartbeat-router.ts';
import type { Applier } from '../state/applier.ts';
import type { Reads } from '../requests/reads.ts';
import type { Writes } from '../loop/writes.ts';
import type { Members } from '../members/members.ts';
import type { Peers } from '../peers/peers.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { SnapshotPull } from '../snapshots/snapshot-pull.ts';
import type { StateFlusher } from '../state/state-flusher.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';

interface Context
  extends Pick<
    Environment,
    'options' | 'clock' | 'log' | 'transport' | 'stateStore' | 'logStore' | 'lifecycle'
  > {
  readonly core: RaftHandle;
  readonly peers: Peers;
  readonly applier: Applier;
  readonly health: Health;
  readonly barrier: Barrier;
  readonly hub: NodeWatchHub;
  readonly reads: Reads;
  readonly router: HeartbeatRouter;
  readonly writes: Writes;
  readonly members: Members;
  readonly snapshotPull: SnapshotPull;
  readonly flusher: StateFlusher;
}

const REJECTION = { kind: 'failed', code: 'shuttingDown', message: STOPPING } as const;
const POLL_INTERVAL_MS = 5;
/** Retry interval for a leadership transfer that did not succeed. */
const TRANSFER_RETRY_MS = 50;

export async function shutDown(
  node: Context,
  supervisor: { halt(): void },
  graceMs: number,
): Promise<void> {
  const { clock, log, health, barrier, hub, reads, router, writes, members } = node;
  const { transport, snapshotPull, flusher, stateStore, logStore } = node;
  const untilMs = clock.now() + graceMs;
  health.markStopping();
  barrier.stop();
  hub.endAll(shuttingDown());
  reads.failAll('shuttingDown', STOPPING);
  router.stop();
  await transferLeadership(node, untilMs);
  writes.tracker.rejectWaiting(REJECTION);
  members.tracker.abandonAll(REJECTION);
  await awaitInFlight(node, untilMs);
  announceShutdown(node);
  supervisor.halt();
  // Stop the transport first: a refused connection lets the peers start an election immediately.
  await transport.stop();
  await snapshotPull.stop();
  await flusher.flush();
  flusher.stop();
  await stateStore.close();
  await logStore.close();
  log.info({ event: 'stopped' });
}

/**
 * Lets drains stop waiting for this node once its watchers have moved
 * (docs/design/watches-and-drains.md).
 */
function announceShutdown({ peers, transport }: Context): void {
  for (const peer of peers.connectedPeers) {
    transport.send(peer, [{ kind: 'shutdownNotice' }]);
  }
}

/**
 * Resolves once another node leads and has had time to commit the pending writes, or the transfer
 * times out. Meanwhile, writes queued on this node are forwarded to the new leader.
 */
function transferLeadership(node: Context, endMs: number): Promise<void> {
  const { core, clock, options } = node;
  const { electionMs, heartbeatMs } = options;
  if (core.raftStatus?.role !== 'leader' || pickSuccessor(node) === undefined)
    return Promise.resolve();
  const untilMs = Math.min(endMs, clock.now() + 2 * electionMs);
  let requestedMs = Number.NEGATIVE_INFINITY;
  let successorAtMs = Number.POSITIVE_INFINITY;
  return new Promise((resolve) => {
    const poll = (): void => {
      const inTransfer = core.raftStatus?.transferTarget !== undefined;
      const now = clock.now();
      successorAtMs = hasSuccessor(node) ? Math.min(successorAtMs, now) : Number.POSITIVE_INFINITY;
      // Stay one extra heartbeat interval, so that the writes that waited for the new leader commit
      // while this node still counts towards the quorum and no stream is broken.
      if (now >= successorAtMs + heartbeatMs || now >= untilMs) return resolve();
      if (
        core.raftStatus?.role === 'leader' &&
        !inTransfer &&
        now >= requestedMs + TRANSFER_RETRY_MS
      ) {
        requestedMs = now;
        core.push({ kind: 'transferLeadership', target: pickSuccessor(node) });
      }
      clock.after(POLL_INTERVAL_MS, poll);
    };
    poll();
  });
}

/**
 * Whether another node leads and has committed an entry of its term. Until then the commit may
 * depend on this node's copy of the log: stopping right after the election would make the other
 * nodes wait for the slower of their disks.
 */
function hasSuccessor({ core, applier }: Context): boolean {
  const { raftStatus } = core;
  if (raftStatus === undefined || raftStatus.role === 'leader' || raftStatus.leader === undefined)
    return false;
  return applier.point.term === raftStatus.term;
}

/** The most up-to-date active voter that supports leadership transfer. */
function pickSuccessor({ core, peers }: Context): NodeId | undefined {
  const candidates = core
    .peers()
    .filter((one) => !one.learner && one.active && peers.isConnected(one.peer));
  return candidates.toSorted((a, b) => b.matchIndex - a.matchIndex)[0]?.peer;
}

/** Resolves once no write is awaiting its outcome, or at the deadline. */
function awaitInFlight({ clock, writes, lifecycle }: Context, untilMs: number): Promise<void> {
  return new Promise((resolve) => {
    const poll = (): void => {
      const done =
        writes.tracker.clientCount + writes.tracker.fromPeersCount === 0 ||
        lifecycle.phase !== 'running';
      if (done || clock.now() >= untilMs) resolve();
      else clock.after(POLL_INTERVAL_MS, poll);
    };
    poll();
  });
}
