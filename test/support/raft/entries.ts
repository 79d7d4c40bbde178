// Log entries and cluster configurations for tests of the Raft core.
import { logIndex, type NodeId, nodeId, term } from '../../../src/shared/lib/ids.ts';
import type {
  CompactionPoint,
  LogEntry,
  Membership,
  TermRun,
} from '../../../src/core/raft/index.ts';

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function entry(index: number, atTerm: number, text = `${index}@${atTerm}`): LogEntry {
  return {
    index: logIndex(index),
    term: term(atTerm),
    kind: 'command',
    payload: encoder.encode(text),
  };
}

export function textOf({ kind, payload }: Pick<LogEntry, 'kind' | 'payload'>): string {
  return kind === 'command' ? decoder.decode(payload) : kind;
}

/** Entries 1, 2, ... with these terms. */
export function entries(...terms: number[]): readonly LogEntry[] {
  return terms.map((one, at) => entry(at + 1, one));
}

export function runsOf(log: readonly LogEntry[]): readonly TermRun[] {
  return log
    .filter((one, at) => one.term !== log[at - 1]?.term)
    .map((one) => ({ firstIndex: one.index, term: one.term }));
}

export function isConfiguration({ kind }: LogEntry): boolean {
  return kind === 'bootstrap' || kind === 'membership';
}

/** Parses `n1 n2` into a list. */
export function nodes(names: string): readonly NodeId[] {
  return names.split(' ').filter(Boolean).map(nodeId);
}

export function members(voters: string, learners = ''): Membership {
  return { voters: nodes(voters), learners: nodes(learners) };
}

/** Encodes a test configuration as voter and learner names. Empty for no cluster. */
export function payloadOf(membership: Membership): Uint8Array {
  if (membership.voters.length + membership.learners.length === 0) return new Uint8Array(0);
  return encoder.encode([membership.voters.join(' '), membership.learners.join(' ')].join('/'));
}

export function membershipOf(payload: Uint8Array): Membership {
  const [voters = '', learners = ''] = decoder.decode(payload).split('/');
  return { voters: nodes(voters).toSorted(), learners: nodes(learners).toSorted() };
}

/**
 * The start of an uncompacted log with an initial configuration, so that tests need no bootstrap
 * entry.
 */
export function logStart(membership: Membership): CompactionPoint {
  const configuration = { index: logIndex(0), payload: payloadOf(membership) };
  return { index: logIndex(0), term: term(0), configuration };
}
