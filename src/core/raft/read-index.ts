// ReadIndex (dissertation 6.4). The leader confirms its leadership with one round of heartbeats for
// all reads of one Ready, including those forwarded by followers. Does not rely on clocks.
import { logIndex, type NodeId } from '../../shared/lib/ids.ts';
import type { Token } from './input.ts';
import { isVoter, voterValues } from './membership.ts';
import type { ReadIndexRequest, ReadIndexResponse } from './messages.ts';
import { sendNow } from './outbox.ts';
import { majorityValue, quorumSize } from './quorum.ts';
import type { ForwardedReads, Leader, RaftState, ReadRequest } from './state.ts';

/**
 * Queues a local read. A leader defers it until it has committed an entry in its term, because its
 * commit index may be behind.
 */
export function requestRead(state: RaftState, token: Token): void {
  const role = state.role;
  const reject = (reason: 'noLeader' | 'overloaded'): void => {
    state.outbox.rejected.push({ token, reason });
  };
  if (role.kind === 'leader') {
    if (!queueRead(state, role, { kind: 'local', token })) reject('overloaded');
  } else if (role.kind !== 'follower' || role.leader === undefined) {
    reject('noLeader');
  } else if (state.forwarded.pending >= state.config.maxPendingReads) {
    reject('overloaded');
  } else {
    state.forwarded.pending += 1;
    state.forwarded.queued.push(token);
  }
}

function queueRead(state: RaftState, leader: Leader, request: ReadRequest): boolean {
  const { reads } = leader;
  if (reads.pending >= state.config.maxPendingReads) return false;
  reads.pending += 1;
  reads.queued.push(request);
  return true;
}

/**
 * Responds immediately if the follower and this leader form a quorum. Otherwise the request joins
 * the next read round.
 */
export function handleReadIndexRequest(
  state: RaftState,
  from: NodeId,
  request: ReadIndexRequest,
): void {
  const { context } = request;
  const role = state.role;
  if (role.kind === 'leader' && role.committedInTerm && formsQuorum(state, from)) {
    return respondToRead(state, from, context, state.commitIndex);
  }
  const queued =
    role.kind === 'leader' && queueRead(state, role, { kind: 'remote', from, context });
  if (!queued) rejectRead(state, from, context);
}

/**
 * A follower that sends a request in this term had not voted in a later one, and neither has this
 * node. If the two form a quorum, no other leader was elected before the request was sent, so every
 * write acknowledged by then is covered by this node's commit index.
 */
function formsQuorum(state: RaftState, requester: NodeId): boolean {
  const { voters } = state.latestConfiguration.membership;
  const agreeing = [state.id, requester].filter((id) => isVoter(state, id));
  return agreeing.length >= quorumSize(voters.length);
}

export function rejectRead(state: RaftState, to: NodeId, context: number): void {
  const { term } = state;
  sendNow(state.outbox, to, { kind: 'readIndexResponse', term, context, readIndex: undefined });
}

/**
 * The leader confirmed the index after the request was sent, so the index is valid even if this
 * node has since lost contact with the leader. It also covers all earlier requests, which makes up
 * for lost responses.
 */
export function handleReadIndexResponse(
  state: RaftState,
  from: NodeId,
  response: ReadIndexResponse,
): void {
  const { forwarded, outbox } = state;
  const { context, readIndex } = response;
  if (forwarded.sentTo !== from || !forwarded.waiting.has(context)) return;
  if (readIndex === undefined) return rejectWaiting(state, context);
  for (const earlier of forwarded.waiting.keys()) {
    if (earlier > context) break;
    for (const token of takeWaiting(forwarded, earlier))
      outbox.reads.push({ token, index: readIndex });
  }
}

/** Removes and returns the tokens waiting under `context`. */
function takeWaiting(forwarded: ForwardedReads, context: number): readonly Token[] {
  const tokens = forwarded.waiting.get(context)?.tokens ?? [];
  forwarded.waiting.delete(context);
  forwarded.pending -= tokens.length;
  return tokens;
}

function rejectWaiting(state: RaftState, context: number): void {
  rejectReads(state, takeWaiting(state.forwarded, context));
}

function rejectReads(state: RaftState, tokens: readonly Token[]): void {
  for (const token of tokens) state.outbox.rejected.push({ token, reason: 'noLeader' });
}

/**
 * Rejects the reads forwarded to `peer` after a stream in either direction broke, because requests
 * or responses may be lost. The caller retries them.
 */
export function onResponsesLost(state: RaftState, peer: NodeId): void {
  const { sentTo, waiting } = state.forwarded;
  if (sentTo !== peer) return;
  for (const context of waiting.keys()) rejectWaiting(state, context);
}

/** Rejects forwarded reads after `readTimeoutTicks`, by when the caller has stopped waiting. */
export function tickReads(state: RaftState): void {
  for (const [context, wait] of state.forwarded.waiting) {
    wait.ageTicks += 1;
    if (wait.ageTicks >= state.config.readTimeoutTicks) rejectWaiting(state, context);
  }
}

/** True if the next Ready starts a read round or forwards reads to the leader. */
export function hasReadsToStart(state: RaftState): boolean {
  const role = state.role;
  if (role.kind === 'leader') return role.committedInTerm && role.reads.queued.length > 0;
  return role.kind === 'follower' && state.forwarded.queued.length > 0;
}

/**
 * Forwards the reads queued since the last Ready as one request, identified by its `context`.
 * Contexts are never reused, so the response to an earlier request cannot be mistaken for the
 * response to this one.
 */
export function sendReads(state: RaftState, leader: NodeId): void {
  const { forwarded, term } = state;
  state.lastContext += 1;
  const context = state.lastContext;
  forwarded.waiting.set(context, { tokens: forwarded.queued, ageTicks: 0 });
  forwarded.queued = [];
  forwarded.sentTo = leader;
  forwarded.term = term;
  sendNow(state.outbox, leader, { kind: 'readIndexRequest', term, context });
}

/**
 * Starts one read round (a round of heartbeats that confirms leadership) for all reads queued since
 * the last Ready. The caller sends the heartbeats.
 */
export function startReadRound(state: RaftState, leader: Leader): void {
  const { reads } = leader;
  reads.lastRound += 1;
  reads.rounds.push({ round: reads.lastRound, index: state.commitIndex, requests: reads.queued });
  reads.queued = [];
}

/** Completes every round confirmed by a quorum, counting this node if it is a voter. */
export function confirmRounds(state: RaftState, leader: Leader): void {
  const { reads } = leader;
  if (reads.rounds.length === 0) return;
  const values = voterValues(state, leader, (progress) => progress.ackedRound, reads.lastRound);
  const confirmed = majorityValue(values);
  let done = 0;
  for (const { round, index, requests } of reads.rounds) {
    if (round > confirmed) break;
    done += 1;
    reads.pending -= requests.length;
    for (const request of requests) {
      if (request.kind === 'local') state.outbox.reads.push({ token: request.token, index });
      else respondToRead(state, request.from, request.context, index);
    }
  }
  if (done > 0) reads.rounds.splice(0, done);
}

function respondToRead(state: RaftState, to: NodeId, context: number, index: number): void {
  const { term } = state;
  const readIndex = logIndex(index);
  sendNow(state.outbox, to, { kind: 'readIndexResponse', term, context, readIndex });
}

/**
 * Rejects reads on a role change. A leader rejects all of its pending reads. Reads already
 * forwarded to a leader are rejected only if the term changed.
 */
export function abandonReads(state: RaftState): void {
  const { role, forwarded } = state;
  if (forwarded.term !== state.term) {
    for (const context of forwarded.waiting.keys()) rejectWaiting(state, context);
  }
  rejectReads(state, forwarded.queued);
  forwarded.pending -= forwarded.queued.length;
  forwarded.queued = [];
  if (role.kind !== 'leader') return;
  const { rounds, queued } = role.reads;
  for (const request of [...rounds.flatMap(({ requests }) => requests), ...queued]) {
    if (request.kind === 'remote') rejectRead(state, request.from, request.context);
    else rejectReads(state, [request.token]);
  }
}
