// This node's view of the membership: the configuration in effect, which is used as soon as it is
// appended, and the last applied one. While they differ, the members of both are accepted as peers,
// because the newer one may still be rolled back (Raft dissertation, 4.1).
import { type LogIndex, logIndex, type NodeId } from '../../../shared/lib/ids.ts';
import type { Configuration } from '../../raft/index.ts';
import { decodeClusterRecord } from '../../ports/cluster-record.ts';
import type { ClusterRecord, Member, MemberIdentity } from '../../ports/peer-protocol.ts';
import type { StoredLog } from '../../ports/ports.ts';

export class MembershipView {
  readonly #self: Pick<MemberIdentity, 'nodeId' | 'incarnation'>;
  #latestIndex = logIndex(0);
  #latest: ClusterRecord | undefined;
  #appliedIndex = logIndex(0);
  #applied: ClusterRecord | undefined;
  #first: ClusterRecord | undefined;
  #wasMember = false;
  /** Cached, because `records` is read for every peer message. */
  #records: readonly ClusterRecord[] = [];
  /** The most recent incarnation that was a member under each node id. */
  readonly #incarnations = new Map<NodeId, string>();

  constructor(
    self: Pick<MemberIdentity, 'nodeId' | 'incarnation'>,
    atOpen: Pick<StoredLog, 'hardState' | 'compacted' | 'configurations'>,
  ) {
    this.#self = self;
    for (const configuration of [atOpen.compacted.configuration, ...atOpen.configurations]) {
      this.setLatest(configuration);
      if (configuration.index <= atOpen.hardState.commitIndex) this.setApplied(configuration);
    }
  }

  /** The configuration in effect, or undefined if this node knows of no cluster yet. */
  get record(): ClusterRecord | undefined {
    return this.#latest;
  }

  /** The log index of the configuration in effect, or 0 if there is none. */
  get index(): LogIndex {
    return this.#latestIndex;
  }

  /** The bootstrap record, if this node still has it. */
  get first(): ClusterRecord | undefined {
    return this.#first;
  }

  /**
   * The configurations whose members are accepted as peers: the one in effect, then the applied one
   * if it differs.
   */
  get records(): readonly ClusterRecord[] {
    return this.#records;
  }

  /**
   * Records a configuration that was appended, rolled back to or installed from a snapshot. Returns
   * false if nothing changed.
   */
  setLatest(configuration: Configuration): boolean {
    const { index, payload } = configuration;
    if (payload.length === 0) return false;
    this.#latest = this.#track(configuration);
    const changed = index !== this.#latestIndex;
    this.#latestIndex = index;
    this.#updateRecords();
    return changed;
  }

  /**
   * Records a configuration that was applied, and is thus committed. Returns false if nothing
   * changed.
   */
  setApplied(configuration: Configuration): boolean {
    if (configuration.index <= this.#appliedIndex || configuration.payload.length === 0)
      return false;
    this.#applied = this.#track(configuration);
    this.#appliedIndex = configuration.index;
    this.#updateRecords();
    return true;
  }

  /** Finds the member with this id and incarnation in any of `records`. */
  member(nodeId: NodeId, incarnation: string): Member | undefined {
    for (const { members } of this.#records) {
      const found = members.find((one) => one.nodeId === nodeId && one.incarnation === incarnation);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** Whether the configuration in effect has this incarnation under this id. */
  isLatestMember(nodeId: NodeId, incarnation: string): boolean {
    const members = this.#latest?.members ?? [];
    return members.some((one) => one.nodeId === nodeId && one.incarnation === incarnation);
  }

  /**
   * Whether this is the most recent incarnation that was a member under this id, even if it has
   * been removed.
   */
  wasLastMember(nodeId: NodeId, incarnation: string): boolean {
    return this.#incarnations.get(nodeId) === incarnation;
  }

  /**
   * `outside` means that no configuration seen so far names this node, for example while it joins.
   */
  get selfStatus(): 'outside' | 'member' | 'removed' {
    const { nodeId, incarnation } = this.#self;
    if (this.member(nodeId, incarnation) !== undefined) return 'member';
    return this.#wasMember && !this.isRejoining(nodeId, [incarnation]) ? 'removed' : 'outside';
  }

  /** Whether this node id is being readmitted under one of these incarnations. */
  isRejoining(nodeId: NodeId, incarnations: readonly string[]): boolean {
    return this.records.some(({ pendingRejoins = [] }) =>
      pendingRejoins.some(
        ({ member }) => member.nodeId === nodeId && incarnations.includes(member.incarnation),
      ),
    );
  }

  /** Whether the applied configuration has the node as a member, with no readmission pending. */
  isFullMember({ nodeId, incarnation }: Pick<MemberIdentity, 'nodeId' | 'incarnation'>): boolean {
    const { members = [], pendingRejoins = [] } = this.#applied ?? {};
    return (
      members.some((one) => one.nodeId === nodeId && one.incarnation === incarnation) &&
      !pendingRejoins.some(({ member }) => member.nodeId === nodeId)
    );
  }

  #updateRecords(): void {
    const older = this.#appliedIndex === this.#latestIndex ? [] : [this.#applied];
    this.#records = [this.#latest, ...older].filter((record) => record !== undefined);
  }

  #track({ index, payload }: Configuration): ClusterRecord {
    const record = decodeClusterRecord(payload);
    if (index === 1) this.#first = record;
    for (const { nodeId, incarnation } of record.members) {
      this.#incarnations.set(nodeId, incarnation);
      const { nodeId: self, incarnation: ownIncarnation } = this.#self;
      this.#wasMember ||= nodeId === self && incarnation === ownIncarnation;
    }
    return record;
  }
}
