// Raises the cluster's command level once every member is known to support a higher one, and
// reports the members that hold it back. The level is part of the membership record, so level and
// membership changes are serialized: no member can join while the level is being raised, and the
// entry that adds a member records the level that the member must support (docs/design/formats.md).
import { MIN_LEVEL, NEWEST_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import type { NodeId } from '../../../shared/lib/ids.ts';
import { type CommandBody, requiredLevel } from '../../registry/index.ts';
import {
  encodeMembership,
  peerLevel,
  clusterLevel,
  withLevel,
} from '../../ports/cluster-record.ts';
import type { ClusterRecord, MemberIdentity } from '../../ports/peer-protocol.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { Peers } from '../peers/peers.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'self' | 'registry' | 'log' | 'options'> {
  readonly membership: MembershipView;
  readonly peers: Peers;
  readonly core: RaftHandle;
  readonly proposals: Proposals;
}

const INTERVAL_MS = 200;
/**
 * A proposal with no outcome after this long will never get one: the Raft loop stopped while it was
 * pending.
 */
const PROPOSAL_TIMEOUT_MS = 30_000;

export class CommandLevels implements Component {
  readonly #node: Context;
  #nextMs = Number.NEGATIVE_INFINITY;

  constructor(node: Context) {
    this.#node = node;
  }

  /**
   * Whether the operator has pinned the level (`--hold-command-level`) to keep a downgrade
   * possible. That has no effect below MIN_LEVEL.
   */
  get #isPinned(): boolean {
    return this.#node.options.holdCommandLevel === true;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextMs || !this.#node.core.isReadyLeader) return;
    this.#nextMs = nowMs + INTERVAL_MS;
    const record = this.#node.membership.record;
    const raftStatus = this.#node.core.raftStatus;
    if (record === undefined || raftStatus === undefined) return;
    if (raftStatus.configurationIndex > raftStatus.commitIndex) return;
    // MIN_LEVEL needs no member's consent, because no node that lacks it is admitted.
    const level = Math.max(MIN_LEVEL, this.#isPinned ? 0 : this.#commonLevel(record));
    if (level > clusterLevel(record)) this.#raise(withLevel(record, level), nowMs);
  }

  /**
   * Returns one sentence for each reason why `level` is not enabled. Empty if it is enabled or
   * about to be.
   */
  blockers(level = NEWEST_LEVEL): readonly string[] {
    const record = this.#node.membership.record;
    if (record === undefined || Math.max(MIN_LEVEL, clusterLevel(record)) >= level) return [];
    const reasons = otherMembers(record, this.#node.self).flatMap((member) => {
      const { nodeId } = member;
      const supported = this.#levelOf(member);
      if (supported === undefined) return [`${nodeId} is unreachable or has not joined yet`];
      return supported < level ? [outdatedText(nodeId, supported)] : [];
    });
    return this.#isPinned ? [...reasons, LEVEL_PINNED] : reasons;
  }

  /**
   * Returns why the command cannot be submitted to the leader. Returns '' if the required level is
   * about to be enabled, so the caller should retry, and undefined if nothing blocks the command.
   */
  whyBlocked(body: CommandBody, leader: NodeId): string | undefined {
    const level = Math.max(MIN_LEVEL, requiredLevel(body));
    const { self, registry, peers } = this.#node;
    if (level <= registry.level) return undefined;
    if (leader === self.nodeId) return rejection(level, this.blockers(level));
    const hello = peers.helloOf(leader);
    if (hello === undefined || peerLevel(hello) >= level) return undefined;
    return rejection(level, [outdatedText(leader, peerLevel(hello))]);
  }

  #commonLevel(record: ClusterRecord): number {
    const levels = otherMembers(record, this.#node.self).map(
      (member) => this.#levelOf(member) ?? 0,
    );
    return Math.min(NEWEST_LEVEL, ...levels);
  }

  /**
   * The highest command level that the member supports, if known. Only a currently open stream
   * counts, because a peer may reconnect with a different version.
   */
  #levelOf({ nodeId, incarnation }: MemberIdentity): number | undefined {
    const hello = this.#node.peers.helloOf(nodeId);
    return hello?.incarnation === incarnation ? peerLevel(hello) : undefined;
  }

  #raise(record: ClusterRecord, nowMs: number): void {
    const { proposals, log } = this.#node;
    this.#nextMs = nowMs + PROPOSAL_TIMEOUT_MS;
    proposals.proposeMembership(encodeMembership(record), ({ kind }) => {
      this.#nextMs = nowMs + INTERVAL_MS;
      if (kind === 'applied')
        log.info({ event: 'command_level_raised', command_level: record.level });
    });
  }
}

const LEVEL_PINNED = 'hold_command_level is set on this node';

const outdatedText = (nodeId: NodeId, supported: number): string =>
  `${nodeId} runs a version that reads commands up to level ${supported}`;

function rejection(level: number, reasons: readonly string[]): string {
  if (reasons.length === 0) return '';
  return `this request needs commands of level ${level}, which not every member is known to support: ${reasons.join('; ')}`;
}

/** The other members, including those being readmitted, which must still be able to rejoin. */
function otherMembers(
  { members, pendingRejoins = [] }: ClusterRecord,
  self: MemberIdentity,
): readonly MemberIdentity[] {
  const all = new Map<NodeId, MemberIdentity>(
    pendingRejoins.map(({ member }) => [member.nodeId, member]),
  );
  for (const member of members) all.set(member.nodeId, member);
  all.delete(self.nodeId);
  return [...all.values()];
}
