// Idle sleep: computes how long the caller of the Raft core can defer ticks while there is no other
// input.
import { isStateMissing } from './compaction.ts';
import { hasQuorum, quiescenceTicksLeft, ticksToHeartbeat, ticksToLateAck } from './leadership.ts';
import type { Follower, RaftState } from './state.ts';

/** Ticks until the core next has work to do, absent other input. Returns 1 when in doubt. */
export function sleepTicks(state: RaftState): number {
  const { outstanding, diskStalled, config, ticks } = state;
  const [oldest] = outstanding;
  if (diskStalled || outstanding.length > 1) return 1;
  if (oldest === undefined) return roleTicks(state);
  // A process pause during a longer sleep would go unnoticed, and count against the disk.
  const toStall = Math.min(config.heartbeatTicks, config.diskStallTicks) + oldest.startTick - ticks;
  return Math.max(1, Math.min(toStall, roleTicks(state)));
}

function roleTicks(state: RaftState): number {
  const { role, config } = state;
  if (role.kind === 'leader') {
    const toLateAck = ticksToLateAck(role);
    if (role.transfer !== undefined || toLateAck <= 1) return 1;
    if (role.quiesceTicks > 0) return Math.max(1, quiescenceTicksLeft(state, role));
    const toHeartbeat = ticksToHeartbeat(state, role);
    // No wakeup is needed to end a CheckQuorum window in which a quorum has already responded.
    const toWindow = hasQuorum(state, role) ? toHeartbeat : config.electionTicks - role.windowTicks;
    return Math.max(1, Math.min(toHeartbeat, toWindow, toLateAck));
  }
  if (role.kind !== 'follower' || !isFollowerIdle(state, role)) return 1;
  return Math.max(1, role.quiesceTicks + role.timer.timeoutTicks - role.timer.elapsedTicks);
}

function isFollowerIdle(state: RaftState, { leader }: Follower): boolean {
  const isWaiting = state.forwarded.waiting.size > 0 || state.installing !== undefined;
  return leader !== undefined && !isWaiting && !isStateMissing(state);
}
