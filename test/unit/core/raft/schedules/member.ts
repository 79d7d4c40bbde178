// One node of a schedule, with the observer's model of it.
import { type NodeId, nodeId } from '../../../../../src/shared/lib/ids.ts';
import type { Input, LogEntry, RaftView } from '../../../../../src/core/raft/index.ts';
import type { DiskContent } from '../../../../support/raft/disk.ts';
import type { Network } from '../../../../support/raft/network.ts';
import { RaftNode } from '../../../../support/raft/node.ts';
import type { Schedule } from './action.ts';

const HEARTBEAT_TICKS = 2;
export const ELECTION_TICKS = 6;
const DISK_TIMEOUT_TICKS = 6 * ELECTION_TICKS;

/** A naive reconstruction of a leader's view of one peer from its inputs and outputs. */
interface PeerWitness {
  /** Session of the latest message to the peer. Responses from other sessions are ignored. */
  session: number;
  /** Sessions up to here have ended. */
  endedSession: number;
  matchIndex: number;
  /** prevLogIndex of the last rejected AppendEntries; -1 if none is outstanding. */
  rejectedAt: number;
}

/** The only step since the last Ready; undefined if there were several. */
export interface Cause {
  readonly input: Input;
  readonly before: RaftView;
  readonly after: RaftView;
}

/** The observer's model of a node since its last start, derived from inputs and outputs. */
class Witness {
  /** The core's log as of its last Ready, reconstructed from its batches. */
  readonly log: LogEntry[];
  /** The part of the log that was reported to the core as durable. */
  readonly reported: LogEntry[];
  /** Term of the latest reported batch that contained the node's vote for itself. */
  reportedOwnVoteTerm = 0;
  lastSequence = 0;
  handedOutIndex: number;
  stepsSinceReady = 0;
  cause: Cause | undefined;
  /** Ticks since the last contact with a leader of the current term, or since there is none. */
  silentTicks = 0;
  /** Ticks since the election timer was last reset. */
  timerTicks = 0;
  /** The leader was reported dead with no leader contact since, so the node may campaign early. */
  fastFailover = false;
  /** The last term in which the node voted for another since it started. */
  votedIn = 0;
  /** A long pause has reset the election timer since the last leader contact. */
  resetByPause = false;
  /** The node had a clock gap as leader of this term, so stickiness may be suspended. */
  hadClockGap = false;
  /** Set on election: the number of committed entries that its log must hold. */
  mustHold: number | undefined;
  /** Votes that this candidate received in `ballotTerm`. */
  readonly ballot = new Set<NodeId>();
  ballotTerm = 0;
  readonly peers = new Map<NodeId, PeerWitness>();

  constructor({ disk, state }: RaftNode) {
    this.log = [...disk.log];
    this.reported = [...disk.log];
    this.handedOutIndex = state.index;
  }
}

export class Member extends RaftNode {
  readonly at: number;
  /** By term, the last step in which this node received a heartbeat or forwarded a read. */
  readonly lastContact = new Map<number, number>();
  /** Every vote that was ever durable or validly promised, by term. */
  readonly votes = new Map<number, NodeId>();
  /** How many more inputs share the next Ready. */
  batching = 0;
  /** Applied index in the state store, from which a restart resumes. */
  flushedIndex = 0;
  witness: Witness = new Witness(this);
  override slowFetch = true;

  constructor(at: number, network: Network, content: DiskContent) {
    super(nodeId(`n${at + 1}`), network, content);
    this.at = at;
  }

  /** Starts the member from its durable state only. */
  boot({ limits, seed }: Schedule): void {
    this.rollBack(this.flushedIndex);
    this.batching = 0;
    this.witness = new Witness(this);
    this.start({
      ...limits,
      heartbeatTicks: HEARTBEAT_TICKS,
      electionTicks: ELECTION_TICKS,
      // Short, so that entering and leaving quiescence is exercised.
      minIdleTicks: ELECTION_TICKS,
      quiesceTicks: 2 * ELECTION_TICKS,
      // Messages are dropped silently here, so a forwarded read must time out before recovery is
      // checked.
      readTimeoutTicks: 2 * ELECTION_TICKS,
      diskStallTicks: DISK_TIMEOUT_TICKS,
      seed: seed + this.at * 1000 + this.starts + 1,
    });
  }
}

export function peerWitness(witness: Witness, peer: NodeId): PeerWitness {
  let one = witness.peers.get(peer);
  if (!one) {
    one = { session: 0, endedSession: 0, matchIndex: 0, rejectedAt: -1 };
    witness.peers.set(peer, one);
  }
  return one;
}
