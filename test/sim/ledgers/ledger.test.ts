// Tests which truncations the checker of Raft's invariants reports.
import { describe, expect, test } from 'vitest';
import { bootstrapRecord, encodeClusterRecord } from '../../../src/core/ports/cluster-record.ts';
import type { LogEntry } from '../../../src/core/raft/index.ts';
import { logIndex, nodeId, term } from '../../../src/shared/lib/ids.ts';
import { MemoryLogStore } from '../../support/memory-log-store.ts';
import { RaftLedger } from './ledger.ts';

const NODES = ['n1', 'n2', 'n3', 'n4', 'n5'];
const members = NODES.map((name) => ({
  nodeId: nodeId(name),
  incarnation: name,
  peerAddress: `${name}:7401`,
  clientAddress: `${name}:7400`,
}));
const bootstrap = encodeClusterRecord(bootstrapRecord('rollcall', members));
const observer = { read: () => undefined, compacted: () => undefined, starved: () => undefined };

const entry = (index: number, ofTerm: number): LogEntry => ({
  index: logIndex(index),
  term: term(ofTerm),
  kind: index === 1 ? 'bootstrap' : 'noop',
  payload: index === 1 ? bootstrap : new Uint8Array(),
});

/**
 * n1 to n4 have entry 2 of term 2, and n1 to n3 commit it in term 4. Returns the violations after a
 * node has replaced it with `entries`.
 */
async function replace(node: string, entries: readonly LogEntry[]): Promise<readonly string[]> {
  const violations: string[] = [];
  const ledger = new RaftLedger(({ evidence }) => violations.push(evidence), 0);
  const stores = new Map(
    NODES.map((id) => [id, ledger.observe(id, new MemoryLogStore(), observer)]),
  );
  let sequence = 0;
  const write = (id: string, inTerm: number, written: readonly LogEntry[], after?: number) =>
    stores.get(id)?.append({
      sequence: ++sequence,
      term: term(inTerm),
      hardState: { term: term(inTerm), votedFor: undefined, commitIndex: logIndex(1) },
      truncateAfter: after === undefined ? undefined : logIndex(after),
      compacted: undefined,
      entries: written,
    });
  for (const id of NODES.slice(0, 4)) await write(id, 2, [entry(1, 1), entry(2, 2)]);
  for (const id of NODES.slice(0, 3)) await write(id, 4, [entry(3, 4)]);
  const unapplied = { stateHash: '', stateHashIndex: logIndex(0) };
  ledger.check('n1', { role: 'leader', term: term(4), commitIndex: logIndex(3), ...unapplied });
  await write(node, 5, entries, 1);
  return violations;
}

describe('truncating a committed entry (5.4.3)', () => {
  test('is valid outside the quorum, for a leader of a term before the commit', async () => {
    expect(await replace('n4', [entry(2, 3)])).toEqual([]);
  });

  test.for([
    ['in the quorum', 'n3', [entry(2, 3)]],
    ['for the leader that committed it', 'n4', [entry(2, 4)]],
    ['for a later leader', 'n4', [entry(2, 5)]],
    ['without a conflict', 'n4', [entry(2, 2)]],
    ['without a replacement', 'n4', []],
  ] as const)('is a violation %s', async ([, node, entries]) => {
    expect(await replace(node, entries)).toEqual([`${node} truncates committed entries after 1`]);
  });
});
