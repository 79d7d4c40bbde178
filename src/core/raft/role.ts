// Role transitions. All go through `enterRole`, which discards the old role's flags and queues.
import { assert } from '../../shared/lib/assert.ts';
import type { NodeId, Term } from '../../shared/lib/ids.ts';
import { abandonReads } from './read-index.ts';
import {
  createFollower,
  failoverTimer,
  randomTimer,
  type ElectionTimer,
  type Follower,
  currentLeader,
  type RaftState,
  type RoleState,
} from './state.ts';

export function enterRole(state: RaftState, role: RoleState, reason: string): void {
  const leaderBefore = currentLeader(state);
  const before = state.role;
  abandonReads(state);
  state.role = role;
  const { term, outbox } = state;
  if (before.kind === 'leader' && before.transfer !== undefined) {
    outbox.events.push({ kind: 'transferEnded', reason: 'this node is no longer the leader' });
  }
  if (role.kind !== before.kind) {
    if (before.kind === 'leader') outbox.events.push({ kind: 'steppedDown', term, reason });
    outbox.events.push({ kind: 'roleChanged', role: role.kind, term, reason });
  }
  announceLeader(state, leaderBefore);
}

function announceLeader(state: RaftState, before: NodeId | undefined): void {
  const leader = currentLeader(state);
  if (leader === before) return;
  state.outbox.events.push({ kind: 'leaderChanged', leader, term: state.term });
}

/** Becomes a follower in `term`, the current or a later one. A later term clears the vote. */
export function becomeFollower(
  state: RaftState,
  term: Term,
  leader: NodeId | undefined,
  reason: string,
): Follower {
  assert(term >= state.term, 'the term never decreases');
  if (leader !== undefined) state.elections = 0;
  else if (term > state.term) state.elections += 1;
  // A candidate for the next term ends fast failover, because it needs time to persist its vote.
  const isRetry = leader === undefined && term !== state.term + 1;
  const timer = isRetry ? retryTimer(state) : randomTimer(state);
  if (term > state.term) {
    state.term = term;
    state.votedFor = undefined;
  }
  const follower = createFollower(leader, timer);
  enterRole(state, follower, reason);
  return follower;
}

/** Records contact with the leader of the current term, on any message that only leaders send. */
export function followLeader(state: RaftState, leader: NodeId): Follower {
  const role = state.role;
  assert(role.kind !== 'leader', 'a term has at most one leader');
  if (role.kind !== 'follower') {
    return becomeFollower(
      state,
      state.term,
      leader,
      `heard from ${leader}, the leader of this term`,
    );
  }
  assert(role.leader === undefined || role.leader === leader, 'a term has at most one leader');
  role.noContactTicks = 0;
  role.quiesceTicks = 0;
  role.timer.elapsedTicks = 0;
  role.timer.pauseReset = false;
  if (role.timer.failoverTicks > 0 || state.elections > 0) {
    state.elections = 0;
    role.timer = randomTimer(state);
  }
  if (role.leader !== undefined) return role;
  role.leader = leader;
  announceLeader(state, undefined);
  return role;
}

/** Becomes a follower without a leader, which ends leader stickiness. */
export function forgetLeader(state: RaftState, timer: ElectionTimer, reason: string): void {
  enterRole(state, createFollower(undefined, timer), reason);
}

/** Returns the timer after a failed election: short during fast failover, otherwise full length. */
export function retryTimer(state: RaftState): ElectionTimer {
  const failoverTicks = state.role.kind === 'leader' ? 0 : state.role.timer.failoverTicks;
  if (failoverTicks > 0) return failoverTimer(state, failoverTicks);
  return randomTimer(state);
}
