// The worker thread that runs probes. Connecting is most of a check's cost, and here it does not
// delay client requests.
import type { Probe, ProbeOutcome, Prober } from '../ports/prober.ts';

/** A probe with a request id chosen by the main thread. */
export type ProbeRequest = readonly [number, Probe];
export type ProbeResponse = readonly [number, ProbeOutcome];

/** The message port to the main thread. */
export interface ParentPort {
  postMessage(message: readonly ProbeResponse[], transfer: []): void;
  on(event: 'message', listener: (message: readonly ProbeRequest[]) => void): unknown;
}

type Defer = (callback: () => void) => void;

/** Batches the items of one loop iteration into one message. */
export function createBatcher<Item>(
  post: (batch: readonly Item[]) => void,
  defer: Defer,
): (item: Item) => void {
  let batch: Item[] = [];
  return (item) => {
    if (batch.push(item) > 1) return;
    defer(() => {
      const full = batch;
      batch = [];
      post(full);
    });
  };
}

export function serveProbes(prober: Prober, parent: ParentPort, defer: Defer): void {
  const respond = createBatcher<ProbeResponse>((batch) => parent.postMessage(batch, []), defer);
  parent.on('message', (batch) => {
    for (const [id, probe] of batch) {
      void prober.probe(probe).then((outcome) => respond([id, outcome]));
    }
  });
}
