// A listener in HTTP mode, for one service or for all.
import { Server } from 'node:net';
import { KEEP_ALIVE } from '../dial.ts';
import { HttpConnection } from './connection.ts';
import type { HttpRouter } from './router.ts';
import type { ServerParts } from '../tcp/server.ts';

export class HttpServer extends Server {
  readonly #clients = new Set<HttpConnection>();
  readonly #router: HttpRouter;

  constructor(router: HttpRouter, { connections, inactivityMs = 0 }: ServerParts) {
    super({ allowHalfOpen: true, noDelay: true, ...KEEP_ALIVE });
    this.#router = router;
    this.on('connection', (socket) => {
      if (!connections.admit(socket)) return;
      router.status.connections += 1;
      const client = new HttpConnection(socket.setTimeout(inactivityMs), router);
      this.#clients.add(client);
      socket.once('close', () => this.#clients.delete(client));
    });
  }

  /** Stops listening. Open connections close after their current response. */
  override close(callback?: (error?: Error) => void): this {
    for (const client of this.#clients) client.drain();
    this.#router.close();
    return super.close(callback);
  }
}
