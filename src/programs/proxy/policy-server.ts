// The listener of one service whose call policy chooses between TCP and HTTP mode, for each new
// connection.
import { Server } from 'node:net';
import type { Route } from './route.ts';
import { TCP_OPTIONS } from './tcp/server.ts';

export class PolicyServer extends Server {
  /** Never listens. Created for its first connection. */
  #http: Server | undefined;

  constructor(route: Route, tcp: Server, createHttp: () => Server) {
    super(TCP_OPTIONS);
    this.on('connection', (socket) => {
      if (route.balancer.statedProtocol === 'http')
        (this.#http ??= createHttp()).emit('connection', socket.resume());
      else tcp.emit('connection', socket);
    });
  }

  override close(callback?: (error?: Error) => void): this {
    this.#http?.close();
    return super.close(callback);
  }
}
