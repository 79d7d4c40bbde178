// A connection limit shared by several servers.
import type { Server } from 'node:net';

export class ConnectionLimit {
  readonly #max: number;
  readonly #open = new Map<Server, number>();
  #total = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /**
   * Call before the server accepts its first connection. Connections over the limit are closed on
   * arrival.
   */
  add(server: Server): void {
    this.#open.set(server, 0);
    server.on('connection', (socket) => {
      this.#count(server, 1);
      socket.once('close', () => this.#count(server, -1));
    });
    this.#updateLimits();
  }

  #count(server: Server, change: 1 | -1): void {
    this.#open.set(server, (this.#open.get(server) ?? 0) + change);
    this.#total += change;
    this.#updateLimits();
  }

  /**
   * Sets each server's `maxConnections` to its open connections plus the unused shared capacity.
   */
  #updateLimits(): void {
    for (const [server, open] of this.#open) {
      // Node.js 20 treats 0 as unlimited, so -1 stands for "no connections".
      server.maxConnections = this.#max - this.#total + open || -1;
    }
  }
}
