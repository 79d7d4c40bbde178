// Long work yields to the event loop, on a budget that concurrent jobs share.
import { expect, test } from 'vitest';
import {
  runSteps,
  mapInSteps,
  Slicer,
  type Steps,
} from '../../../../src/shared/scheduling/time-slicing.ts';

/** A clock whose loop iterations the test runs explicitly. */
function manualLoop() {
  const state = { nowMs: 0, deferred: [] as (() => void)[] };
  const slicer = new Slicer({
    now: () => state.nowMs,
    defer: (callback) => void state.deferred.push(callback),
  });
  /** Runs the loop until it is idle. Returns the duration of each iteration. */
  const run = (): number[] => {
    const durations: number[] = [];
    while (state.deferred.length > 0) {
      const startMs = state.nowMs;
      for (const callback of state.deferred.splice(0)) callback();
      durations.push(state.nowMs - startMs);
    }
    return durations;
  };
  function* work(steps: number, { ms = 1, cost = 1 } = {}): Steps<number> {
    for (let step = 0; step < steps; step++) {
      state.nowMs += ms;
      yield cost;
    }
    return state.nowMs;
  }
  return { state, slicer, run, work };
}

test('short work finishes without waiting for the event loop', async () => {
  const { state, slicer, work } = manualLoop();
  expect(await slicer.run(work(2))).toBe(2);
  expect(state.deferred).toEqual([]);
});

test('a hundred concurrent jobs share one budget of 5 ms per loop iteration', async () => {
  const { state, slicer, run, work } = manualLoop();
  const jobs = Array.from({ length: 100 }, () => slicer.run(work(20)));
  expect(state.nowMs).toBe(5);
  expect(Math.max(...run())).toBe(5);
  expect(Math.max(...(await Promise.all(jobs)))).toBe(2000);
});

test('tasks and jobs share each slice, so a backlog of jobs does not hold up a task', () => {
  const { state, slicer, run, work } = manualLoop();
  for (let job = 0; job < 100; job++) void slicer.run(work(20, { ms: 0.5 }));
  const doneAtMs: number[] = [];
  for (let task = 0; task < 4; task++) {
    let steps = 20;
    slicer.schedule((isOver) => {
      do state.nowMs += 0.5;
      while (--steps > 0 && !isOver());
      if (steps === 0) doneAtMs.push(state.nowMs);
      return steps > 0;
    });
  }
  expect(Math.max(...run())).toBe(5);
  expect(doneAtMs).toEqual([52, 53, 54, 55]);
});

test('a short job overtakes a long one', async () => {
  const { slicer, run, work } = manualLoop();
  const jobs = [slicer.run(work(1000)), slicer.run(work(3))];
  run();
  expect(await Promise.all(jobs)).toEqual([1003, 12]);
});

const WAITING = (): undefined => undefined;
const SCAN = { cost: 256 };

test('short queries and jobs wait for none of 40 long queries', async () => {
  const { state, slicer, run, work } = manualLoop();
  for (let query = 0; query < 20; query++) void slicer.runQuery(work(1000, SCAN), WAITING);
  const others = [slicer.runQuery(work(3), WAITING), slicer.run(work(3))];
  for (let query = 0; query < 20; query++) void slicer.runQuery(work(1000, SCAN), WAITING);
  run();
  expect(Math.max(...(await Promise.all(others)))).toBeLessThan(1000);
  expect(state.nowMs).toBe(40_006);
});

test('urgent work overtakes a backlog of jobs', async () => {
  const { slicer, run, work } = manualLoop();
  for (let job = 0; job < 100; job++) void slicer.run(work(100));
  const urgent = slicer.run(work(3), { isUrgent: true });
  run();
  expect(await urgent).toBeLessThan(20);
});

test('five times too many queries keep most of the throughput, and leave no backlog', async () => {
  const { state, slicer, run, work } = manualLoop();
  const [scanMs, timeoutMs, periodMs] = [50, 2000, 30_000];
  const late = new Error('late');
  const outcomes: Promise<boolean>[] = [];
  let patient: Promise<number> | undefined;
  slicer.schedule(() => {
    while (outcomes.length < (5 * state.nowMs) / scanMs + 1) {
      const deadlineMs = state.nowMs + timeoutMs;
      const abortReason = () => (state.nowMs < deadlineMs ? undefined : late);
      const query = slicer.runQuery(work(scanMs, SCAN), abortReason).catch(() => Infinity);
      outcomes.push(query.then((doneMs) => doneMs <= deadlineMs));
    }
    if (state.nowMs > 10_000) patient ??= slicer.runQuery(work(scanMs, SCAN), WAITING);
    return state.nowMs < periodMs;
  });
  run();
  const served = (await Promise.all(outcomes)).filter(Boolean).length;
  expect(served).toBeGreaterThan((0.7 * periodMs) / scanMs);
  expect(await patient).toBeLessThan(10_000 + 2 * timeoutMs);
  expect(state.nowMs).toBeLessThan(periodMs + 1.2 * timeoutMs);
});

test('a query whose client has given up finishes if it delays no other', async () => {
  const { state, slicer, run, work } = manualLoop();
  const abortReason = () => (state.nowMs < 20 ? undefined : new Error('late'));
  const query = slicer.runQuery(work(100, SCAN), abortReason);
  run();
  expect(await query).toBe(100);
});

test('a slice also ends by cost when the clock does not advance', () => {
  const { slicer, run, work } = manualLoop();
  void slicer.run(work(10, { ms: 0, cost: 4096 }));
  expect(run()).toHaveLength(5);
});

test('a job that throws is rejected, and the others continue', async () => {
  const { slicer, run, work } = manualLoop();
  function* failing(): Steps<void> {
    yield* work(10);
    throw new Error('broken');
  }
  const jobs = Promise.allSettled([slicer.run(failing()), slicer.run(work(10))]);
  run();
  expect((await jobs).map(({ status }) => status)).toEqual(['rejected', 'fulfilled']);
});

test('mapInSteps gives the result of map, in several steps', () => {
  const items = Array.from({ length: 100 }, (_, index) => index);
  expect(runSteps(mapInSteps(items, (item, index) => item + index))).toEqual(
    items.map((item) => 2 * item),
  );
  expect([...mapInSteps(items, String)]).toHaveLength(12);
});

test.each([
  { acceptMs: 0, connections: 100, slicesAt: [65, 101] },
  { acceptMs: 1, connections: 45, slicesAt: [21, 42, 46] },
])('slices wait for a limited time while connections arrive: %o', (one) => {
  const { state, slicer } = manualLoop();
  const slicesAt: number[] = [];
  let iteration = 0;
  slicer.schedule(() => slicesAt.push(iteration) > 0);
  while (iteration++ <= one.connections) {
    state.nowMs += one.acceptMs;
    if (iteration <= one.connections) slicer.postpone();
    for (const callback of state.deferred.splice(0)) callback();
  }
  expect(slicesAt).toEqual(one.slicesAt);
});
