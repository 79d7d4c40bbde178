// Quiescence. The leader of an idle cluster announces a pause in heartbeats, and all nodes suspend
// their timers for its duration. Any activity on a node ends quiescence on that node and prompts
// the leader to respond. So if the leader fails during quiescence, a request waits no longer than
// usual for a new leader.
import type { Input } from './input.ts';
import { sendReads } from './read-index.ts';
import type { Follower, Leader, RaftState } from './state.ts';

/** Runs before each step. Any input other than ticks and heartbeat traffic ends quiescence. */
export function wakeOnInput(state: RaftState, input: Input): void {
  const { role } = state;
  if (input.kind === 'tick' || isHeartbeatTraffic(input)) return;
  if (role.kind === 'leader') wakeLeader(role);
  else if (role.kind === 'follower' && role.quiesceTicks > 0) wakeFollower(state, role, input);
}

const isHeartbeatTraffic = (input: Input): boolean =>
  input.kind === 'message' &&
  (input.message.kind === 'heartbeat' || input.message.kind === 'heartbeatResponse');

/** Ends quiescence on the leader. Followers are notified on the next tick. */
function wakeLeader(leader: Leader): void {
  leader.idleTicks = 0;
  leader.quiesceTicks = Math.min(leader.quiesceTicks, 1);
}

/** Ends quiescence on a follower. The leader then has a full election timeout to respond. */
function wakeFollower(state: RaftState, role: Follower, input: Input): void {
  role.quiesceTicks = 0;
  if (input.kind === 'message' && input.from === role.leader) return;
  // A ReadIndex request, even one without reads, ends quiescence on the leader too.
  if (role.leader !== undefined) sendReads(state, role.leader);
}
