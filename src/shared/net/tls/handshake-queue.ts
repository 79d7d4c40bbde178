// Schedules the TLS handshakes of a listener, so that a fleet that connects at once makes progress
// and delays nothing else (ADR 0072).
import type { Socket } from 'node:net';
import { MessageChannel } from 'node:worker_threads';

/** While connections keep arriving, one handshake starts per this many event loop iterations. */
const ITERATIONS_WHILE_ACCEPTING = 16;

/**
 * Starts at most one handshake per iteration, the newest first: in a long queue, the oldest clients
 * time out before their handshakes end. Node accepts one connection per iteration, so accepting goes
 * first, or the queue would form in the kernel.
 */
export class HandshakeQueue {
  readonly #start: (socket: Socket) => void;
  readonly #waiting: (() => void)[] = [];
  /**
   * Moves each start to the poll phase. Node completes a TLS write in the next check phase, and
   * drops the alert for a client whose response it reads before then.
   */
  readonly #starts = new MessageChannel();
  #isScheduled = false;
  #hasAccepted = false;
  #skipped = 0;

  constructor(start: (socket: Socket) => void) {
    this.#start = start;
    this.#starts.port2.on('message', () => this.#waiting.pop()?.()).unref();
  }

  close(): void {
    this.#starts.port2.close();
  }

  onAccepted(): void {
    this.#hasAccepted = true;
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
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.length === 0) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#skipped = this.#hasAccepted ? (this.#skipped + 1) % ITERATIONS_WHILE_ACCEPTING : 0;
      this.#hasAccepted = false;
      this.#isScheduled = false;
      if (this.#skipped === 0 && this.#waiting.length > 0) this.#starts.port1.postMessage(null);
      this.#schedule();
    });
  }
}
