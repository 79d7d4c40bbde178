// Each production assertion fires: the test corrupts the state, and the next check must detect it.
import { describe, expect, test } from 'vitest';
import { logIndex, term } from '../../../../src/shared/lib/ids.ts';
import { raftDefaults } from '../../../../src/core/raft/index.ts';
import type { DecodedConfig } from '../../../../src/core/raft/config-history.ts';
import { checkInvariants, captureState } from '../../../../src/core/raft/invariants.ts';
import { advanceCompactionPoint } from '../../../../src/core/raft/log.ts';
import { becomeLeader } from '../../../../src/core/raft/leadership.ts';
import { enterRole } from '../../../../src/core/raft/role.ts';
import {
  createState,
  randomTimer,
  type Leader,
  type RaftState,
} from '../../../../src/core/raft/state.ts';
import { entries, logStart, membershipOf, n1, n2, n3, runsOf } from './single-node.ts';

function state(): RaftState {
  const log = entries(1, 1, 2);
  return createState({
    config: { ...raftDefaults, id: n1, decodeMembership: membershipOf, seed: 1 },
    hardState: { term: term(2), votedFor: n1, commitIndex: logIndex(2) },
    compacted: logStart({ voters: [n1, n2, n3], learners: [] }),
    configurations: [],
    runs: runsOf(log),
    lastIndex: logIndex(3),
    tail: log,
    appliedIndex: logIndex(0),
  });
}

function leader(): { state: RaftState; role: Leader } {
  const one = state();
  one.term = term(3);
  const timer = randomTimer(one);
  enterRole(
    one,
    { kind: 'candidate', ballot: new Map(), preVotes: new Map(), timer, retries: 0 },
    'test',
  );
  becomeLeader(one);
  if (one.role.kind !== 'leader') throw new Error('not a leader');
  return { state: one, role: one.role };
}

const breaks: Record<string, { readonly message: RegExp; apply(broken: RaftState): void }> = {
  'a decreasing term': { message: /term never decreases/, apply: (one) => (one.term = term(1)) },
  'a decreasing commit index': {
    message: /commit index never decreases/,
    apply: (one) => (one.commitIndex = logIndex(1)),
  },
  'a second vote in the term': { message: /one vote/, apply: (one) => (one.votedFor = n2) },
  'a revoked vote': { message: /one vote/, apply: (one) => (one.votedFor = undefined) },
  'a commit index beyond the log': {
    message: /committed <= last/,
    apply: (one) => (one.commitIndex = logIndex(4)),
  },
  'entries handed out and not committed': {
    message: /delivered <= committed/,
    apply: (one) => (one.deliveredIndex = logIndex(3)),
  },
  'entries applied and not handed out': {
    message: /applied <= delivered/,
    apply: (one) => (one.appliedIndex = logIndex(1)),
  },
  'more durable than written': {
    message: /persisted <= submitted/,
    apply: (one) => (one.log.submittedIndex = logIndex(2)),
  },
  'more written than there is': {
    message: /submitted <= last/,
    apply: (one) => {
      one.log.submittedIndex = logIndex(9);
    },
  },
  'an entry lost from the cache': {
    message: /cache must extend/,
    apply: (one) => {
      one.log.cached.pop();
    },
  },
  'an entry evicted that was not handed out': {
    message: /undelivered entries are cached/,
    apply: (one) => {
      one.log.firstCached = logIndex(2);
      one.log.head = 1;
    },
  },
  'an entry from the future': {
    message: /newer than the current term/,
    apply: (one) => one.log.runs.push({ firstIndex: logIndex(3), term: term(9) }),
  },
  'an uncommitted compaction point': {
    message: /compacted <= committed/,
    apply: (one) => (one.log.compactedIndex = logIndex(3)),
  },
  'a compacted entry in the cache': {
    message: /no compacted entry is cached/,
    apply: (one) => (one.log.compactedIndex = logIndex(1)),
  },
  'a snapshot install away from the log start': {
    message: /log starts at the installing snapshot/,
    apply: (one) => (one.installing = logIndex(2)),
  },
  'a campaign while awaiting a snapshot': {
    message: /only a follower awaits/,
    apply: (one) => {
      beginAfter(one, 1);
      const timer = randomTimer(one);
      one.role = { kind: 'preCandidate', ballot: new Map(), timer };
    },
  },
  'two uncommitted membership changes': {
    message: /at most one membership change/,
    apply: (one) => {
      const [first] = one.history;
      const later = (index: number): DecodedConfig => ({
        ...first,
        configuration: { ...first.configuration, index: logIndex(index) },
      });
      one.history = [first, later(3), later(4)];
    },
  },
  'a configuration without a log entry': {
    message: /newest of the log/,
    apply: (one) => {
      const [first] = one.history;
      one.latestConfiguration = {
        ...first,
        configuration: { ...first.configuration, index: logIndex(3) },
      };
      one.history = [first, one.latestConfiguration];
    },
  },
  'a configuration that is not the newest': {
    message: /one in effect/,
    apply: (one) => {
      const [first] = one.history;
      one.history = [first];
      one.latestConfiguration = { ...first };
    },
  },
  'a node that is both voter and learner': {
    message: /disjoint/,
    apply: (one) => {
      const [first] = one.history;
      one.latestConfiguration = { ...first, membership: { voters: [n1, n2], learners: [n2] } };
      one.history = [one.latestConfiguration];
    },
  },
};

/** Moves the compaction point without updating any other state. */
function beginAfter(one: RaftState, index: number): void {
  advanceCompactionPoint(one.log, logIndex(index));
}

describe('invariants', () => {
  test('a healthy follower and a healthy leader pass', () => {
    const follower = state();
    checkInvariants(follower, captureState(follower));
    const { state: one } = leader();
    checkInvariants(one, captureState(one));
  });

  test.for(Object.keys(breaks))('%s is detected', (name) => {
    const one = state();
    const before = captureState(one);
    breaks[name]?.apply(one);
    expect(() => checkInvariants(one, before)).toThrow(breaks[name]?.message);
  });

  const leaderBreaks: Record<string, { readonly message: RegExp; apply(role: Leader): void }> = {
    'matchIndex at nextIndex': {
      message: /match < next/,
      apply: ({ progress: [first] }) => {
        if (first) first.matchIndex = first.nextIndex;
      },
    },
    'nextIndex beyond the log': {
      message: /next <= last/,
      apply: ({ progress: [first] }) => {
        if (first) first.nextIndex = logIndex(9);
      },
    },
    'inflight bytes in an empty window': {
      message: /empty window/,
      apply: ({ progress: [first] }) => {
        if (first) first.inflight.bytes = 10;
      },
    },
    'an ack of a round that never started': {
      message: /acked round <= last round/,
      apply: ({ progress: [first] }) => {
        if (first) first.ackedRound = 4;
      },
    },
    'nextIndex in the compacted range': {
      message: /compacted < next/,
      apply: ({ progress: [first] }) => {
        if (first) Object.assign(first, { matchIndex: -1, nextIndex: 0 });
      },
    },
    'uncommitted bytes counted twice': {
      message: /not negative/,
      apply: (role) => {
        role.uncommittedBytes = -1;
      },
    },
  };

  test.for(Object.keys(leaderBreaks))('on a leader, %s is detected', (name) => {
    const { state: one, role } = leader();
    const before = captureState(one);
    leaderBreaks[name]?.apply(role);
    expect(() => checkInvariants(one, before)).toThrow(leaderBreaks[name]?.message);
  });

  test('on a leader, a missing Progress and a wrong voter flag are detected', () => {
    for (const [message, change] of [
      [/tracks every peer/, (role: Leader) => (role.progress = role.progress.slice(1))],
      [/voter flags/, (role: Leader) => role.progress.map((one) => (one.voter = false))],
    ] as const) {
      const { state: one, role } = leader();
      change(role);
      expect(() => checkInvariants(one, captureState(one))).toThrow(message);
    }
  });
});
