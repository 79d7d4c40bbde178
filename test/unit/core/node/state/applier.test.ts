// The applier's position, its time slices, and snapshot installs.
import { describe, expect, test } from 'vitest';
import { InvariantError } from '../../../../../src/shared/lib/assert.ts';
import { logIndex, nodeId, term } from '../../../../../src/shared/lib/ids.ts';
import { OverloadMeter } from '../../../../../src/shared/scheduling/overload-meter.ts';
import { GrantEvents } from '../../../../../src/core/node/runtime/grant-events.ts';
import {
  Applier,
  nothingApplied,
  appliedPointOf,
} from '../../../../../src/core/node/state/applier.ts';
import { bootstrapRecord, encodeMembership } from '../../../../../src/core/ports/cluster-record.ts';
import type { EntryKind, LogEntry } from '../../../../../src/core/raft/index.ts';
import { collectGarbage } from '../../../../support/collect-garbage.ts';
import { createCatalogue } from '../catalogue.ts';
import { nodeOf } from '../node-of.ts';

const members = encodeMembership(bootstrapRecord('c', []));

const entry = (index: number, kind: EntryKind = 'noop', inTerm = 1): LogEntry => ({
  index: logIndex(index),
  term: term(inTerm),
  kind,
  payload: kind === 'membership' || kind === 'bootstrap' ? members : new Uint8Array([index]),
});
const point = (index: number) => ({
  index: logIndex(index),
  term: term(3),
  configuration: { index: logIndex(2), payload: new Uint8Array([9]) },
});

/** `entryMs`: how long each entry takes to apply. */
function harness(start = nothingApplied, entryMs = 0, leader = 'n2') {
  const applied: number[] = [];
  const otherWork = { ms: 0 };
  const clock = { now: () => otherWork.ms + entryMs * applied.length };
  const core = {
    leader: nodeId(leader),
    // A new leader that has yet to apply its no-op also sends no heartbeats while applying.
    isReadyLeader: false,
  };
  const { registry } = createCatalogue();
  const grantEvents = new GrantEvents(nodeOf({ registry }));
  const applier = new Applier(
    nodeOf({
      clock,
      slicer: { overload: new OverloadMeter() },
      registry,
      grantEvents,
      core,
      loop: { entryApplied: ({ index }) => void applied.push(index) },
      self: { nodeId: nodeId('n1') },
      hashes: { reportOwn: () => undefined },
    }),
    start,
  );
  return { applier, applied, otherWork };
}

describe('the applier', () => {
  test('tracks the applied index, term and configuration', () => {
    const { applier } = harness();
    expect(applier.point).toEqual(nothingApplied);
    applier.add([entry(1, 'bootstrap'), entry(2), entry(3, 'membership', 2), entry(4, 'noop', 5)]);
    const configurations: number[] = [];
    const terms: number[] = [];
    while (applier.run(1)) {
      configurations.push(applier.point.configuration.index);
      terms.push(applier.point.term);
    }
    expect([...configurations, applier.point.configuration.index]).toEqual([1, 1, 3, 3]);
    expect([...terms, applier.point.term]).toEqual([1, 1, 2, 5]);
    expect(applier.point.configuration.payload).toEqual(members);
  });

  test('applies nothing during a snapshot install, then the entries after it', () => {
    const { applier, applied } = harness();
    applier.add([entry(1), entry(2), entry(3)]);
    applier.run(1);
    applier.suspend();
    expect(applier.run(10)).toBe(false);
    expect(applied).toEqual([1]);
    applier.add([entry(4), entry(5), entry(6)]);
    applier.moveTo(point(4));
    expect(applier.point).toEqual(point(4));
    expect(applier.run(10)).toBe(false);
    expect(applied).toEqual([1, 5, 6]);
    expect(applier.point.configuration).toEqual(point(4).configuration);
  });

  test.each([
    { entryMs: 25, count: 1 },
    { entryMs: 5, count: 2 },
    { entryMs: 0.125, count: 80 },
    { entryMs: 0, count: 2048 },
  ])('applies $count entries per iteration when each takes $entryMs ms', ({ entryMs, count }) => {
    const { applier, applied } = harness(nothingApplied, entryMs);
    applier.add(Array.from({ length: 2100 }, (_, at) => entry(at + 1)));
    expect(applier.runSlice()).toBe(true);
    expect(applied).toHaveLength(count);
    while (applier.runSlice());
    expect(applied).toHaveLength(2100);
  });

  test('keeps up on a busy node', () => {
    const { applier, otherWork } = harness(nothingApplied, 1);
    let last = 0;
    for (let round = 0; round < 100; round++) {
      applier.add(Array.from({ length: 300 }, () => entry(++last)));
      applier.runSlice();
      otherWork.ms += 500;
    }
    expect(applier.waiting).toBeLessThan(300);
  });

  test.each([
    { elsewhereMs: 20, count: 40 },
    { elsewhereMs: 120, count: 80 },
    { elsewhereMs: 250, count: 10 },
  ])(
    'of a leader that was busy for $elsewhereMs ms applies for $count ms, avoiding an election (G16)',
    ({ elsewhereMs, count }) => {
      const { applier, applied, otherWork } = harness(nothingApplied, 1, 'n1');
      applier.add(Array.from({ length: 2100 }, (_, at) => entry(at + 1)));
      applier.runSlice();
      const before = applied.length;
      otherWork.ms += elsewhereMs;
      applier.runSlice();
      expect(applied.length - before).toBe(count);
    },
  );

  test('does not compensate for a process pause', () => {
    const { applier, applied, otherWork } = harness(nothingApplied, 10);
    applier.add(Array.from({ length: 2100 }, (_, at) => entry(at + 1)));
    applier.runSlice();
    otherWork.ms += 60_000;
    applier.runSlice();
    expect(applied).toHaveLength(101);
  });

  test('releases applied entries while more are waiting', async () => {
    const { applier } = harness();
    let last = 0;
    const arrive = (): readonly WeakRef<LogEntry>[] => {
      const entries = Array.from({ length: 10 }, () => entry(++last));
      applier.add(entries);
      return entries.map((one) => new WeakRef(one));
    };
    const refs = arrive();
    for (let round = 0; round < 10; round++) {
      arrive();
      expect(applier.run(10)).toBe(true);
    }
    await collectGarbage();
    expect(refs.filter((ref) => ref.deref() !== undefined)).toEqual([]);
  });

  test('starts at the position of its registry', () => {
    expect(harness(point(7)).applier.point).toEqual(point(7));
    const atOpen = {
      appliedIndex: logIndex(7),
      appliedTerm: 3,
      configuration: point(7).configuration,
    };
    expect(appliedPointOf(atOpen)).toEqual(point(7));
    expect(appliedPointOf({ ...atOpen, appliedIndex: logIndex(0) })).toEqual(nothingApplied);
  });

  test('never goes back, and leaves no gap', () => {
    const { applier } = harness();
    applier.moveTo(point(7));
    expect(() => applier.moveTo(point(6))).toThrow(InvariantError);
    applier.add([entry(9)]);
    expect(() => applier.run(1)).toThrow(InvariantError);
  });
});
