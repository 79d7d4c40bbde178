// Resuming a watch from a token, on any node (G5, G11).
import { describe, expect, test } from 'vitest';
import { createCatalogue } from '../catalogue.ts';
import { arrayOf, at, Watcher, WatchFixture } from './watch-fixture.ts';

const OTHER_CLUSTER = 'ffffffffffffffffffffffffffffffff';

/**
 * Two nodes with the same history of `count` revisions. The second stops after `second` of them.
 */
function twoNodes(
  count: number,
  second = count,
  limits = {},
): readonly [WatchFixture, WatchFixture] {
  const nodes = [new WatchFixture(limits), new WatchFixture(limits)] as const;
  for (let port = 1; port <= count; port++) {
    for (const [nth, env] of nodes.entries()) {
      if (nth === 0 || port <= second) grow(env, port);
    }
  }
  return nodes;
}

function grow(env: WatchFixture, port: number): void {
  env.publish(env.catalogue.register({ id: `i${port % 3}`, port }));
}

/** The token of a watcher that has seen everything up to `revision` on a separate node. */
function tokenAt(revision: number, clusterUuid?: string): string {
  const env = new WatchFixture({}, clusterUuid);
  for (let port = 1; port <= revision; port++) grow(env, port);
  return env.watch().last?.resumeToken ?? '';
}

describe('a resumed watch', () => {
  test('gets exactly what it missed, one message per revision, on another node', () => {
    const [, other] = twoNodes(250);
    const watcher = other.watch({}, tokenAt(40));
    expect(watcher.received.map(({ revision, reset }) => [revision, reset])).toEqual(
      Array.from({ length: 210 }, (_, nth) => [41 + nth, false]),
    );
  });

  test('gets exactly what it missed even if it is slow, as long as the ring holds it', () => {
    const [node] = twoNodes(250);
    const watcher = node.watch({}, tokenAt(40), new Watcher(1));
    for (let drained = 0; drained < 300; drained++) {
      watcher.drain(1);
      node.clock.flush();
    }
    expect(watcher.received).toHaveLength(210);
  });

  test('gets no duplicates if it has seen everything', () => {
    const [, other] = twoNodes(5);
    const watcher = other.watch({}, tokenAt(5));
    expect(watcher.received).toEqual([]);
    grow(other, 6);
    other.clock.flush();
    expect(watcher.received).toMatchObject([{ revision: 6, reset: false }]);
  });

  test('waits on a node that is behind its token, and sees nothing older (G11)', () => {
    const [, behind] = twoNodes(8, 5);
    const watcher = behind.watch({}, tokenAt(7));
    behind.clock.advance(10_000);
    behind.hub.tick(behind.clock.now());
    grow(behind, 6);
    behind.clock.flush();
    expect(watcher.received).toEqual([]);
    grow(behind, 7);
    grow(behind, 8);
    behind.clock.flush();
    expect(watcher.received).toMatchObject([
      { revision: 8, reset: false, changes: [{ id: 'i2' }] },
    ]);
  });

  test('gets a new state if the ring no longer holds what it missed', () => {
    const [node] = twoNodes(20, 20, { ringChanges: 10 });
    expect(node.watch({}, tokenAt(9)).received).toMatchObject([{ revision: 20, reset: true }]);
    expect(node.watch({}, tokenAt(10)).received).toHaveLength(10);
  });

  test('gets a new state from a node whose ring starts after its token', () => {
    const catalogue = createCatalogue();
    for (let port = 1; port <= 9; port++) catalogue.register({ id: `i${port % 3}`, port });
    const restarted = new WatchFixture({}, undefined, catalogue);
    expect(restarted.watch({}, tokenAt(8)).received).toMatchObject([{ revision: 9, reset: true }]);
    expect(restarted.watch({}, tokenAt(9)).received).toEqual([]);
  });

  test('gets a new state for the token of another cluster', () => {
    const [node] = twoNodes(5);
    const watcher = node.watch({}, tokenAt(3, OTHER_CLUSTER));
    expect(watcher.received).toMatchObject([{ revision: 5, reset: true }]);
  });

  test('gets the full state again for the token of a partial state', () => {
    const env = new WatchFixture({ messageOutBytes: 2000 });
    env.publish(
      env.catalogue.register(...Array.from({ length: 60 }, (_, nth) => ({ id: `i${nth}` }))),
    );
    const first = env.watch({}, '', new Watcher(2));
    expect(first.last?.more).toBe(true);
    const again = env.watch({}, first.last?.resumeToken);
    expect(again.received[0]).toMatchObject({ revision: 1, reset: true });
    expect(again.state.size).toBe(60);
    expect(env.watch({}, again.last?.resumeToken).received, 'the last part completes it').toEqual(
      [],
    );
  });

  test('waits with the token of a partial state until the node has reached it, and gets no older state (G11)', () => {
    const nodes = [new WatchFixture({ messageOutBytes: 2000 }), new WatchFixture()] as const;
    const [ahead, behind] = nodes;
    const many = Array.from({ length: 60 }, (_, nth) => ({ id: `j${nth}` }));
    for (const env of nodes) grow(env, 1);
    ahead.publish(ahead.catalogue.register(...many));
    const first = ahead.watch({}, '', new Watcher(2));
    expect(first.last).toMatchObject({ revision: 2, more: true });
    const watcher = behind.watch({}, first.last?.resumeToken);
    expect(watcher.received).toEqual([]);
    behind.publish(behind.catalogue.register(...many));
    behind.clock.flush();
    expect(watcher.received[0]).toMatchObject({ revision: 2, reset: true });
    expect(watcher.state.size).toBe(61);
  });

  test('is rejected for the token of another selector or an invalid token, and opens nothing', () => {
    const env = new WatchFixture();
    const token = env.watch({ services: ['s0'] }).last?.resumeToken ?? '';
    const bad = expect.objectContaining({ code: 'invalidArgument', field: 'resume_token' });
    expect(() => env.open({ services: ['s1'] }, token)).toThrow(bad);
    expect(() => env.open({ services: ['s0'] }, 'garbage')).toThrow(bad);
    expect(() => env.open({ services: ['s0'] }, `${token}A`)).toThrow(bad);
    expect(env.hub.count).toBe(1);
  });
});

describe('changesAbove', () => {
  test('covers exactly the range from the oldest state in the ring to the current one', () => {
    const [node] = twoNodes(20, 20, { ringChanges: 10 });
    const above = (revision: number) => arrayOf(node.hub.changesAbove(at(revision)))?.length;
    expect([above(9), above(10), above(15), above(20), above(21)]).toEqual([
      undefined,
      10,
      5,
      0,
      undefined,
    ]);
  });
});
