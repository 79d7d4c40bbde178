// Check scheduling: spread over the interval, and at the same times on every node.
import { expect, test } from 'vitest';
import { hashKey } from '../../../../../src/core/node/checks/assignment.ts';
import { CheckSchedule } from '../../../../../src/core/node/checks/schedule.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

interface Task {
  readonly slot: number;
  readonly jitterHash: number;
}

const add = (table: CheckSchedule<Task>, name: string): Task =>
  table.add((slot) => ({ slot, jitterHash: hashKey(name) }));

test('due times are one interval apart, and equal on nodes that started at different times', () => {
  const early = new FakeClock();
  const late = new FakeClock();
  // The monotonic clocks have different origins, but the wall clocks agree.
  late.shiftWallClock(7777);
  const one = new CheckSchedule<Task>(early);
  const other = new CheckSchedule<Task>(late);
  for (const name of ['a/http', 'b/http', 'c/tcp']) {
    const first = one.next(add(one, name), 1000, 10_000);
    expect(first).toBeGreaterThan(1000);
    expect(first).toBeLessThanOrEqual(11_000);
    expect(one.next(add(one, name), first, 10_000)).toBe(first + 10_000);
    expect(one.next(add(one, name), first - 1, 10_000)).toBe(first);
    const onOther = other.next(add(other, name), 1000, 10_000);
    expect((onOther + 7777 - first) % 10_000).toBe(0);
  }
});

test('a thousand checks are spread evenly over their interval', () => {
  const table = new CheckSchedule<Task>(new FakeClock());
  const tenths = Array.from({ length: 10 }, () => 0);
  for (let at = 0; at < 1000; at++) {
    const tenth = Math.floor((table.next(add(table, `i-${at}/http`), 0, 10_000) - 1) / 1000);
    tenths[tenth] = (tenths[tenth] ?? 0) + 1;
  }
  expect(Math.min(...tenths)).toBeGreaterThan(70);
  expect(Math.max(...tenths)).toBeLessThan(130);
});

test('a freed slot is reused, and its previous task is no longer visited', () => {
  const table = new CheckSchedule<Task>(new FakeClock());
  const gone = add(table, 'gone');
  table.arm(gone, 1100);
  table.remove(gone);
  const next = add(table, 'next');
  expect(next.slot).toBe(gone.slot);
  expect([table.has(gone), table.has(next)]).toEqual([false, true]);
  const visited: Task[] = [];
  table.advance(5000, (task) => visited.push(task));
  expect(visited).toEqual([]);
  table.arm(next, 5100);
  table.advance(5200, (task) => visited.push(task));
  expect(visited).toEqual([next]);
});

test('the schedule grows beyond its initial capacity', () => {
  const table = new CheckSchedule<Task>(new FakeClock());
  for (let at = 0; at < 5000; at++) table.arm(add(table, `i-${at}`), 2000);
  let visits = 0;
  table.advance(2100, () => visits++);
  expect(visits).toBe(5000);
  expect([...table.scan(0.99, 200)]).toHaveLength(200);
});
