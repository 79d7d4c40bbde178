// Makes a gRPC client try its next address. Such a client returns to the first address that
// completes the HTTP/2 handshake, whatever happens to its streams afterwards (docs/adr/0057).
import type { Socket } from 'node:net';
import type { Connection } from '../../net/grpc/call.ts';
import type { Clock } from '../../ports/ports.ts';

/** A client that has not reconnected by then went elsewhere. */
const EXPIRY_MS = 10_000;

export class Redirects {
  readonly #clock: Clock;
  /** The number of connections to close, by client address. */
  readonly #due = new Map<string, { count: number; readonly cancel: () => void }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Sends GOAWAY, and closes one later connection from the same address before its handshake. */
  add(connection: Connection): void {
    const address = connection.socket.remoteAddress ?? '';
    const before = this.#due.get(address);
    before?.cancel();
    const cancel = this.#clock.after(EXPIRY_MS, () => this.#due.delete(address));
    this.#due.set(address, { count: (before?.count ?? 0) + 1, cancel });
    connection.shutdown();
  }

  /** Whether to close this new connection. */
  take({ remoteAddress = '' }: Socket): boolean {
    const due = this.#due.get(remoteAddress);
    return due !== undefined && due.count-- > 0;
  }
}
