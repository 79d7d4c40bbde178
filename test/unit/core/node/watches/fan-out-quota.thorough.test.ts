// Watchers on a node that is starved of CPU, where one message uses up the time of a slice.
import { expect, test } from 'vitest';
import { SLICE_MS } from '../../../../../src/shared/scheduling/time-slicing.ts';
import { Watcher, WatchFixture } from './watch-fixture.ts';

function starvedWatch(env: WatchFixture, resumeToken = ''): Watcher {
  class StarvedWatcher extends Watcher {
    override write(message: Uint8Array): boolean {
      env.clock.advance(SLICE_MS);
      return super.write(message);
    }
  }
  return env.open({}, resumeToken, new StarvedWatcher());
}

function applyRevisions(env: WatchFixture, count: number, changes = 1): void {
  for (let left = count; left > 0; left--) {
    const port = env.registry.revision + 1;
    const items = Array.from({ length: changes }, (_, at) => ({ id: `i${at}`, port }));
    env.publish(env.catalogue.register(...items));
  }
}

test('watchers keep pace with many revisions per iteration', () => {
  const env = new WatchFixture();
  const watchers = Array.from({ length: 8 }, () => starvedWatch(env));
  env.clock.flush();
  for (let iteration = 0; iteration < 5; iteration++) {
    applyRevisions(env, 20);
    env.clock.step();
    for (const { last } of watchers) expect(last?.revision).toBe(env.registry.revision);
  }
});

test('a resumed watcher catches up while writes continue, and gets every revision', () => {
  const env = new WatchFixture();
  const { cursor, last } = env.watch();
  cursor?.close();
  applyRevisions(env, 400);
  const watcher = starvedWatch(env, last?.resumeToken);
  for (let iteration = 0; iteration < 2; iteration++) {
    applyRevisions(env, 20);
    env.clock.step();
  }
  expect(watcher.received).toHaveLength(440);
  expect(watcher.last?.revision).toBe(440);
});

test.for([
  { name: 'small messages', revisions: 600, changes: 1, sent: 256 },
  { name: 'large messages', revisions: 3, changes: 500, sent: 1 },
])('a slice still ends during a backlog of $name', ({ revisions, changes, sent }) => {
  const env = new WatchFixture({ ringChanges: 10_000 });
  const watcher = starvedWatch(env);
  env.clock.flush();
  applyRevisions(env, revisions, changes);
  env.clock.step();
  expect(watcher.last?.revision).toBe(sent);
});

test.for([
  { waitedMs: 100, sent: 20 },
  { waitedMs: 1000, sent: 1 },
])(
  'input that has waited $waitedMs ms leaves time for $sent messages (G9)',
  ({ waitedMs, sent }) => {
    const env = new WatchFixture();
    const watcher = starvedWatch(env);
    env.clock.flush();
    applyRevisions(env, 20);
    env.slicer.postpone(waitedMs);
    env.clock.step();
    env.clock.step();
    expect(watcher.last?.revision).toBe(sent);
    env.clock.step();
    expect(watcher.last?.revision).toBe(20);
  },
);
