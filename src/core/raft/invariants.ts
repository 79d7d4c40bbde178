// Invariants checked after every step, also in production (docs/design/invariants.md). Costs
// O(peers). A violation is a bug and stops the node, because continuing would be unsafe.
import { assert } from '../../shared/lib/assert.ts';
import type { LogIndex, NodeId, Term } from '../../shared/lib/ids.ts';
import { isStateMissing } from './compaction.ts';
import { configurationOf, type ConfigHistory } from './config-history.ts';
import { countBytes } from './inflight.ts';
import { lastTerm, type RaftLog } from './log.ts';
import { isVoter, otherMembers } from './membership.ts';
import type { Leader, RaftState } from './state.ts';
import type { Configuration } from './types.ts';

/** Values from the previous check. */
export interface PreviousState {
  term: Term;
  votedFor: NodeId | undefined;
  commitIndex: LogIndex;
  /** The configuration history when it was last checked; undefined before the first check. */
  history: ConfigHistory | undefined;
}

export function captureState(state: RaftState): PreviousState {
  const { term, votedFor, commitIndex } = state;
  return { term, votedFor, commitIndex, history: undefined };
}

/** Checks the state for consistency and against `before`, then updates `before`. */
export function checkInvariants(state: RaftState, before: PreviousState): void {
  const { log, role } = state;
  assert(state.term >= before.term, 'the term never decreases');
  assert(state.commitIndex >= before.commitIndex, 'the commit index never decreases');
  const sameTerm = state.term === before.term;
  assert(
    !sameTerm || before.votedFor === undefined || state.votedFor === before.votedFor,
    'one vote per term',
  );
  assert(state.appliedIndex <= state.deliveredIndex, 'applied <= delivered');
  assert(state.deliveredIndex <= state.commitIndex, 'delivered <= committed');
  assert(state.commitIndex <= log.lastIndex, 'committed <= last');
  assert(state.commitIndex >= log.compactedIndex, 'compacted <= committed');
  const delivered = Math.max(state.deliveredIndex, log.compactedIndex);
  assert(log.firstCached <= delivered + 1, 'undelivered entries are cached');
  assert(log.firstCached > log.compactedIndex, 'no compacted entry is cached');
  checkSnapshot(state);
  assert(log.persistedIndex <= log.submittedIndex, 'persisted <= submitted');
  assert(log.submittedIndex <= log.lastIndex, 'submitted <= last');
  assert(lastTerm(log) <= state.term, 'no entry is newer than the current term');
  const { forwarded } = state;
  assert(forwarded.pending >= forwarded.queued.length, 'queued forwarded reads <= pending');
  assert(
    forwarded.waiting.size === 0 || forwarded.term === state.term,
    'no read waits for the leader of an earlier term',
  );
  assert(
    log.cached.length - log.head === log.lastIndex - log.firstCached + 1,
    'the cache must extend to the last index',
  );
  if (role.kind === 'leader') checkLeader(state, role);
  else assert(role.kind !== 'candidate' || state.votedFor === state.id, 'a candidate has voted');
  const previousIndex = state.history.at(-2)?.configuration.index ?? 0;
  assert(previousIndex <= state.commitIndex, 'at most one membership change is uncommitted');
  if (before.history !== state.history) checkMembership(state);
  before.history = state.history;
  before.term = state.term;
  before.votedFor = state.votedFor;
  before.commitIndex = state.commitIndex;
}

/**
 * The applied index is below the compaction point only on a follower that is awaiting or installing
 * a snapshot.
 */
function checkSnapshot(state: RaftState): void {
  const { installing, role, log } = state;
  if (installing !== undefined) {
    assert(installing === log.compactedIndex, 'the log starts at the installing snapshot');
    assert(state.appliedIndex < installing, 'applied < installing snapshot');
  }
  assert(!isStateMissing(state) || role.kind === 'follower', 'only a follower awaits a snapshot');
}

/**
 * Derives the configuration from the log again and compares it. Scans the cache, so it runs only
 * when the configuration may have changed.
 */
function checkMembership(state: RaftState): void {
  const { history, latestConfiguration, log } = state;
  const { membership, configuration } = latestConfiguration;
  const overlap = membership.voters.filter((voter) => membership.learners.includes(voter));
  assert(overlap.length === 0, 'voters and learners are disjoint');
  assert(latestConfiguration === history.at(-1), 'the newest configuration is the one in effect');
  assert(
    history[0].configuration.index <= log.compactedIndex,
    'the first configuration is at the compaction point',
  );
  for (const { configuration: one } of history.slice(1)) {
    assert(
      one.index > log.compactedIndex && one.index <= log.lastIndex,
      'a configuration is in the log',
    );
  }
  if (state.role.kind === 'leader') checkProgress(state, state.role);
  const found = lastConfiguration(log);
  const expected = configuration.index >= log.firstCached ? configuration : undefined;
  assert(found?.index === expected?.index, 'the configuration is the newest of the log');
  assert(
    found === undefined || sameBytes(found.payload, configuration.payload),
    'the configuration matches its log entry',
  );
}

function checkProgress(state: RaftState, { progress }: Leader): void {
  const others = otherMembers(state);
  assert(
    progress.length === others.length && progress.every(({ peer }, at) => peer === others[at]),
    'a leader tracks every peer, in order',
  );
  assert(
    progress.every(({ peer, voter }) => voter === isVoter(state, peer)),
    'the voter flags match the configuration',
  );
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, at) => byte === b[at]);
}

function lastConfiguration(log: RaftLog): Configuration | undefined {
  const entry = log.cached.findLast(
    ({ kind, index }) =>
      index >= log.firstCached && (kind === 'membership' || kind === 'bootstrap'),
  );
  return entry && configurationOf(entry);
}

/**
 * The inflight bytes are recounted only if at most this many messages are in flight. That is
 * enough, because an accounting error does not go away.
 */
const MAX_RECOUNT = 4;

function checkLeader(state: RaftState, leader: Leader): void {
  const { log } = state;
  assert(state.votedFor === state.id, 'a leader voted for itself');
  assert(lastTerm(log) === state.term, 'a leader holds an entry of its own term');
  assert(leader.uncommittedBytes >= 0, 'uncommitted bytes are not negative');
  assert(leader.reads.pending >= leader.reads.queued.length, 'queued reads <= pending reads');
  for (const progress of leader.progress) {
    const { matchIndex, nextIndex, inflight } = progress;
    assert(matchIndex < nextIndex, 'match < next');
    assert(nextIndex <= log.lastIndex + 1, 'next <= last + 1');
    assert(progress.flow.kind === 'snapshot' || nextIndex > log.compactedIndex, 'compacted < next');
    assert(progress.ackedRound <= leader.reads.lastRound, 'acked round <= last round');
    assert((inflight.count === 0) === (inflight.bytes === 0), 'an empty window holds no bytes');
    if (inflight.count <= MAX_RECOUNT) {
      assert(inflight.bytes === countBytes(inflight), 'inflight byte count is consistent');
    }
    assert(inflight.count === 0 || progress.flow.kind === 'replicate', 'no inflight in probe');
    assert(
      progress.fetchTicket === undefined || progress.flow.kind === 'replicate',
      'no fetch in probe',
    );
  }
}
