// Collects this node's metrics for the API servers.
import type { NodeMetrics } from '../../ports/node-metrics.ts';
import type { DefinitionTable } from '../../registry/index.ts';
import { certificateExpiries } from './certificate-expiry.ts';
import type { Checks } from '../checks/checks.ts';
import type { Environment } from '../runtime/environment.ts';
import type { HeartbeatRouter } from '../leases/heartbeat-router.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { Applier } from '../state/applier.ts';
import type { Writes } from '../loop/writes.ts';
import type { ClockOffset } from '../members/clock-offset.ts';
import type { Reachability } from '../members/reachability.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';

interface Context
  extends Pick<Environment, 'options' | 'clock' | 'counters' | 'registry' | 'slicer'> {
  readonly core: RaftHandle;
  readonly checks: Checks;
  readonly writes: Writes;
  readonly router: HeartbeatRouter;
  readonly leases: Leases;
  readonly applier: Applier;
  readonly hub: NodeWatchHub;
  readonly reachability: Reachability;
  readonly clockOffset: ClockOffset;
}

export function nodeMetrics(node: Context): NodeMetrics {
  const { counters, checks, writes, router, leases, applier, hub, core, registry } = node;
  const { leaderChanges, commits, logWrites, lateTimers, heartbeats, removals } = counters;
  const lastIndex = core.raftStatus?.lastIndex ?? 0;
  return {
    leaderChanges,
    commits,
    logWrites,
    lateTimers,
    isOverloaded: node.slicer.isOverloaded,
    backlog: node.slicer.backlog(),
    writes: counters.writes,
    heartbeats,
    removals,
    checks: { ...checks.counts, overdue: checks.overdue },
    waiting: {
      writes: writes.tracker.clientCount,
      writeBytes: writes.pendingBytes,
      forwardedWrites: writes.tracker.fromPeersCount,
      heartbeats: router.waiting + leases.waiting,
      entries: applier.waiting,
    },
    virtual: registry.virtualIps,
    definitions: definitionMetrics(registry.definitions),
    lastResorts: registry.protection.lastResorts(),
    degraded: registry.protection.degraded(),
    suspendedSplits: registry.protection.suspended().length,
    leases: leases.size,
    watches: hub.lag,
    failureTolerance: node.reachability.failureTolerance,
    clockOffsetMs: node.clockOffset.offsetMs,
    backups: node.options.backupState?.(),
    certificates: certificateExpiries(node),
    peers: core.isReadyLeader
      ? core.peers().map(({ peer, matchIndex, active }) => ({
          nodeId: peer,
          entries: Math.max(0, lastIndex - matchIndex),
          active,
        }))
      : [],
  };
}

function definitionMetrics(table: DefinitionTable): NodeMetrics['definitions'] {
  const all = table.list('*').map(({ definition }) => definition);
  return {
    count: all.length,
    incomplete: table.incomplete().length,
    used: table.used,
    capacity: table.limit,
    failovers: all
      .filter(({ failover }) => failover.length > 0)
      .map(({ namespace, name }) => ({
        namespace,
        name,
        isActive:
          table.copiesIn(namespace, name) > 0 &&
          table.status(namespace, name).activeFailover.length > 0,
      })),
  };
}
