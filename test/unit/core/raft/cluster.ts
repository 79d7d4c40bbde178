// A Raft cluster that runs by itself: it delivers messages after every step, transfers snapshots at
// once, and sends proposals to the current leader.
import { assert, defined } from '../../../../src/shared/lib/assert.ts';
import type { NodeId } from '../../../../src/shared/lib/ids.ts';
import {
  type Input,
  type Membership,
  type RaftConfig,
  type RejectReason,
  raftDefaults,
} from '../../../../src/core/raft/index.ts';
import { RaftCluster } from '../../../support/raft/cluster.ts';
import { logStart, textOf } from '../../../support/raft/entries.ts';
import type { Packet, PacketFilter } from '../../../support/raft/network.ts';
import type { NodeConfig, Observer, RaftNode } from '../../../support/raft/node.ts';

interface Pause {
  readonly ticks: number;
  ticksLeft: number;
  readonly inbox: Packet[];
}

export class Cluster extends RaftCluster {
  /** Called before each delivery; false drops the message. */
  filter: PacketFilter = () => true;
  /** The nodes that pulled a snapshot or read their log for a peer, once for each time. */
  readonly pulls: NodeId[] = [];
  readonly fetches: NodeId[] = [];
  readonly #config: Partial<RaftConfig>;
  readonly #pauses = new Map<string, Pause>();

  constructor(members: Membership, config: Partial<RaftConfig> = {}) {
    super();
    this.#config = config;
    const compacted = logStart(members);
    for (const id of [...members.voters, ...members.learners]) this.add(id, { compacted });
  }

  protected configOf({ id, starts }: RaftNode): NodeConfig {
    const seed = (this.#config.seed ?? 0) + 1000 * (starts + 1) + Number(id.slice(1));
    return { quiesceTicks: 0, ...this.#config, seed };
  }

  protected observerOf({ id }: RaftNode): Observer {
    return { poll: (ready) => this.fetches.push(...(ready?.fetch ?? []).map(() => id)) };
  }

  override step(id: string, input: Input): void {
    super.step(id, input);
    this.#pullSnapshot(id);
    this.deliver();
  }

  protected override receive(packet: Packet): void {
    const pause = this.#pauses.get(packet.to);
    if (pause && pause.ticksLeft > 0) pause.inbox.push(packet);
    else if (this.filter(packet)) super.receive(packet);
    this.#pullSnapshot(packet.to);
  }

  #pullSnapshot(id: string): void {
    const node = this.node(id);
    if (node.pullFrom === undefined) return;
    this.pulls.push(node.id);
    node.receiveSnapshot(this.node(node.pullFrom).state);
  }

  /** Pauses the process. On resume it gets the queued input first, as in the node's loop. */
  pause(id: NodeId, ticks: number): void {
    if (ticks > 0) this.#pauses.set(id, { ticks, ticksLeft: ticks, inbox: [] });
  }

  override tick(id: string, ticks = 1): void {
    for (let done = 0; done < ticks; done++) {
      const pause = this.#pauses.get(id);
      if (pause && pause.ticksLeft-- > 0) continue;
      if (pause) this.#resume(id, pause);
      super.tick(id);
    }
  }

  /**
   * Same order as raft-loop.ts: queued input, then a clock gap if the pause was longer than a
   * heartbeat, otherwise the missed ticks.
   */
  #resume(id: string, { ticks, inbox }: Pause): void {
    this.#pauses.delete(id);
    for (const packet of inbox) this.receive(packet);
    if (ticks < (this.#config.heartbeatTicks ?? raftDefaults.heartbeatTicks)) super.tick(id, ticks);
    else super.step(id, { kind: 'clockGap', ticks: ticks + 1 });
  }

  runUntil(done: () => boolean, what: string): void {
    for (let tick = 0; !done(); tick++) {
      assert(tick < 1000, `within 1000 ticks: ${what}`);
      this.run(1);
    }
  }

  /** Counts the heartbeats to a node within `ticks`. The node `cut` stays partitioned off. */
  heartbeatsTo(id: NodeId, ticks: number, cut?: NodeId): number {
    let count = 0;
    this.filter = ({ from, to, message }) => {
      if (from === cut || to === cut) return false;
      if (to === id && message.kind === 'heartbeat') count++;
      return true;
    };
    this.run(ticks);
    return count;
  }

  /** The commands that the node's state machine has applied. */
  applied(id: NodeId): readonly string[] {
    const texts: string[] = [];
    for (let { last } = this.node(id).state; last; last = last.previous.last) {
      texts.push(textOf(last.entry));
    }
    return texts.toReversed();
  }

  /** The connected leader with the highest term. */
  someLeader(): NodeId | undefined {
    return this.ids
      .map((id) => this.node(id))
      .filter(({ id, raft }) => raft?.view().role === 'leader' && !this.network.isolated.has(id))
      .toSorted((a, b) => a.view().term - b.view().term)
      .at(-1)?.id;
  }

  leader(): NodeId {
    return defined(this.someLeader(), 'a node leads');
  }

  propose(...texts: readonly string[]): void {
    this.proposeAt(this.leader(), ...texts);
  }

  /** Proposes a membership change on the leader and returns the rejection reason, if any. */
  change(members: Membership): RejectReason | undefined {
    const leader = this.leader();
    return this.node(leader).rejected.get(this.changeAt(leader, members));
  }

  /** Makes the node leader: by transfer if there is a leader, otherwise by election timeout. */
  elect(id: NodeId): void {
    const current = this.someLeader();
    if (current) this.step(current, { kind: 'transferLeadership', target: id });
    for (let tick = 0; this.view(id).role !== 'leader'; tick++) {
      assert(tick < 100, `${id} is elected`);
      this.step(id, { kind: 'tick' });
    }
  }
}
