// Long work yields to the event loop, on a budget that concurrent jobs share.
import { expect, test } from 'vitest';
import {
  runSteps,
  mapInSteps,
  Slicer,
  type Steps,
} from '../../../../src/shared/lib/time-slicing.ts';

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
