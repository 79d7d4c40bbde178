// Starts to read new connections in batches. Node accepts one connection per event loop iteration,
// so if each were served at once, a fleet that connects together would get one log write and one
// quorum round per process, and every further connection would wait for them.
import type { Readable } from 'node:stream';

/** Bounds the work that one iteration gets, so that replication and heartbeats go on. */
const MAX_BATCH = 64;

export class AcceptBatches {
  readonly #sockets: Readable[] = [];

  /** Pauses the socket until an iteration accepts no connection, or the batch is full. */
  add(socket: Readable): void {
    if (this.#sockets.push(socket.pause()) === 1) this.#awaitMore(0);
  }

  #awaitMore(known: number): void {
    setImmediate(() => {
      const { length } = this.#sockets;
      if (length > known && length < MAX_BATCH) return this.#awaitMore(length);
      for (const socket of this.#sockets.splice(0)) socket.resume();
    });
  }
}
