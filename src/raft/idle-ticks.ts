// Idle sleep: computes how long the caller of the Raft core can defer ticks while there is no other
// input.
import { isStateMissing } from './compaction.ts';
import { hasQuorum, isReplicating, quiescenceTicksLeft, ticksToHeartbeat } from './leadership.ts';
import type { Follower, RaftState } from './state.ts';

/** Ticks until the core next has work to do, absent other input. Returns 1 when in doubt. */
export function sleepTicks(state: RaftState): number {
  const { role, outstanding, diskStalled, config } = state;
  if (outstanding.length > 0 || diskStalled) return 1;
  if (role.kind === 'leader') {
    if (role.transfer !== undefined || isReplicating(role)) return 1;
    if (role.quiesceTicks > 0) return Math.max(1, quiescenceTicksLeft(state, role));
    const toHeartbeat = ticksToHeartbeat(state, role);
    // No wakeup is needed to end a CheckQuorum window in which a quorum has already responded.
    const toWindow = hasQuorum(state, role) ? toHeartbeat : config.electionTicks - role.windowTicks;
    return Math.max(1, Math.min(toHeartbeat, toWindow));
  }
  if (role.kind !== 'follower' || !isFollowerIdle(state, role)) return 1;
  return Math.max(1, role.quiesceTicks + role.timer.timeoutTicks - role.timer.elapsedTicks);
}

function isFollowerIdle(state: RaftState, { leader }: Follower): boolean {
  const isWaiting = state.forwarded.waiting.size > 0 || state.installing !== undefined;
  return leader !== undefined && !isWaiting && !isStateMissing(state);
}
