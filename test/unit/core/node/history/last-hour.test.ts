// A node's last-hour statistics: 10-second steps, replayed entries and leader history.
import { expect, test } from 'vitest';
import { LastHour } from '../../../../../src/core/node/history/last-hour.ts';
import { NodeCounters } from '../../../../../src/core/node/runtime/counters.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { nodeOf } from '../node-of.ts';
import { nodeId, term } from '../../../../../src/shared/lib/ids.ts';

const STEP_MS = 10_000;

function start() {
  const [clock, counters] = [new FakeClock(), new NodeCounters()];
  const health = { caughtUp: true };
  const hour = new LastHour(nodeOf({ clock, counters, hub: { count: 3 }, health }));
  const advance = async (ms: number): Promise<void> => {
    await clock.advance(ms);
    hour.tick(clock.now());
  };
  hour.tick(clock.now());
  return { clock, counters, health, hour, advance };
}

test('each step has its own events and end time', async () => {
  const { clock, counters, hour, advance } = start();
  counters.heartbeats += 5;
  await advance(STEP_MS - 1);
  expect(hour.read().steps).toEqual([]);
  for (const ms of [2, 10, 3]) counters.commits.add(ms);
  await advance(51);
  await advance(STEP_MS);
  const quiet = { registrations: 0, removals: 0, heartbeats: 0, watches: 3 };
  const none = { commitMs: undefined, slowestCommitMs: undefined };
  expect(hour.read()).toMatchObject({
    stepMs: STEP_MS,
    endedAtMs: clock.unixNow() - 50,
    steps: [
      { ...quiet, heartbeats: 5, commitMs: 5, slowestCommitMs: 10 },
      { ...quiet, ...none },
    ],
  });
});

test('ends on a whole Unix millisecond', async () => {
  const { clock, hour } = start();
  await clock.advance(STEP_MS + 1);
  hour.tick(clock.now() + 0.4);
  expect(Number.isInteger(hour.read().endedAtMs)).toBe(true);
});

test('does not count entries replayed at startup', async () => {
  const { counters, health, hour, advance } = start();
  health.caughtUp = false;
  counters.heartbeats += 1000;
  await advance(3 * STEP_MS);
  health.caughtUp = true;
  counters.heartbeats += 1;
  await advance(STEP_MS);
  expect(hour.read().steps.map((step) => step?.heartbeats)).toEqual([1]);
});

test('shows a process pause as a gap, and keeps at most an hour', async () => {
  const { hour, advance } = start();
  await advance(3 * STEP_MS);
  expect(hour.read().steps.map((step) => step?.watches)).toEqual([undefined, undefined, 3]);
  await advance(3_600_000 * 24);
  const { steps } = hour.read();
  expect([steps.length, steps.at(-1)?.watches, steps[0]]).toEqual([360, 3, undefined]);
});

test('records each leader with its start time, and leaderless periods', async () => {
  const { clock, hour, advance } = start();
  const sinceMs = clock.unixNow();
  hour.onLeaderChange({ leader: nodeId('n1'), term: term(4), isNew: true });
  await advance(250);
  hour.onLeaderChange({ leader: undefined, term: term(5), isNew: false });
  hour.onLeaderChange({ leader: nodeId('n2'), term: term(5), isNew: true });
  expect(hour.read().leaderships).toEqual([
    { sinceMs, nodeId: 'n1', term: 4 },
    { sinceMs: sinceMs + 250, nodeId: '', term: 5 },
    { sinceMs: sinceMs + 250, nodeId: 'n2', term: 5 },
  ]);
});
