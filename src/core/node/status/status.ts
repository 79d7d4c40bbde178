// This node's current status, for Cluster.Status and the API servers. Status requests are never
// forwarded to the leader.
import type { NodeStatus } from '../../ports/registry-node.ts';
import type { Checks } from '../checks/checks.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Freshness } from '../runtime/freshness.ts';
import type { Health } from '../runtime/health.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { Applier } from '../state/applier.ts';
import type { CommandLevels } from '../members/command-levels.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { Peers } from '../peers/peers.ts';
import type { Problems } from './problems.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { DiskReserve } from '../disk/disk-reserve.ts';
import type { DiskUse } from '../disk/disk-use.ts';
import type { StateScrub } from '../state/state-scrub.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';
import { expiredCertificate } from '../runtime/expired-certificate.ts';

interface Context
  extends Pick<Environment, 'clock' | 'options' | 'self' | 'logStore' | 'registry'> {
  readonly core: RaftHandle;
  readonly applier: Applier;
  readonly membership: MembershipView;
  readonly peers: Peers;
  readonly levels: CommandLevels;
  readonly leases: Leases;
  readonly hub: NodeWatchHub;
  readonly checks: Checks;
  readonly reserve: DiskReserve;
  readonly stateScrub: StateScrub;
  readonly disk: DiskUse;
  readonly health: Health;
  readonly freshness: Freshness;
  readonly problems: Problems;
}

export function nodeStatus(node: Context): NodeStatus {
  const { options, self, core, applier, registry, membership, peers, levels } = node;
  const { leases, hub, checks, reserve, stateScrub, disk, health, problems } = node;
  const { raftStatus } = core;
  const logAtOpen = node.logStore.atOpen;
  const { revision, hash } = registry.meta();
  return {
    clusterId: options.clusterId,
    clusterUuid: membership.record?.clusterUuid ?? '',
    nodeId: self.nodeId,
    role: raftStatus?.role ?? 'follower',
    term: raftStatus?.term ?? logAtOpen.hardState.term,
    leaderId: raftStatus?.leader ?? '',
    lastIndex: raftStatus?.lastIndex ?? logAtOpen.lastIndex,
    commitIndex: raftStatus?.commitIndex ?? applier.index,
    appliedIndex: applier.index,
    revision,
    stateHash: hash,
    stateHashIndex: applier.index,
    members: peers.members(),
    learner: raftStatus?.membership.learners.includes(self.nodeId) ?? false,
    voter: isVoter(node),
    firstIndex: raftStatus?.firstIndex ?? logAtOpen.compacted.index + 1,
    logBytes: disk.logBytes,
    stateBytes: disk.stateBytes,
    diskFreeBytes: reserve.freeBytes,
    scrubbedRecords: stateScrub.records,
    scrubbedAtMs: stateScrub.scrubbedAtMs,
    instances: registry.instanceCount,
    watches: hub.count,
    checkedInstances: checks.instances,
    problems: problems.all(),
    commandLevel: registry.level,
    commandLevelAwaits: levels.blockers(),
    held: leases.held,
    caughtUp: health.caughtUp,
    stopping: health.stopping,
    retirement: health.retirement,
    ageMs: node.freshness.ageMs,
    current: health.current,
    outdated: health.outdated,
    membershipIndex: membership.index,
    certificateExpiresAtMs: options.certificates?.().node?.expiresAtMs ?? 0,
    caExpiresAtMs: options.certificates?.().ca?.expiresAtMs ?? 0,
    expiredCertificate: expiredCertificate(node),
  };
}

function isVoter({ self, membership, peers }: Context): boolean {
  const member = membership.member(self.nodeId, self.incarnation);
  return member?.learner === false && !peers.isSelfRemoved;
}
