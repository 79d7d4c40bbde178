// The order in which a busy listener starts requests, and how many in one event loop iteration.
import { expect, test } from 'vitest';
import { RequestQueue } from '../../../src/api/listener/request-queue.ts';
import { Slicer } from '../../../src/shared/scheduling/time-slicing.ts';

function manualQueue(requestMs = 0) {
  const deferred: (() => void)[] = [];
  let nowMs = 0;
  const slicer = new Slicer({
    now: () => nowMs,
    defer: (callback) => void deferred.push(callback),
  });
  const queue = new RequestQueue(slicer);
  const started: string[] = [];
  return {
    slicer,
    started,
    /** Sends requests on a new connection, and returns their names. */
    send(name: string, count: number): readonly string[] {
      const requests = Array.from({ length: count }, (_, n) => `${name}${n}`);
      for (const request of requests) {
        const start = (): boolean => {
          nowMs += requestMs;
          return started.push(request) > 0;
        };
        if (queue.tryStart()) start();
        else queue.add(requests, start);
      }
      return requests;
    },
    /** Ends an event loop iteration, and returns how many requests have started so far. */
    iterate(): number {
      for (const callback of deferred.splice(0)) callback();
      return started.length;
    },
  };
}

test('a burst starts in order, 128 requests at a time', () => {
  const loop = manualQueue();
  const requests = loop.send('a', 400);
  expect([loop.started.length, loop.iterate(), loop.iterate(), loop.iterate()]).toEqual([
    128, 256, 384, 400,
  ]);
  expect(loop.started).toEqual(requests);
});

test('slow requests end the slice early', () => {
  const loop = manualQueue(2);
  loop.send('a', 400);
  expect(loop.iterate()).toBe(128 + 3);
});

test('a request waits for only one turn of a busy connection', () => {
  const loop = manualQueue();
  loop.send('busy', 1000);
  loop.send('quiet', 1);
  loop.iterate();
  expect(loop.started.indexOf('quiet0')).toBe(128 + 16);
});

test('the requests of connections that arrive together start together', () => {
  const loop = manualQueue();
  for (let n = 0; n < 20; n++) {
    loop.slicer.postpone();
    expect(loop.iterate()).toBe(0);
    loop.send('short', 1);
  }
  expect(loop.iterate()).toBe(20);
});
