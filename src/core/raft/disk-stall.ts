// Disk stall detection. A node whose writes have stalled neither leads nor campaigns, because its
// log would fall behind while its heartbeats keep flowing.
import { otherVoters } from './membership.ts';
import { becomeFollower } from './role.ts';
import type { PendingBatch, RaftState } from './state.ts';

/** Runs on every tick in every role. A sole voter is exempt: no other node could take over. */
export function tickDisk(state: RaftState): void {
  state.ticks += 1;
  const { role, outstanding } = state;
  if (role.kind === 'leader') markCommitted(state);
  const [oldest] = outstanding;
  if (!oldest || !isOverdue(state, oldest) || otherVoters(state).length === 0) return;
  // Check every batch, because the oldest may have no entries, and then no peer has a write to
  // compare it with.
  const lagging = (batch: PendingBatch): boolean =>
    isOverdue(state, batch) && lagsQuorum(state, batch);
  if (role.kind === 'leader' && !outstanding.some(lagging)) return;
  state.diskStalled = true;
  if (role.kind !== 'leader') return;
  becomeFollower(state, state.term, undefined, 'disk writes have stalled');
}

function isOverdue({ ticks, config }: RaftState, { startTick }: PendingBatch): boolean {
  return ticks - startTick >= config.diskStallTicks;
}

/**
 * Records when batches commit. A committed batch that is still pending on this node is durable on a
 * quorum of peers.
 */
function markCommitted(state: RaftState): void {
  for (const batch of state.outstanding) {
    if (batch.stableTo > state.commitIndex) return;
    if (batch.hasEntries) batch.committedAtTick ??= state.ticks;
  }
}

/**
 * True if a quorum of peers persisted the batch in a fraction of the time that this node's write
 * has taken. If the peers are equally slow, an election would only add writes and produce no better
 * leader. After a very long stall the leader steps down anyway, so that clients learn there is no
 * quorum.
 */
function lagsQuorum(state: RaftState, { startTick, committedAtTick }: PendingBatch): boolean {
  const ageTicks = state.ticks - startTick;
  if (committedAtTick !== undefined) return ageTicks >= LAG_RATIO * (committedAtTick - startTick);
  return ageTicks >= MAX_STALL_FACTOR * state.config.diskStallTicks;
}

/** Equally fast disks can differ by a factor of two, because a write may queue behind another. */
const LAG_RATIO = 3;
/** The leader steps down after this many disk stall timeouts even if its peers are as slow. */
const MAX_STALL_FACTOR = 8;

/**
 * Resets the age of pending writes after a process pause, during which no completion could be
 * reported. The age is reset only once per write: a hung disk may cause repeated pauses and would
 * otherwise never be detected.
 */
export function resetDiskAges(state: RaftState): void {
  for (const batch of state.outstanding) {
    if (batch.ageReset) continue;
    batch.ageReset = true;
    const byTicks = state.ticks - batch.startTick;
    batch.startTick += byTicks;
    // Shift the commit time too, so that the measured commit latency stays the same.
    if (batch.committedAtTick !== undefined) batch.committedAtTick += byTicks;
  }
}
