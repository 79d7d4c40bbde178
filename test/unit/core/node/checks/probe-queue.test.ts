// Checks take turns in the queue and among the probes in flight.
import { expect, test } from 'vitest';
import type { CheckTask } from '../../../../../src/core/node/checks/check-task.ts';
import { ProbeQueue } from '../../../../../src/core/node/checks/probe-queue.ts';
import { taskOf } from './checked.ts';

const LIMIT = 100;
const NEW = taskOf(undefined);
const FAILING = { ...taskOf('unhealthy'), failures: 5 };
const CHANGING = { ...taskOf('healthy'), failures: 1 };

function taskIn(namespace: string, serviceName: string, like = NEW): CheckTask {
  const record = { ...like.instance.record, namespace, serviceName };
  return { ...like, instance: { ...like.instance, record } };
}

/** A queue whose probes hang until the test ends them. */
function setUp() {
  const started: CheckTask[] = [];
  const ends: (() => void)[] = [];
  const queue = new ProbeQueue(LIMIT, (task) => {
    started.push(task);
    return new Promise((resolve) => ends.push(resolve));
  });
  return {
    queue,
    started,
    ends,
    add: (count: number, make: (at: number) => CheckTask): void => {
      for (let at = 0; at < count; at++) queue.add(make(at), 0);
    },
    saturate: (): void => {
      for (let tick = 0; tick < 100; tick++) queue.run(0, 10);
    },
  };
}

test('one service alone gets the whole limit, and a further probe once one has ended', async () => {
  const { add, saturate, started, ends } = setUp();
  add(300, () => taskIn('shop', 'cart'));
  saturate();
  expect(started).toHaveLength(LIMIT);
  await Promise.resolve(ends[0]?.());
  saturate();
  expect(started).toHaveLength(LIMIT + 1);
});

test('the probes of all namespaces stay below 2.2 times the limit', () => {
  const { add, saturate, started } = setUp();
  add(1000, (at) => taskIn(`n${at}`, 'cart'));
  saturate();
  expect(started.length).toBeGreaterThan(LIMIT);
  expect(started.length).toBeLessThan(2.2 * LIMIT);
});

test.for([
  ['another namespace', 300, NEW, taskIn('bank', 'pay')],
  ['another service', 1, NEW, taskIn('shop', 'pay')],
  ['another service beside many', 60, NEW, taskIn('shop', 'pay')],
  ['a new instance of a service that begins to hang', 1, taskOf('healthy'), taskIn('shop', 's0')],
  ['a first result in the same service', 300, FAILING, taskIn('shop', 's0')],
  ['a change of status in the same service', 300, FAILING, taskIn('shop', 's0', CHANGING)],
] as const)('hung probes leave capacity and the next turn to %s', ([, services, like, other]) => {
  const { add, queue, saturate, started } = setUp();
  add(900, (at) => taskIn('shop', `s${at % services}`, like));
  saturate();
  queue.add(other, 0);
  queue.run(0, 1);
  expect(started.at(-1)).toBe(other);
});

test('checks that have long been failing still get their turns', () => {
  const { add, queue, started } = setUp();
  add(50, () => taskIn('shop', 'cart'));
  add(50, () => taskIn('shop', 'cart', FAILING));
  queue.run(0, 10);
  expect(started.filter(({ failures }) => failures > 0)).toHaveLength(5);
});

test('the delay counts from entering the queue, and names the source', () => {
  const { add, queue, saturate } = setUp();
  add(120, () => taskIn('shop', 'cart'));
  saturate();
  const waiting = taskIn('shop', 'cart');
  for (const nowMs of [1000, 8000]) queue.add(waiting, nowMs);
  add(30, () => taskIn('bank', 'pay'));
  expect(queue.waitedMs(waiting, 9000)).toBe(8000);
  expect(queue.backlog(9000)).toEqual({ ms: 9000, namespace: 'shop', serviceName: 'cart' });
});

test('a deleted check is not probed, and an emptied queue works again', () => {
  const { queue, started } = setUp();
  const [first, second] = [taskIn('shop', 'cart'), taskIn('shop', 'cart')];
  queue.add(first, 0);
  queue.delete(first);
  expect([queue.size, queue.backlog(0)]).toEqual([0, undefined]);
  queue.run(0, 10);
  queue.add(second, 0);
  queue.run(0, 10);
  expect(started).toHaveLength(1);
  expect(started[0]).toBe(second);
});
