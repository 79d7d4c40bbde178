// How the classes of work divide a time slice, and the backlog that they report.
import { expect, test } from 'vitest';
import { Slicer } from '../../../../src/shared/scheduling/time-slicing.ts';
import { type ClassName, WORK_CLASSES } from '../../../../src/shared/scheduling/work-classes.ts';

const CLASSES = Object.keys(WORK_CLASSES) as readonly ClassName[];
const OTHERS = CLASSES.filter((name) => name !== 'fan_out');

function manualLoop() {
  const deferred: (() => void)[] = [];
  const spentMs: Partial<Record<ClassName, number>> = {};
  let nowMs = 0;
  const slicer = new Slicer({ now: () => nowMs, defer: (run) => void deferred.push(run) });
  const flood = (name: ClassName, stepMs = 1 / 1024): void =>
    slicer.createQueue(name).add(() => {
      nowMs += stepMs;
      spentMs[name] = (spentMs[name] ?? 0) + stepMs;
      return true;
    });
  return { slicer, spentMs, flood, runSlice: () => deferred.shift()?.() };
}

test.for([
  { others: ['request'] as const },
  { others: OTHERS },
  { others: Array.from({ length: 50 }, () => 'administration' as const) },
])('watches get half of a slice next to $others.length busy queues', ({ others }) => {
  const { spentMs, flood, runSlice } = manualLoop();
  for (const name of ['fan_out', ...others] as const) flood(name);
  runSlice();
  expect(spentMs.fan_out).toBeCloseTo(2.5, 1);
  expect(Object.values(spentMs).reduce((sum, ms) => sum + ms)).toBeCloseTo(5, 1);
});

test.for(CLASSES)('the class %s gets the whole slice if no other is busy', (name) => {
  const { spentMs, flood, runSlice } = manualLoop();
  flood(name);
  runSlice();
  expect(spentMs[name]).toBeCloseTo(5, 1);
});

test('a step that outlasts the slice takes no share from later classes', () => {
  const { spentMs, flood, runSlice } = manualLoop();
  for (const name of CLASSES) flood(name, name === CLASSES[0] ? 20 : undefined);
  runSlice();
  for (const name of CLASSES.slice(1))
    expect(spentMs[name]).toBeCloseTo(WORK_CLASSES[name].share / 20, 2);
});

test('the backlog of a class counts the jobs of all its queues', () => {
  const { slicer, runSlice } = manualLoop();
  for (const queue of [slicer.createQueue('probe'), slicer.createQueue('probe')])
    for (let job = 0; job < 3; job++) queue.add(() => false, undefined, queue);
  expect(slicer.backlog().filter(([, size]) => size > 0)).toEqual([['probe', 6]]);
  runSlice();
  expect(slicer.backlog()).toEqual(CLASSES.map((name) => [name, 0]));
});

test('a step is queued once, and again if it is added while it runs', () => {
  const { slicer, runSlice } = manualLoop();
  const queue = slicer.createQueue('xds');
  let runs = 0;
  const step = (): void => {
    if (++runs === 1) queue.add(step);
  };
  queue.add(step);
  queue.add(step);
  runSlice();
  expect([runs, queue.size()]).toEqual([2, 0]);
});
