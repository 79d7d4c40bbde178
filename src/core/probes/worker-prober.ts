// A Prober that delegates to a worker thread. The thread starts with the first check, because most
// clusters have no active checks.
import type { Clock } from '../ports/ports.ts';
import type { ProbeOutcome, Prober } from '../ports/prober.ts';
import { type ProbeRequest, createBatcher, type ProbeResponse } from './probe-thread.ts';

export interface ProbeThread {
  postMessage(message: readonly ProbeRequest[], transfer: []): void;
  onMessage(listener: (message: readonly ProbeResponse[]) => void): void;
  /** The listener is called once, when the thread exits for any reason. */
  onEnd(listener: (error: Error | undefined) => void): void;
}

export interface WorkerProberOptions {
  readonly clock: Pick<Clock, 'defer'>;
  readonly start: () => ProbeThread;
  readonly onExit: (error: Error | undefined) => void;
}

const NO_RESULT: ProbeOutcome = { result: 'unknown', output: '', reached: false };

export function createWorkerProber({ clock, start, onExit }: WorkerProberOptions): Prober {
  const waiting = new Map<number, (outcome: ProbeOutcome) => void>();
  let thread: ProbeThread | undefined;
  let lastId = 0;

  const open = (): ProbeThread => {
    const opened = start();
    opened.onMessage((batch) => {
      for (const [id, outcome] of batch) {
        waiting.get(id)?.(outcome);
        waiting.delete(id);
      }
    });
    opened.onEnd((error) => {
      // The next check starts a new thread. Probes in flight are inconclusive.
      thread = undefined;
      for (const settle of waiting.values()) settle(NO_RESULT);
      waiting.clear();
      onExit(error);
    });
    return opened;
  };
  const send = createBatcher<ProbeRequest>(
    (batch) => {
      thread ??= open();
      thread.postMessage(batch, []);
    },
    (callback) => clock.defer(callback),
  );
  return {
    probe: (probe) =>
      new Promise((resolve) => {
        lastId += 1;
        waiting.set(lastId, resolve);
        send([lastId, probe]);
      }),
  };
}
