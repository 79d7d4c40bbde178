// What the stall benchmark subtracts from an iteration of the event loop.
import { expect, test } from 'vitest';
import { collectionCpuMs } from '../bench/stalls/gc-trace.ts';

const MAIN = 7;

/** An event as Node writes it, of which half the wall time is CPU time. */
const event = (name: string, ts: number, dur: number, tid = MAIN): string =>
  `{"pid":${MAIN},"tid":${tid},"ts":${ts},"tts":1,"ph":"X","cat":"v8","name":"${name}",` +
  `"dur":${dur},"tdur":${dur / 2},"args":{"epoch":1}}`;

test.each([
  ['incremental marking', [event('V8.GCIncrementalMarking', 1000, 8000)], 4],
  ['each pause', [event('V8.GCScavenger', 1000, 2000), event('V8.GCFinalizeMC', 3000, 4000)], 3],
  [
    'a nested collection once',
    [event('V8.GCFinalizeMC', 2000, 4000), event('V8.GCIncrementalMarking', 2000, 8000)],
    4,
  ],
  ['no collection of an earlier iteration', [event('V8.GCScavenger', 100, 800)], 0],
  ['no collection of another thread', [event('V8.GCScavenger', 1000, 2000, MAIN + 1)], 0],
  ['no other work of V8', [event('V8.DeoptimizeCode', 1000, 2000)], 0],
])('the CPU time of garbage collection includes %s', (_, events, ms) => {
  expect(collectionCpuMs(`{"traceEvents":[${events.join(',')}`, MAIN, 1000)).toBe(ms);
});
