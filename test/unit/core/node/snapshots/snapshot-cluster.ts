// Clusters with such short log retention that a follower soon needs a snapshot.
import { expect } from 'vitest';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { MemoryCluster, type MemoryClusterOptions } from '../../../../support/memory-cluster.ts';

export const SMALL = { logEntries: 20, chunkBytes: 2000 };

/** Advances time until every log is compacted to its limits. */
export const compacted = (cluster: MemoryCluster): Promise<void> => cluster.clock.advance(3000);

export interface LeftBehind {
  readonly cluster: MemoryCluster;
  /** The follower that crashed and has not been restarted. */
  readonly lagging: string;
  readonly leader: string;
}

/** Keeps one follower down while the others write more than their logs retain. */
export async function leftBehind(
  options: MemoryClusterOptions = {},
  writes = 60,
): Promise<LeftBehind> {
  const {
    cluster,
    leader,
    follower: lagging,
  } = await electedCluster({ retention: SMALL, ...options });
  await cluster.crash(lagging);
  for (let i = 0; i < writes; i++) await cluster.register(leader, `behind-${i}`);
  await compacted(cluster);
  return { cluster, lagging, leader };
}

/**
 * Expects all running nodes to have the same state and a compacted log, and none to have failed
 * (G12).
 */
export function expectEqual(cluster: MemoryCluster): void {
  const [first] = cluster.ids;
  const expected = cluster.node(first ?? '').registry.meta();
  for (const id of cluster.ids) {
    expect(cluster.node(id).registry.meta(), id).toEqual(expected);
    expect(cluster.node(id).status().firstIndex, id).toBeGreaterThan(1);
  }
  expect(cluster.fatals).toEqual([]);
}
