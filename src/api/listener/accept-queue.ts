// Node does not expose the length of a server's accept queue. It takes one connection from the queue
// per event loop iteration, so only an iteration without a connection proves that it is empty.
import type { Server } from 'node:net';
import type { InputWaitMeter } from '../../shared/lib/input-wait-meter.ts';

export function monitorAcceptQueue(server: Server, meter: InputWaitMeter): void {
  /** The connections since the queue was last empty. */
  let accepted = 0;
  const afterIteration = (acceptedBefore: number): void => {
    if (accepted === acceptedBefore) accepted = 0;
    else setImmediate(afterIteration, accepted);
    meter.recordQueue(server, accepted > 0);
  };
  server.on('connection', () => {
    if (accepted++ === 0) setImmediate(afterIteration, 0);
  });
}
