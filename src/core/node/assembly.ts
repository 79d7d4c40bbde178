// Builds a node, layer by layer. A constructor receives only what was built before it, so a wrong
// order does not compile. Calls from a lower component to a higher one are listed in `upcalls`.
import type { NodeOptions } from '../ports/registry-node.ts';
import { Checks } from './checks/checks.ts';
import { type Component, Components } from './runtime/component.ts';
import { CrashDetector } from './crashes/crash-detector.ts';
import { RegistrantLinks } from './crashes/registrant-links.ts';
import { Barrier } from './drains/barrier.ts';
import { StateHolders } from './watches/holders.ts';
import { PendingWatchers } from './drains/pending-watchers.ts';
import { PinnedWatchers } from './drains/pinned-watchers.ts';
import { createEnvironment, type Environment } from './runtime/environment.ts';
import { Freshness } from './runtime/freshness.ts';
import { GrantEvents } from './runtime/grant-events.ts';
import { Health } from './runtime/health.ts';
import { CrashLoopDetector } from './history/crash-loops.ts';
import { LastHour } from './history/last-hour.ts';
import { HeartbeatRouter } from './leases/heartbeat-router.ts';
import { Leases } from './leases/lease-table.ts';
import { OverloadGrace } from './leases/overload-grace.ts';
import { AddressAllocator } from './requests/allocations.ts';
import { definitionWork, FollowUps, restoreWork, storedNodeWork } from './requests/follow-ups.ts';
import { Applier, appliedPointOf } from './state/applier.ts';
import { IdleSleep } from './loop/idle-sleep.ts';
import { LeadershipTracker } from './loop/leadership-tracker.ts';
import { Proposals } from './requests/proposals.ts';
import { Reads } from './requests/reads.ts';
import { RegistryTime } from './runtime/registry-time.ts';
import { QuorumRounds } from './runtime/rounds.ts';
import { Ticker } from './loop/ticker.ts';
import { Writes } from './loop/writes.ts';
import { ClockOffset } from './members/clock-offset.ts';
import { CommandLevels } from './members/command-levels.ts';
import { MemberLabels } from './members/member-labels.ts';
import { Members } from './members/members.ts';
import { MembershipMarker } from './members/membership-marker.ts';
import type { AutopilotFactory } from './members/autopilot.ts';
import { Reachability } from './members/reachability.ts';
import { Readmission } from './members/readmission.ts';
import { MembershipView } from './runtime/membership.ts';
import { PeerDispatcher } from './loop/peer-dispatcher.ts';
import { PeerOutbox } from './peers/peer-outbox.ts';
import { Peers } from './peers/peers.ts';
import { Streams } from './loop/streams.ts';
import { Problems } from './status/problems.ts';
import { RaftHandle } from './runtime/raft-handle.ts';
import { RaftLoop } from './loop/raft-loop.ts';
import { Backups } from './snapshots/backup.ts';
import { DiskReserve } from './disk/disk-reserve.ts';
import { DiskSpaceReports } from './disk/disk-space-reports.ts';
import { DiskUse } from './disk/disk-use.ts';
import { HashReports } from './state/hash-reports.ts';
import { History } from './history/history.ts';
import { defaultRetention, LogRetention } from './snapshots/log-retention.ts';
import { MemoryScrub } from './state/memory-scrub.ts';
import { SnapshotInstaller } from './snapshots/snapshot-install.ts';
import { SnapshotPull } from './snapshots/snapshot-pull.ts';
import { SnapshotSource } from './snapshots/snapshot-source.ts';
import { StateFlusher } from './state/state-flusher.ts';
import { StateScrub } from './state/state-scrub.ts';
import { Supervisor } from './lifecycle/supervisor.ts';
import { copiedDataDirDetector, watchHousekeeping } from './status/housekeeping.ts';
import { GrantUseSearch } from './watches/grant-uses.ts';
import { NodeWatchHub } from './watches/watch-publisher.ts';
import { CallerSearch } from './callers/caller-search.ts';
import { LookupTable } from './callers/lookup-table.ts';

export type NodeParts = ReturnType<typeof withLoop>;

export interface AssemblyOptions extends NodeOptions {
  /** As leader, promote learners and remove dead voters. Default: off. */
  readonly autopilot?: AutopilotFactory | undefined;
}

export function assemble(options: AssemblyOptions): NodeParts {
  const up = upcalls(() => node);
  const environment = createEnvironment(options, () => up.supervisor.abort());
  const consensus = withConsensus(environment, up);
  const services = withServices(consensus, options);
  const storage = withStorage(services, up);
  const requests = withRequests(storage, up);
  const node: NodeParts = withLoop(requests, up);
  return node;
}

/**
 * The methods of higher-layer components that lower layers call. Constructors must not call them,
 * because the node is not fully built yet.
 */
interface Upcalls {
  readonly reads: Pick<Reads, 'refresh'>;
  readonly hashes: Pick<HashReports, 'reportOwn'>;
  readonly writes: Pick<Writes, 'onOutcome'>;
  readonly dispatcher: Pick<PeerDispatcher, 'awaitApplied'>;
  readonly streams: Pick<Streams, 'framesLost' | 'onFormation'>;
  readonly quorumDiagnosis: Pick<Problems, 'noQuorum'>;
  readonly loop: Pick<
    RaftLoop,
    | 'iterate'
    | 'send'
    | 'elapsed'
    | 'publish'
    | 'entryApplied'
    | 'entriesRead'
    | 'snapshotInstalled'
  >;
  readonly supervisor: Pick<Supervisor, 'onConfiguration' | 'abort'>;
}

function upcalls(node: () => NodeParts): Upcalls {
  return {
    reads: { refresh: () => node().reads.refresh() },
    hashes: { reportOwn: (index, hash) => node().hashes.reportOwn(index, hash) },
    writes: { onOutcome: (write, outcome) => node().writes.onOutcome(write, outcome) },
    dispatcher: {
      awaitApplied: (peer, revision) => node().dispatcher.awaitApplied(peer, revision),
    },
    streams: {
      framesLost: (to, frames) => node().streams.framesLost(to, frames),
      onFormation: (from, frame) => node().streams.onFormation(from, frame),
    },
    quorumDiagnosis: { noQuorum: () => node().problems.noQuorum() },
    loop: {
      iterate: (raft) => node().loop.iterate(raft),
      send: (envelope) => node().loop.send(envelope),
      elapsed: (...time) => node().loop.elapsed(...time),
      publish: (group, unixTimeMs) => node().loop.publish(group, unixTimeMs),
      entryApplied: (entry, body, applied) => node().loop.entryApplied(entry, body, applied),
      entriesRead: () => node().loop.entriesRead(),
      snapshotInstalled: (index) => node().loop.snapshotInstalled(index),
    },
    supervisor: {
      onConfiguration: (configuration) => node().supervisor.onConfiguration(configuration),
      abort: () => node().supervisor.abort(),
    },
  };
}

/** The Raft handle, the peers, proposals, reads, and applying committed entries. */
function withConsensus(environment: Environment, up: Upcalls) {
  const core = new RaftHandle({ ...environment, loop: up.loop });
  const membership = new MembershipView(environment.self, environment.logStore.atOpen);
  const base = { ...environment, core, membership };
  const marker = new MembershipMarker(base);
  const peers = new Peers(base);
  const outbox = new PeerOutbox({ ...base, streams: up.streams });
  const grantEvents = new GrantEvents(base);
  const registryTime = new RegistryTime(base);
  const applier = new Applier(
    { ...base, grantEvents, loop: up.loop, hashes: up.hashes },
    appliedPointOf(base.stateStore.atOpen),
  );
  const proposals = new Proposals({ ...base, registryTime, writes: up.writes });
  const rounds = new QuorumRounds(base);
  const freshness = new Freshness({ ...base, rounds, applier, peers, outbox, reads: up.reads });
  const health = new Health({ ...base, rounds, freshness, peers, reads: up.reads });
  const reads = new Reads({ ...base, rounds, health, quorumDiagnosis: up.quorumDiagnosis });
  return {
    ...base,
    marker,
    peers,
    outbox,
    grantEvents,
    registryTime,
    applier,
    proposals,
    rounds,
    freshness,
    health,
    reads,
  };
}

/** Leases, watches, drains, health checks, and the leader's background tasks. */
function withServices(base: ReturnType<typeof withConsensus>, { autopilot }: AssemblyOptions) {
  const leases = new Leases(base);
  const router = new HeartbeatRouter({ ...base, leases });
  const holders = new StateHolders(base, base.logStore.atOpen.lastIndex > 0);
  const hub = new NodeWatchHub({ ...base, holders }, base.limits);
  const pendingWatchers = new PendingWatchers({ ...base, holders, hub });
  const pinnedWatchers = new PinnedWatchers({ ...base, holders });
  const labels = new MemberLabels(base);
  const lookups = new LookupTable(base);
  const checks = new Checks({ ...base, leases });
  const crashDetector = new CrashDetector({ ...base, leases, checks });
  return {
    ...base,
    leases,
    router,
    overloadGrace: new OverloadGrace({ ...base, leases }),
    holders,
    hub,
    pendingWatchers,
    pinnedWatchers,
    barrier: new Barrier({ ...base, holders, hub, pendingWatchers, pinnedWatchers, labels }),
    lookups,
    callers: new CallerSearch({ ...base, holders, hub, lookups }),
    checks,
    crashDetector,
    registrants: new RegistrantLinks({ ...base, checks, crashDetector }),
    allocations: new AddressAllocator(base),
    followUps: new FollowUps(base, definitionWork(base)),
    nodeFollowUps: new FollowUps(base, storedNodeWork(base)),
    restoreStart: new FollowUps(base, restoreWork(base)),
    reachability: new Reachability(base),
    clockOffset: new ClockOffset(base),
    readmission: new Readmission(base),
    autopilot: autopilot?.(base),
    labels,
    levels: new CommandLevels(base),
    grantUses: new GrantUseSearch({ ...base, leases, hub }),
    crashLoops: new CrashLoopDetector(base),
    lastHour: new LastHour({ ...base, hub }),
  };
}

/** The state store, snapshots, log compaction, scrubbing and disk space. */
function withStorage(base: ReturnType<typeof withServices>, up: Upcalls) {
  const policy = { ...defaultRetention, ...base.options.retention };
  const flusher = new StateFlusher(base);
  const snapshotSource = new SnapshotSource(base, policy);
  const snapshotPull = new SnapshotPull(base);
  const reserve = new DiskReserve({ ...base, flusher });
  return {
    ...base,
    flusher,
    snapshotSource,
    snapshotPull,
    reserve,
    history: new History({ ...base, flusher }),
    snapshotInstaller: new SnapshotInstaller({ ...base, flusher, snapshotPull, loop: up.loop }),
    retention: new LogRetention({ ...base, snapshotSource }, policy),
    stateScrub: new StateScrub(base),
    memoryScrub: new MemoryScrub(base),
    hashes: new HashReports(base),
    backups: new Backups({ ...base, flusher }, policy),
    diskReports: new DiskSpaceReports({ ...base, reserve }),
    disk: new DiskUse(base),
  };
}

/** Writes, membership changes, and the routing of peer frames. */
function withRequests(base: ReturnType<typeof withStorage>, up: Upcalls) {
  const problems = new Problems(base);
  const quorumDiagnosis: Upcalls['quorumDiagnosis'] = problems;
  const writes = new Writes({ ...base, quorumDiagnosis });
  const members = new Members({ ...base, quorumDiagnosis, dispatcher: up.dispatcher });
  const dispatcher = new PeerDispatcher({ ...base, writes, members, streams: up.streams });
  const streams = new Streams({ ...base, writes, members, dispatcher });
  return { ...base, problems, quorumDiagnosis, writes, members, dispatcher, streams };
}

/** The loop that drives all other layers. */
function withLoop(base: ReturnType<typeof withRequests>, up: Upcalls) {
  const components = new Components(base, componentOrder(base));
  const ticker = new Ticker({ ...base, loop: up.loop });
  const loopParts = { ...base, components, ticker };
  const idleSleep = new IdleSleep(loopParts);
  const leadership = new LeadershipTracker(loopParts);
  const loop = new RaftLoop({ ...loopParts, idleSleep, leadership, supervisor: up.supervisor });
  return { ...loopParts, loop, supervisor: new Supervisor({ ...loopParts, loop }) };
}

/** Lists all components. Their tick and leadership hooks run in this order, `stop` in reverse. */
function componentOrder(node: ReturnType<typeof withRequests>): readonly Component[] {
  const { leases, overloadGrace, flusher, lifecycle } = node;
  return [
    node.reads,
    node.writes,
    overloadGrace,
    {
      needsRaft: true,
      // Leases get `accountedMs` instead of the current time, because the process may have been
      // paused between the timer firing and this iteration.
      tick: (nowMs, accountedMs) => leases.tick(accountedMs, overloadGrace.graceMs(nowMs)),
      onStepDown: () => leases.stepDown(),
    },
    node.rounds,
    node.router,
    // The flusher has no `stop` hook here, because a graceful shutdown flushes the state
    // afterwards.
    { needsRaft: true, tick: () => flusher.tick() },
    node.snapshotPull,
    node.snapshotSource,
    node.retention,
    node.stateScrub,
    copiedDataDirDetector(node),
    node.dispatcher,
    node.members,
    node.reachability,
    node.clockOffset,
    node.readmission,
    node.levels,
    node.labels,
    node.autopilot ?? {},
    node.allocations,
    node.followUps,
    node.nodeFollowUps,
    node.restoreStart,
    node.streams,
    node.freshness,
    node.health,
    node.disk,
    node.reserve,
    node.diskReports,
    node.holders,
    node.pinnedWatchers,
    node.pendingWatchers,
    node.barrier,
    node.registrants,
    node.crashDetector,
    node.checks,
    node.checks.containers,
    node.grantUses,
    node.lookups,
    node.callers,
    node.lastHour,
    watchHousekeeping(node),
    node.memoryScrub,
    {
      get busy() {
        return lifecycle.joiner !== undefined;
      },
    },
  ];
}
