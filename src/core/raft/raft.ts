// The Raft core: consumes inputs and produces a Ready. Invariants are checked after every step.
import { assert } from '../../shared/lib/assert.ts';
import { logIndex, type NodeId, type Term } from '../../shared/lib/ids.ts';
import { proposeMembership } from './conf-change.ts';
import { hasCommitted, recordApplied, takeCommitted } from './commit.ts';
import { resetDiskAges, tickDisk } from './disk-stall.ts';
import { countOwnVote, handlePeerExit, tickElection } from './election.ts';
import { compact, isStateMissing } from './compaction.ts';
import type { Input, Proposal, Token } from './input.ts';
import { checkInvariants, captureState } from './invariants.ts';
import { broadcastHeartbeat, handleLeaderPause, restartSession, tickLeader } from './leadership.ts';
import { lastTerm } from './log.ts';
import { wakeOnInput } from './quiescence.ts';
import { createOutbox, isEmpty } from './outbox.ts';
import { completePersist, needsPersist, takePersist } from './persistence.ts';
import { isRecentlyActive } from './progress.ts';
import {
  confirmRounds,
  hasReadsToStart,
  onResponsesLost,
  startReadRound,
  requestRead,
  sendReads,
  tickReads,
} from './read-index.ts';
import type { PeerView, RaftView, Ready } from './ready.ts';
import { receive } from './receive.ts';
import {
  advanceCommit,
  hasEntriesToSend,
  propose,
  sendEntries,
  sendFetched,
} from './replication.ts';
import { sleepTicks } from './idle-ticks.ts';
import { acceptSnapshot, tickSnapshot } from './snapshot.ts';
import { createState, currentLeader, type RaftStart, type RaftState } from './state.ts';
import { startTransfer } from './transfer.ts';

/**
 * `step` changes the state, and `takeReady` returns the work accumulated since its last call.
 * Running several steps before one `takeReady` gives group commit. Throws InvariantError if an
 * invariant is violated, after which the caller must stop.
 */
export interface Raft {
  step(input: Input): void;
  /** True if `takeReady` would return any work. */
  hasReady(): boolean;
  takeReady(): Ready;
  /** Ticks until the core has work, absent other input. The caller may sleep that long. */
  sleepTicks(): number;
  /** True on a follower whose leader has announced quiescence. `unquiesce` ends it. */
  readonly quiescent: boolean;
  view(): RaftView;
  /** One view per peer, ascending by id; empty unless this node is the leader. */
  peers(): readonly PeerView[];
}

/**
 * Starts or restarts a node as a follower from its persisted state. Throws InvariantError if
 * `start` is inconsistent.
 */
export function createRaft(start: RaftStart): Raft {
  const state = createState(start);
  const before = captureState(state);
  checkInvariants(state, before);
  return {
    step: (input) => {
      step(state, input);
      checkInvariants(state, before);
    },
    hasReady: () => hasReady(state),
    takeReady: () => {
      const ready = takeReady(state);
      checkInvariants(state, before);
      return ready;
    },
    sleepTicks: () => sleepTicks(state),
    get quiescent() {
      return state.role.kind === 'follower' && state.role.quiesceTicks > 0;
    },
    view: () => view(state),
    peers: () => peers(state),
  };
}

function step(state: RaftState, input: Input): void {
  wakeOnInput(state, input);
  switch (input.kind) {
    case 'tick':
      return tick(state, input.isOverloaded ?? false);
    case 'message':
      return receive(state, input.from, input.message);
    case 'propose':
      return proposeOrReject(state, input.proposals);
    case 'proposeMembership':
      return changeOrReject(state, input.token, input.payload);
    case 'transferLeadership':
      if (state.role.kind === 'leader') startTransfer(state, state.role, input.target);
      return undefined;
    case 'snapshotReceived':
      return acceptSnapshot(state, input);
    case 'compact':
      return compact(state, input.index);
    case 'readIndex':
      return requestRead(state, input.token);
    case 'persisted':
      return handlePersisted(state, input.sequence, input.term);
    case 'applied':
      return recordApplied(state, input.index);
    case 'fetched':
      if (state.role.kind === 'leader') {
        sendFetched(state, state.role, input.ticket, input.entries);
      }
      return undefined;
    case 'responsesLost':
      return onResponsesLost(state, input.peer);
    case 'peerUnreachable':
      return handleStreamLoss(state, input.peer);
    case 'peerDisconnected':
      handleStreamLoss(state, input.peer);
      return handlePeerExit(state, input.peer);
    case 'unquiesce':
      return undefined;
    case 'clockGap':
      return handleClockGap(state, input.ticks);
  }
}

/**
 * An overloaded node waits this many times as long for a silent leader or quorum. Its peers are
 * probably overloaded too, and an election would only add work (docs/design/overload.md).
 */
const OVERLOAD_TIMEOUT_FACTOR = 4;

function tick(state: RaftState, isOverloaded: boolean): void {
  const role = state.role;
  const countsSilence = !isOverloaded || state.ticks % OVERLOAD_TIMEOUT_FACTOR === 0;
  if (role.kind === 'leader') {
    tickLeader(state, role, countsSilence);
  } else {
    tickReads(state);
    if (role.kind === 'follower') tickSnapshot(state, role);
    tickElection(state, countsSilence);
  }
  // Runs last, so that a leader that steps down for a disk stall does not count this tick towards
  // its election timeout.
  tickDisk(state);
}

function proposeOrReject(state: RaftState, proposals: readonly Proposal[]): void {
  if (state.role.kind === 'leader') {
    propose(state, state.role, proposals);
    return;
  }
  for (const { token } of proposals) rejectNotLeader(state, token);
}

function changeOrReject(state: RaftState, token: Token, payload: Uint8Array): void {
  if (state.role.kind === 'leader') proposeMembership(state, state.role, token, payload);
  else rejectNotLeader(state, token);
}

function rejectNotLeader(state: RaftState, token: Token): void {
  const reason = currentLeader(state) === undefined ? 'noLeader' : 'notLeader';
  state.outbox.rejected.push({ token, reason });
}

function handlePersisted(state: RaftState, sequence: number, term: Term): void {
  const batch = completePersist(state, sequence, term);
  if (!batch) return;
  if (batch.votedFor === state.id) countOwnVote(state);
  if (state.role.kind === 'leader') advanceCommit(state, state.role);
}

function handleStreamLoss(state: RaftState, peer: NodeId): void {
  onResponsesLost(state, peer);
  if (state.role.kind !== 'leader') return;
  const progress = state.role.progress.find((one) => one.peer === peer);
  if (progress) restartSession(state, progress);
}

/**
 * Handles a process pause. A follower does not count the pause towards its election timeout, and no
 * node, including the leader, treats contact from before it as recent.
 */
function handleClockGap(state: RaftState, ticks: number): void {
  assert(Number.isSafeInteger(ticks) && ticks > 0, 'a clock gap is a positive integer');
  resetDiskAges(state);
  const role = state.role;
  if (role.kind === 'leader') {
    handleLeaderPause(state, role, ticks);
    return;
  }
  // A long pause restarts the election timer. A short pause leaves it unchanged.
  if (ticks >= state.config.electionTicks && !role.timer.pauseReset) {
    role.timer.elapsedTicks = 0;
    role.timer.pauseReset = true;
  }
  if (role.kind === 'follower') role.noContactTicks += ticks;
}

function hasReady(state: RaftState): boolean {
  const role = state.role;
  return (
    !isEmpty(state.outbox) ||
    state.reportedConfig !== state.latestConfiguration.configuration ||
    hasCommitted(state) ||
    needsPersist(state) ||
    hasReadsToStart(state) ||
    (role.kind === 'leader' && hasEntriesToSend(state, role))
  );
}

function takeReady(state: RaftState): Ready {
  const role = state.role;
  if (hasReadsToStart(state)) startReads(state);
  if (role.kind === 'leader') sendEntries(state, role);
  const persist = takePersist(state);
  const committed = takeCommitted(state);
  const { outbox, reportedConfig } = state;
  const { configuration } = state.latestConfiguration;
  state.outbox = createOutbox();
  state.reportedConfig = configuration;
  // Fields are listed explicitly: this runs for every batch, and spread with overrides is slow.
  return {
    persist,
    sendNow: outbox.sendNow,
    sendAfterPersist: outbox.sendAfterPersist,
    install: outbox.install,
    pullSnapshotFrom: outbox.pullSnapshotFrom,
    configuration: configuration === reportedConfig ? undefined : configuration,
    appended: outbox.appended,
    committed,
    reads: outbox.reads,
    rejected: outbox.rejected,
    fetch: outbox.fetch,
    events: outbox.events,
  };
}

function startReads(state: RaftState): void {
  const role = state.role;
  if (role.kind === 'leader') {
    startReadRound(state, role);
    broadcastHeartbeat(state, role);
    // A sole voter is its own quorum.
    confirmRounds(state, role);
  } else if (role.kind === 'follower' && role.leader !== undefined) {
    sendReads(state, role.leader);
  }
}

function view(state: RaftState): RaftView {
  const { role, log } = state;
  return {
    role: role.kind,
    term: state.term,
    leader: currentLeader(state),
    lastIndex: log.lastIndex,
    lastTerm: lastTerm(log),
    commitIndex: state.commitIndex,
    appliedIndex: state.appliedIndex,
    persistedIndex: log.persistedIndex,
    firstIndex: logIndex(log.compactedIndex + 1),
    membership: state.latestConfiguration.membership,
    configurationIndex: state.latestConfiguration.configuration.index,
    awaitsSnapshot: isStateMissing(state),
    transferTarget: role.kind === 'leader' ? role.transfer?.target : undefined,
    committedInTerm: role.kind === 'leader' && role.committedInTerm,
  };
}

function peers(state: RaftState): readonly PeerView[] {
  const { role } = state;
  if (role.kind !== 'leader') return [];
  return role.progress.map((progress) => ({
    peer: progress.peer,
    learner: !progress.voter,
    flow: progress.flow.kind,
    matchIndex: progress.matchIndex,
    active: isRecentlyActive(progress),
  }));
}
