// Closing a listener resets the connections in its accept queue, and their clients cannot know that
// the requests were not read. Connections that arrive after the close are refused, and are retried.
import type { Server } from 'node:net';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { processRuntime } from '../core/process.ts';

/** After a longer iteration of the event loop, the queue may have filled again. */
const SHORT_ITERATION_MS = 1;
/** How long to wait for a short iteration. A busy process may never have one. */
const SHORT_ITERATION_WAIT_MS = 500;

/**
 * Resolves right after an iteration of the event loop that found the accept queue empty, or at
 * `deadlineMs`. One iteration is not enough, because it accepts only one connection.
 */
export async function untilAcceptQueueIsEmpty(server: Server, deadlineMs: number): Promise<void> {
  const waitUntilMs = processRuntime.now() + SHORT_ITERATION_WAIT_MS;
  let accepted = 0;
  const count = (): number => accepted++;
  server.on('connection', count);
  // The current iteration may already have polled the listener.
  await nextIteration();
  for (let isDone = false; !isDone && server.listening;) {
    const [acceptedBefore, startMs] = [accepted, processRuntime.now()];
    await nextIteration();
    const [isEmpty, nowMs] = [accepted === acceptedBefore, processRuntime.now()];
    isDone =
      nowMs < waitUntilMs
        ? isEmpty && nowMs - startMs < SHORT_ITERATION_MS
        : isEmpty || nowMs >= deadlineMs;
  }
  server.off('connection', count);
}
