// Rejoins a node that lost its log (docs/design/storage.md). Under a new incarnation (data
// directory id), it asks the known members in turn to replace its previous incarnation, until its
// log lists it as a member. The request is idempotent.
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import type { NodeId } from '../../../shared/lib/ids.ts';
import { shortId, NEW_EPOCH_ADVICE } from '../peers/admission.ts';
import type { LostLog, MemberOutcome } from '../../ports/peer-protocol.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Members } from '../members/members.ts';
import type { Peers } from '../peers/peers.ts';
import type { Streams } from '../loop/streams.ts';

interface Context extends Pick<Environment, 'self' | 'clock' | 'log' | 'fatal'> {
  readonly peers: Peers;
  readonly members: Members;
  readonly streams: Streams;
}

/** The timeout of one request to one member, which may have to wait for a quorum. */
const REQUEST_TIMEOUT_MS = 3000;
const RETRY_MS = 300;
/** If no member is reachable for this long, the node exits and an operator must intervene. */
const GIVE_UP_MS = 30_000;

export class RejoinRequest {
  readonly #node: Context;
  readonly #lostLog: LostLog;
  #accepted = false;
  #failure = '';
  #attempts = 0;
  #responded = true;
  /** When a member was last reachable, in monotonic time. */
  #reachedMs: number;
  #cancel = (): void => undefined;
  #stopped = false;

  constructor(node: Context, lost: LostLog) {
    this.#node = node;
    this.#lostLog = lost;
    this.#reachedMs = node.clock.now();
    node.peers.rejoining(lost);
  }

  /** Describes what was found on disk and what the rejoin is waiting for. */
  get problem(): string {
    const prefix = `${this.#lostLog.found}: this node is not voting or serving requests, and`;
    if (this.#accepted) {
      return `${prefix} is waiting for the leader to send it the log; it regains its former role once it has caught up`;
    }
    const connected = this.#node.peers.connectedPeers;
    if (connected.length === 0) {
      return `${prefix} is looking for a member to readmit it: ${this.#whyNoMember()}`;
    }
    const message = `${prefix} is requesting readmission from ${connected.join(', ')}`;
    return this.#failure === '' ? message : `${message}: ${this.#failure}`;
  }

  request(): void {
    if (this.#stopped) return;
    const { clock, peers } = this.#node;
    const members = peers.connectedPeers.toSorted();
    const now = clock.now();
    if (members.length > 0 || peers.incarnationErrors.length > 0) this.#reachedMs = now;
    if (now >= this.#reachedMs + GIVE_UP_MS) return this.#abandon();
    const via = members[this.#attempts % Math.max(1, members.length)];
    this.#cancel = clock.after(RETRY_MS, () => this.request());
    if (via === undefined || !this.#responded) return;
    this.#attempts++;
    this.#responded = false;
    this.#sendVia(via);
  }

  /** Called when the log lists this node as a member, or on shutdown. */
  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  /** Sends the request through one member. The callback runs on its response or on the timeout. */
  #sendVia(via: NodeId): void {
    const { self, members, clock } = this.#node;
    const change = { kind: 'replace', lost: this.#lostLog.incarnations, member: self } as const;
    const deadlineMs = clock.now() + REQUEST_TIMEOUT_MS;
    members.submit(change, { origin: 'client', deadlineMs, via }, (outcome) => {
      this.#responded = true;
      if (!this.#stopped) this.#onResponse(via, outcome);
    });
  }

  #onResponse(via: NodeId, outcome: MemberOutcome): void {
    const { log, peers, streams } = this.#node;
    if (outcome.kind === 'done') {
      if (!this.#accepted) log.info({ event: 'taken_back', by: via });
      this.#accepted = true;
      this.#failure = '';
      peers.joining(outcome.members);
      streams.connect();
      return;
    }
    // The current leader may not know of the readmission yet.
    this.#accepted = false;
    const { code, message } = outcome;
    const isLeaderless = code === 'notLeader' || code === 'noQuorum' || code === 'outcomeUnknown';
    const failure = isLeaderless ? NO_LEADER : `rejected by ${via}: ${message}`;
    if (failure !== this.#failure) log.warn({ event: 'return_refused', peer: via, code, message });
    this.#failure = failure;
  }

  #whyNoMember(): string {
    const names = this.#lostLog.members.map(({ nodeId }) => nodeId).join(', ');
    const [rejection] = this.#node.peers.incarnationErrors;
    if (rejection !== undefined) {
      return `the members do not support the request (${rejection}). If they run an older version, upgrade them. ${this.#epochAdvice()}`;
    }
    const [problem] = this.#node.peers.problems();
    const note = `after ${GIVE_UP_MS / 1000} s this node exits with code 11`;
    if (problem === undefined) return `of the known members (${names}), none is reachable; ${note}`;
    return `of the known members (${names}), none admits this node: ${problem}. ${this.#epochAdvice()}; ${note}`;
  }

  /**
   * Returns advice that names this node's former cluster, because a peer's rejection names only the
   * peer's cluster.
   */
  #epochAdvice(): string {
    const { clusterUuid } = this.#lostLog;
    return `This node was a member of the cluster with the uuid ${shortId(clusterUuid)}. If a member reports another uuid, there are two clusters: ${NEW_EPOCH_ADVICE}`;
  }

  #abandon(): void {
    const names = this.#lostLog.members.map(({ nodeId }) => nodeId).join(', ');
    const [rejection] = this.#node.peers.problems();
    this.stop();
    const detail =
      rejection === undefined
        ? ''
        : ` Last rejection: ${rejection}. ${this.#epochAdvice()}. Otherwise:`;
    this.#node.fatal(
      EXIT.damagedData,
      `${this.#lostLog.found}, and for ${GIVE_UP_MS / 1000} s no member of the cluster was available to readmit this node (known members: ${names}).${detail} Start it again once a majority of them is available; if they are lost, see docs/operations/recovery.md`,
    );
  }
}

const NO_LEADER =
  'the cluster needs a leader and a quorum to remove the member entry of the lost data directory';
