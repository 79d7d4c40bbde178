// Merging the last hour's metrics from nodes with different step boundaries.
import { describe, expect, test } from 'vitest';
import {
  mergeMetrics,
  type NodeMetrics,
  leaderPeriodsOf,
} from '../../../../src/programs/console/model/cluster-metrics.ts';

const END_MS = 1_800_000_000_000;
const none: readonly number[] = [];

const hourOf = (more: Partial<NodeMetrics>): NodeMetrics => ({
  step_ms: 10_000,
  ended_at_ms: String(END_MS),
  registrations: none,
  removals: none,
  heartbeats: none,
  watches: none,
  commit_ms: none,
  slowest_commit_ms: none,
  leaders: [],
  ...more,
});

describe('cluster metrics for the last hour', () => {
  test('have no time axis before the first sample', () => {
    expect(mergeMetrics([hourOf({ ended_at_ms: '0' })])).toBeUndefined();
  });

  test('sum per-node values and count replicated values once', () => {
    const leader = { registrations: [4, 0], heartbeats: [10, 20], commit_ms: [null, 3] };
    const late = { ended_at_ms: String(END_MS - 9000), commit_ms: [null, null] };
    const other = { ...late, registrations: [7, 4], heartbeats: [1, 2] };
    const merged = mergeMetrics([hourOf(leader), hourOf(other)]);
    expect(merged?.times.at(-1)).toBe(END_MS / 1000);
    expect(merged?.times.length).toBe(30);
    expect(merged?.registrations.slice(-4)).toEqual([null, 7, 4, 0]);
    expect(merged?.heartbeats.slice(-4)).toEqual([null, 1, 12, 20]);
    expect(merged?.commitMs.slice(-3)).toEqual([null, null, 3]);
  });

  test('count a batch once if the nodes saw it in adjacent steps', () => {
    const nodes = [hourOf({ registrations: [0, 158] }), hourOf({ registrations: [0, 158, 0] })];
    expect(mergeMetrics(nodes)?.registrations.slice(-3)).toEqual([0, 158, 0]);
  });

  test('are undefined if no node has data', () => {
    expect(mergeMetrics([])).toBeUndefined();
  });
});

test('leader history comes from the node with the longest record, limited to an hour', () => {
  const young = hourOf({ leaders: [{ since_ms: String(END_MS - 5), node_id: 'n2', term: '8' }] });
  const old = hourOf({
    leaders: [
      { since_ms: String(END_MS - 9_000_000), node_id: 'n3', term: '5' },
      { since_ms: String(END_MS - 8_000_000), node_id: 'n1', term: '7' },
      { since_ms: String(END_MS - 1000), node_id: '', term: '7' },
      { since_ms: String(END_MS - 900), node_id: 'n2', term: '8' },
    ],
  });
  expect(leaderPeriodsOf([young, old], END_MS)).toEqual([
    { nodeId: 'n1', term: '7', fromMs: END_MS - 3_600_000, toMs: END_MS - 1000 },
    { nodeId: '', term: '7', fromMs: END_MS - 1000, toMs: END_MS - 900 },
    { nodeId: 'n2', term: '8', fromMs: END_MS - 900, toMs: END_MS },
  ]);
});
