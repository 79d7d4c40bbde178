// The current configuration (dissertation 4.1). On every node it takes effect when its entry is
// appended and is rolled back if that entry is truncated. A leader keeps one Progress per peer.
import { assert } from '../../shared/lib/assert.ts';
import { type LogIndex, type NodeId, nextIndex } from '../../shared/lib/ids.ts';
import {
  configurationOf,
  type ConfigHistory,
  latestConfig,
  createHistory,
  compactHistory,
  truncateHistory,
  appendHistory,
} from './config-history.ts';
import { appendEntry } from './log.ts';
import { createProgress, type Progress } from './progress.ts';
import type { Leader, RaftState } from './state.ts';
import type { Configuration, LogEntry } from './types.ts';

export function isVoter(state: RaftState, id: NodeId): boolean {
  return state.latestConfiguration.membership.voters.includes(id);
}

/** All voters except this node, ascending. */
export function otherVoters(state: RaftState): readonly NodeId[] {
  return state.latestConfiguration.membership.voters.filter((voter) => voter !== state.id);
}

/** All members except this node, ascending. */
export function otherMembers(state: RaftState): readonly NodeId[] {
  const { voters, learners } = state.latestConfiguration.membership;
  return [...voters, ...learners].filter((member) => member !== state.id).toSorted();
}

/**
 * Collects one value per voter, ignoring learners. `own` is this node's value and is included only
 * if it is a voter.
 */
export function voterValues(
  state: RaftState,
  leader: Leader,
  valueOf: (progress: Progress) => number,
  own: number,
): Float64Array {
  const { voters } = state.latestConfiguration.membership;
  const values = new Float64Array(voters.length);
  let filled = 0;
  for (const progress of leader.progress) if (progress.voter) values[filled++] = valueOf(progress);
  if (isVoter(state, state.id)) values[filled++] = own;
  assert(filled === voters.length, 'there is one value for each voter');
  return values;
}

/** Appends an entry and applies any configuration in it. All appends go through this function. */
export function appendToLog(state: RaftState, entry: LogEntry): void {
  appendEntry(state.log, entry);
  const configuration = configurationOf(entry);
  if (configuration === undefined) return;
  setHistory(state, appendHistory(state.config.decodeMembership, state.history, configuration));
}

/** Rolls back the configurations of entries truncated after `after`. */
export function rollBackMembership(state: RaftState, after: LogIndex): void {
  if (state.latestConfiguration.configuration.index > after)
    setHistory(state, truncateHistory(state.history, after));
}

/** Trims the configuration history after compaction. The current configuration does not change. */
export function compactMembership(state: RaftState, compactedIndex: LogIndex): void {
  setHistory(state, compactHistory(state.history, compactedIndex));
}

/**
 * Rebuilds the configuration history from a snapshot's configuration. Later configurations are kept
 * only if their entries are still in the log, so that an uncommitted configuration does not outlive
 * its entry. `logKeptAfter` is undefined if the whole log was discarded.
 */
export function replaceMembership(
  state: RaftState,
  configuration: Configuration,
  logKeptAfter: LogIndex | undefined,
): void {
  const later: Configuration[] = [];
  for (const one of state.history) {
    const { index } = one.configuration;
    if (logKeptAfter !== undefined && index > logKeptAfter) later.push(one.configuration);
  }
  setHistory(state, createHistory(state.config.decodeMembership, configuration, later));
}

function setHistory(state: RaftState, history: ConfigHistory): void {
  state.history = history;
  state.latestConfiguration = latestConfig(history);
  const others = otherMembers(state);
  for (const peer of state.deadPeers) if (!others.includes(peer)) state.deadPeers.delete(peer);
  const { role } = state;
  if (role.kind === 'leader') role.progress = syncProgress(state, role.progress, others);
}

/**
 * Keeps the Progress of remaining peers. An added peer gets a new replication session, even if it
 * was a member before, so that responses from its earlier membership are ignored.
 */
export function syncProgress(
  state: RaftState,
  known: readonly Progress[],
  peers: readonly NodeId[],
): readonly Progress[] {
  const next = nextIndex(state.log.lastIndex);
  return peers.map((peer) => {
    let progress = known.find((one) => one.peer === peer);
    if (!progress) {
      state.lastSession += 1;
      progress = createProgress(state.config, peer, state.lastSession, next);
    }
    progress.voter = isVoter(state, peer);
    return progress;
  });
}
