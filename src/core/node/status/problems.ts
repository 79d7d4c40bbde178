// Describes why this node is unhealthy, for Status and for requests that time out.
import { certificateProblems } from './certificate-expiry.ts';
import { definitionProblems } from './definition-problems.ts';
import { limitProblem } from './limit-problem.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';
import type { Checks } from '../checks/checks.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { OverloadGrace } from '../leases/overload-grace.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Health } from '../runtime/health.ts';
import type { AddressAllocator } from '../requests/allocations.ts';
import type { MembershipMarker } from '../members/membership-marker.ts';
import type { Autopilot } from '../members/autopilot.ts';
import type { MemberLabels } from '../members/member-labels.ts';
import type { ClockOffset } from '../members/clock-offset.ts';
import type { Reachability } from '../members/reachability.ts';
import type { Readmission } from '../members/readmission.ts';
import type { Peers } from '../peers/peers.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { DiskReserve } from '../disk/disk-reserve.ts';
import type { DiskSpaceReports } from '../disk/disk-space-reports.ts';
import type { HashReports } from '../state/hash-reports.ts';
import type { LogRetention } from '../snapshots/log-retention.ts';
import type { SnapshotPull } from '../snapshots/snapshot-pull.ts';
import { expiredCertificate } from '../runtime/expired-certificate.ts';

interface Context
  extends Pick<Environment, 'options' | 'clock' | 'stateStore' | 'lifecycle' | 'registry'> {
  readonly core: RaftHandle;
  readonly marker: MembershipMarker;
  readonly hashes: HashReports;
  readonly readmission: Readmission;
  readonly snapshotPull: SnapshotPull;
  readonly retention: LogRetention;
  readonly reserve: DiskReserve;
  readonly diskReports: DiskSpaceReports;
  readonly checks: Checks;
  readonly leases: Leases;
  readonly overloadGrace: OverloadGrace;
  readonly health: Health;
  readonly hub: NodeWatchHub;
  readonly peers: Peers;
  readonly allocations: AddressAllocator;
  readonly labels: MemberLabels;
  readonly reachability: Reachability;
  readonly clockOffset: ClockOffset;
  readonly autopilot: Autopilot | undefined;
}

const OUTDATED =
  'other members are current and this node is not, so it is not ready: check its peer connections, disk and CPU';

export class Problems {
  readonly #node: Context;

  constructor(node: Context) {
    this.#node = node;
  }

  /** One sentence per problem; empty while this node is healthy. */
  all(): readonly string[] {
    const { core, stateStore, marker, hashes, readmission, snapshotPull, retention } = this.#node;
    const { reserve, diskReports, checks, health, peers, allocations } = this.#node;
    const membership = this.#membership();
    const leaderless = membership === undefined && core.leader === undefined;
    const found = [
      membership,
      leaderless ? 'no leader is known: writes and linearizable reads wait for one' : undefined,
      health.outdated ? OUTDATED : undefined,
      ...this.#votingReplicas(),
      ...this.#node.labels.problems(),
      stateStore.quarantineReason,
      marker.problem,
      hashes.problem,
      ...readmission.problems(),
      snapshotPull.problem,
      ...retention.problems(),
      ...reserve.problems(),
      core.isReadyLeader ? diskReports.shortage() : undefined,
      ...checks.problems(),
      ...this.#extendedTtls(),
      allocations.problem,
      ...[...this.#node.registry.nearLimits(), ...this.#node.hub.nearLimits()].map(limitProblem),
      ...definitionProblems(this.#node.registry),
      health.stopping ? 'this node is stopping' : undefined,
      ...peers.problems(),
      ...this.#node.reachability.problems(this.#node.autopilot !== undefined),
      ...(this.#node.autopilot?.problems() ?? []),
      this.#node.clockOffset.problem,
      ...certificateProblems(this.#node),
      this.#node.options.backupState?.()?.problem,
    ];
    return found.filter((problem) => problem !== undefined);
  }

  /** Explains why no quorum is available for writes and reads. */
  noQuorum(): string {
    const expired = expiredCertificate(this.#node);
    if (expired !== undefined) return expired;
    const { leader } = this.#node.core;
    if (leader !== undefined) return `the leader ${leader} could not confirm a majority in time`;
    return this.all()[0] ?? 'no leader is known';
  }

  #extendedTtls(): readonly (string | undefined)[] {
    const { leases, overloadGrace, clock } = this.#node;
    if (!leases.leading) return [];
    const seconds = Math.ceil(overloadGrace.graceMs(clock.now()) / 1000);
    return [
      seconds > 0
        ? `${overloadGrace.member} is or was overloaded, so instances whose heartbeats may be waiting there expire up to ${seconds} s late: reduce its load or give it more CPU`
        : undefined,
      leases.reconnecting > 0
        ? `clients are still reconnecting after an election, so TTLs that this leader has not seen renewed (${leases.reconnecting}) are extended`
        : undefined,
    ];
  }

  #votingReplicas(): readonly string[] {
    const { core, peers } = this.#node;
    const voters = core.raftStatus?.membership.voters ?? [];
    return peers
      .members()
      .filter(({ nodeId, replica }) => replica === true && voters.includes(nodeId))
      .map(
        ({ nodeId }) =>
          `${nodeId} runs with --replica, but is a voter: drop the flag, or remove the member and join again with an empty data directory`,
      );
  }

  /** Explains why this node is not, or not yet, taking part in a cluster. */
  #membership(): string | undefined {
    const { lifecycle, core, health } = this.#node;
    if (lifecycle.phase === 'forming') return lifecycle.firstBoot?.problem;
    if (!core.running) return 'this node is replaying its log';
    if (lifecycle.joiner !== undefined) return lifecycle.joiner.problem;
    if (health.retirement !== undefined) return health.retirement;
    if (core.raftStatus?.awaitsSnapshot === true) {
      return 'the state up to the compaction point is missing: this node is waiting for a snapshot from the leader';
    }
    return undefined;
  }
}
