// An in-thread substitute for the health check worker. Messages are cloned over a real channel.
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { systemClock } from '../../src/programs/server/system-clock.ts';
import { serveProbes } from '../../src/core/probes/probe-thread.ts';
import { createWorkerProber, type ProbeThread } from '../../src/core/probes/worker-prober.ts';
import type { Prober } from '../../src/core/ports/prober.ts';

export class ProberThread {
  readonly prober: Prober;
  /** The number of checks in each message. */
  readonly batches: number[] = [];
  readonly ends: (Error | undefined)[] = [];
  starts = 0;
  #port: MessagePort | undefined;
  #ended: (error: Error | undefined) => void = () => undefined;

  /** `delegate` performs the checks. */
  constructor(delegate: Prober) {
    this.prober = createWorkerProber({
      clock: systemClock,
      start: () => this.#start(delegate),
      onExit: (error) => this.ends.push(error),
    });
  }

  end(error: Error): void {
    this.#port?.close();
    this.#ended(error);
  }

  #start(delegate: Prober): ProbeThread {
    this.starts += 1;
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    port2.unref();
    serveProbes(delegate, port2, (callback) => systemClock.defer(callback));
    return {
      postMessage: (batch) => {
        this.batches.push(batch.length);
        port1.postMessage(batch, []);
      },
      onMessage: (listener) => void port1.on('message', listener),
      onEnd: (listener) => {
        this.#ended = listener;
      },
    };
  }
}
