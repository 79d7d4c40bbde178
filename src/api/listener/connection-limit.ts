// A fair connection limit shared by several servers. A connection is anonymous until its first
// authenticated request.
import type { Server, Socket } from 'node:net';
import {
  anonymousOwner,
  type Claim,
  FairLimit,
  type Owner,
} from '../../shared/scheduling/fair-limit.ts';

/** Connections over the limit that may try to authenticate, and the time that they have for it. */
const MAX_OVERFLOW = 128;
const OVERFLOW_MS = 5000;

interface Connection {
  claim: Claim;
  timer?: NodeJS.Timeout;
}

/** Equal for a TLS socket and its TCP socket. */
const keyOf = ({ localAddress, localPort, remoteAddress, remotePort }: Socket): string =>
  `${localAddress} ${localPort} ${remoteAddress} ${remotePort}`;

export class ConnectionLimit {
  readonly #limit: FairLimit;
  readonly #overflow: FairLimit;
  readonly #hasAccessControl: () => boolean;
  readonly #anonymous = new Map<string, Connection>();
  readonly #identified = new WeakSet<Socket>();

  constructor(max: number, hasAccessControl = (): boolean => false) {
    this.#limit = new FairLimit(max);
    this.#overflow = new FairLimit(Math.min(max, MAX_OVERFLOW));
    this.#hasAccessControl = hasAccessControl;
  }

  /** Call before the server listens. Its handlers do not see a connection that is rejected. */
  add(server: Server): void {
    const handlers = server.listeners('connection') as ((socket: Socket) => void)[];
    server.removeAllListeners('connection');
    server.on('connection', (socket) => {
      if (!this.#admit(socket)) return void socket.destroy();
      for (const handler of handlers) handler.call(server, socket);
    });
  }

  /** Counts the connection for a grant. Closes it if it exceeds the limit and the grant's share. */
  identify(socket: Socket, { name, issuer }: Pick<Owner, 'name' | 'issuer'>): void {
    if (this.#identified.has(socket)) return;
    this.#identified.add(socket);
    const key = keyOf(socket);
    const connection = this.#anonymous.get(key);
    if (connection === undefined) return;
    this.#anonymous.delete(key);
    this.#settle(connection, {
      ...connection.claim,
      owner: { name, issuer, isAnonymous: false },
    });
  }

  #admit(socket: Socket): boolean {
    const claim = {
      owner: anonymousOwner(socket.remoteAddress),
      evict: () => void socket.destroy(),
    };
    const connection: Connection = { claim };
    if (!this.#limit.acquire(claim)) {
      if (!this.#hasAccessControl()) return false;
      if (!this.#overflow.fits(1)) this.#overflow.evictAnonymous();
      this.#overflow.adjust(claim, 1);
      connection.timer = setTimeout(() => this.#settle(connection, claim), OVERFLOW_MS);
    }
    const key = keyOf(socket);
    this.#anonymous.set(key, connection);
    socket.once('close', () => {
      if (this.#anonymous.get(key) === connection) this.#anonymous.delete(key);
      this.#release(connection);
    });
    return true;
  }

  #settle(connection: Connection, claim: Claim): void {
    this.#release(connection);
    connection.claim = claim;
    if (!this.#limit.acquire(claim)) claim.evict();
  }

  #release({ claim, timer }: Connection): void {
    clearTimeout(timer);
    this.#limit.release(claim);
    this.#overflow.release(claim);
  }
}
