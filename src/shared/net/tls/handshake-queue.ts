// Schedules the TLS handshakes of a listener, so that a fleet that connects at once makes progress
// and delays nothing else (docs/design/overload.md).
import type { Socket } from 'node:net';
import { MessageChannel } from 'node:worker_threads';
import type { SlicedTask, Slicer } from '../../scheduling/time-slicing.ts';
import { WORK_CLASSES } from '../../scheduling/work-classes.ts';

/** The newest goes first: in a long queue, the oldest clients time out before their handshakes end. */
export class HandshakeQueue {
  readonly #start: (socket: Socket) => void;
  readonly #waiting: (() => void)[] = [];
  /**
   * Moves each start to the poll phase. Node completes a TLS write in the next check phase, and
   * drops the alert for a client whose response it reads before then.
   */
  readonly #starts = new MessageChannel();
  readonly #slicer: Slicer;

  constructor(slicer: Slicer, start: (socket: Socket) => void) {
    this.#slicer = slicer;
    this.#start = start;
    this.#starts.port2.on('message', this.#startNewest).unref();
  }

  close(): void {
    this.#starts.port2.close();
  }

  /** `hello` is all input so far. A socket reports its end only after its input has been read. */
  add(socket: Socket, hello: Uint8Array): void {
    const destroy = (): void => void socket.destroy();
    const remove = (): void => void this.#waiting.splice(this.#waiting.indexOf(start), 1);
    const start = (): void => {
      socket.off('end', destroy).off('close', remove);
      if (socket.destroyed) return;
      socket.unshift(hello);
      this.#start(socket);
    };
    // An error destroys the socket, and must not be thrown while it waits.
    socket.on('error', () => undefined);
    socket.once('end', destroy).once('close', remove);
    this.#waiting.push(start);
    this.#slicer.schedule(this.#requestStart, 'handshake', () => this.#waiting.length);
  }

  readonly #requestStart: SlicedTask = () => {
    this.#starts.port1.postMessage(null);
    return this.#waiting.length > WORK_CLASSES.handshake.limit;
  };

  readonly #startNewest = (): void => {
    for (let count = 0; count < WORK_CLASSES.handshake.limit; count++) this.#waiting.pop()?.();
    this.#slicer.inputWait.recordQueue(this, this.#waiting.length > 0);
  };
}
