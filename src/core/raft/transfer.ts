// Leadership transfer (dissertation 3.10). The transfer's state lives in the leader's role object
// so that it cannot outlive the term; a stale flag would reject all writes in a later term.
import type { NodeId } from '../../shared/lib/ids.ts';
import { isVoter } from './membership.ts';
import { sendNow } from './outbox.ts';
import { type Progress, isRecentlyActive } from './progress.ts';
import { becomeFollower } from './role.ts';
import type { Leader, RaftState } from './state.ts';

/** Does nothing if no voter can take over or a transfer is already in progress. */
export function startTransfer(state: RaftState, leader: Leader, target: NodeId | undefined): void {
  if (leader.transfer !== undefined) return;
  const successor = leader.progress
    .filter((progress) => target === undefined || progress.peer === target)
    .filter((progress) => progress.voter && isRecentlyActive(progress))
    .reduce(mostUpToDate, undefined);
  if (successor) beginTransfer(state, leader, successor, false);
}

/**
 * Steps down once a configuration without this node as a voter is committed. Transfers leadership
 * first if that is possible in time.
 */
export function stepDownIfRemoved(state: RaftState, leader: Leader): void {
  if (isVoter(state, state.id) || state.latestConfiguration.configuration.index > state.commitIndex)
    return;
  if (leader.transfer !== undefined) {
    leader.transfer.stepsDown = true;
    if (leader.transfer.sent) stepDown(state);
    return;
  }
  const voters = leader.progress.filter(({ voter }) => voter);
  const successor =
    voters.filter(isRecentlyActive).reduce(mostUpToDate, undefined) ??
    voters.reduce(mostUpToDate, undefined);
  if (successor) beginTransfer(state, leader, successor, true);
}

function mostUpToDate(best: Progress | undefined, one: Progress): Progress {
  return best && best.matchIndex >= one.matchIndex ? best : one;
}

function beginTransfer(
  state: RaftState,
  leader: Leader,
  { peer, roundTripTicks }: Progress,
  stepsDown: boolean,
): void {
  // One round trip for the entries in flight, and one from TimeoutNow to the vote request. A longer
  // round trip than the election timeout is a stall, and says nothing about the distance.
  const { electionTicks } = state.config;
  const ticksLeft = electionTicks + 2 * Math.min(roundTripTicks, electionTicks);
  leader.transfer = { target: peer, stepsDown, sent: false, ticksLeft };
  state.outbox.events.push({ kind: 'transferStarted', target: peer });
  advanceTransfer(state, leader);
}

/** Sends TimeoutNow once the target has the whole log, so that no other log is more up to date. */
export function advanceTransfer(state: RaftState, leader: Leader): void {
  const { transfer } = leader;
  if (!transfer || transfer.sent) return;
  const progress = leader.progress.find(({ peer }) => peer === transfer.target);
  if (progress?.matchIndex !== state.log.lastIndex) return;
  transfer.sent = true;
  sendNow(state.outbox, transfer.target, { kind: 'timeoutNow', term: state.term });
  if (transfer.stepsDown) stepDown(state);
}

export function tickTransfer(state: RaftState, leader: Leader): void {
  const { transfer } = leader;
  if (!transfer) return;
  transfer.ticksLeft -= 1;
  if (transfer.ticksLeft > 0) return;
  if (transfer.stepsDown) {
    stepDown(state);
    return;
  }
  leader.transfer = undefined;
  const reason = `${transfer.target} did not take over in time`;
  state.outbox.events.push({ kind: 'transferEnded', reason });
}

function stepDown(state: RaftState): void {
  becomeFollower(state, state.term, undefined, 'no longer a voter');
}
