// The listener of one service in HTTP mode, with its pool of upstream connections.
import { Server } from 'node:net';
import { KEEP_ALIVE } from './dial.ts';
import { HttpConnection } from './http-connection.ts';
import { Pool } from './http-pool.ts';
import type { Route } from './route.ts';
import type { ServerParts } from './tcp-server.ts';

export class HttpServer extends Server {
  readonly #clients = new Set<HttpConnection>();
  readonly #pool: Pool;

  constructor(route: Route, options: ServerParts, now: () => number) {
    super({ allowHalfOpen: true, noDelay: true, ...KEEP_ALIVE });
    const { connections, connectMs, affinity, inactivityMs = 0, reuse = 'always' } = options;
    this.#pool = new Pool(() => route.balancer.picker.instances, now, reuse);
    const parts = { route, connectMs, affinity, pool: this.#pool };
    this.on('connection', (socket) => {
      if (!connections.admit(socket)) return;
      route.connections += 1;
      const client = new HttpConnection(socket.setTimeout(inactivityMs), parts);
      this.#clients.add(client);
      socket.once('close', () => this.#clients.delete(client));
    });
  }

  /** Stops listening. Open connections close after their current response. */
  override close(callback?: (error?: Error) => void): this {
    for (const client of this.#clients) client.drain();
    this.#pool.close();
    return super.close(callback);
  }
}
