// Tests the checker that compares a node's messages with its disk.
import { describe, expect, test } from 'vitest';
import type { Violation } from '../../support/checkers/history.ts';
import { logIndex, term as toTerm } from '../../../src/shared/lib/ids.ts';
import { type KnownDisk, MessageLedger } from './message-ledger.ts';

/** A disk with entries of term 5 and the given current term. */
function diskWith(entries: number, term: number, more: Partial<KnownDisk> = {}): KnownDisk {
  const durable = Array.from({ length: entries }, () => 5);
  const rest = { unrecorded: () => false, voteIn: () => 'n1', ...more };
  return { voteless: false, durable, reached: () => entries, term, ...rest };
}

/**
 * n1 requests a vote in term 6 from n3, whose log ends at `lastIndex` in term 5. n3 grants it while
 * its disk is at `diskTerm`.
 */
function voted(lastIndex: number, diskTerm: number): readonly Violation[] {
  const violations: Violation[] = [];
  const disk = diskWith(lastIndex, diskTerm, {
    voteIn: (term) => (term === 6 ? 'n1' : undefined),
  });
  const ledger = new MessageLedger(
    (node) => (node === 'n3' ? disk : { ...disk, voteIn: () => node }),
    (violation) => violations.push(violation),
  );
  const term = toTerm(6);
  const lastLog = { lastLogIndex: logIndex(30), lastLogTerm: toTerm(5) };
  ledger.onSend('n1', 'n3', { kind: 'requestVote', term, transfer: false, ...lastLog });
  ledger.onSend('n3', 'n1', { kind: 'requestVoteResponse', term, voteGranted: true });
  return violations;
}

describe('a vote (5.4.1)', () => {
  test('for a candidate with an equally long log is valid', () => {
    expect(voted(30, 6)).toEqual([]);
  });

  test('for a candidate with a shorter log is a violation', () => {
    expect(voted(31, 6)).toMatchObject([{ guarantee: 'raft' }]);
  });

  test('delayed by the disk is not checked against entries from later leaders', () => {
    expect(voted(31, 8)).toEqual([]);
  });
});

/** n3 acknowledges 15 entries to the leader of term 5. */
function acknowledged(disk: KnownDisk): readonly Violation[] {
  const violations: Violation[] = [];
  const ledger = new MessageLedger(
    () => disk,
    (violation) => violations.push(violation),
  );
  ledger.onSend('n3', 'n1', {
    kind: 'appendEntriesResponse',
    term: toTerm(5),
    session: 1,
    success: true,
    matchIndex: logIndex(15),
    conflictTerm: toTerm(0),
    conflictIndex: logIndex(0),
  });
  return violations;
}

describe('an acknowledgement (figure 2)', () => {
  test('of entries that are not durable is a violation', () => {
    expect(acknowledged(diskWith(15, 5))).toEqual([]);
    expect(acknowledged(diskWith(14, 5))).toMatchObject([{ guarantee: 'raft' }]);
  });

  test('of the entry that adds a node must wait until its data directory records that (G14)', () => {
    expect(acknowledged(diskWith(15, 5, { unrecorded: (index) => index >= 15 }))).toMatchObject([
      { guarantee: 'G14' },
    ]);
    expect(acknowledged(diskWith(15, 5, { unrecorded: (index) => index > 15 }))).toEqual([]);
  });

  test('is checked against what was durable in its term, despite a later truncation in the same write', () => {
    const cut = diskWith(14, 6, { reached: (term) => (term === 5 ? 15 : 14) });
    expect(acknowledged(cut)).toEqual([]);
    expect(acknowledged(diskWith(14, 6))).toMatchObject([{ guarantee: 'raft' }]);
  });
});
