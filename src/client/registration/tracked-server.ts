// The state that all registrations of one server share: its connections, and a hook on `close()`.
import type { Server } from 'node:net';
import { finishesWithin, processSingleton } from '../core/process.ts';
import { Connections } from './connections.ts';
import { isServer, type OtherServer } from './server-address.ts';

export interface ServerRegistration {
  /** The server has stopped listening. Resolves once the instance is deregistered. */
  onServerClosing(): Promise<void>;
}

/**
 * The longest that the callback of `server.close()` is delayed for the deregistration. Such
 * callbacks often exit the process.
 */
const CALLBACK_DELAY_MS = 1000;

const trackedServers = (): WeakMap<object, TrackedServer> =>
  processSingleton('servers.v1', () => new WeakMap());

export class TrackedServer {
  /** Undefined for a server that is not one of Node's. */
  readonly connections: Connections | undefined;
  readonly #server: Server | OtherServer;
  readonly #registrations = new Set<ServerRegistration>();
  /** Registrations that still need the server to be open. */
  readonly #users = new Set<ServerRegistration>();
  readonly #unhook: (() => void) | undefined;

  static attach(server: Server | OtherServer, registration: ServerRegistration): TrackedServer {
    const tracked = trackedServers().getOrInsertComputed(server, () => new TrackedServer(server));
    tracked.add(registration);
    return tracked;
  }

  private constructor(server: Server | OtherServer) {
    this.#server = server;
    if (!isServer(server)) return;
    this.connections = new Connections(server);
    this.#unhook = this.#hookClose(server);
  }

  add(registration: ServerRegistration): void {
    this.#registrations.add(registration);
    this.#users.add(registration);
  }

  /** Gives up the use of the server. Returns true for the last user, which has to close it. */
  release(registration: ServerRegistration): boolean {
    return this.#users.delete(registration) && this.#users.size === 0;
  }

  detach(registration: ServerRegistration): void {
    this.#users.delete(registration);
    if (!this.#registrations.delete(registration) || this.#registrations.size > 0) return;
    trackedServers().delete(this.#server);
    this.connections?.dispose();
    this.#unhook?.();
  }

  /**
   * Wraps `server.close()` to start the deregistration. The 'close' event would be too late: it
   * fires only after the last connection has ended.
   */
  #hookClose(server: Server): () => void {
    // oxlint-disable-next-line typescript/unbound-method -- called with its server below
    const original = server.close;
    const hook: Server['close'] = (callback) => {
      const closing = [...this.#registrations].map((one) => one.onServerClosing());
      if (typeof callback !== 'function') return original.call(server, callback);
      const deregistered = finishesWithin(Promise.all(closing), CALLBACK_DELAY_MS);
      return original.call(server, (...result) => {
        // Outside the promise, so that an error in the callback stays an uncaught exception.
        void deregistered.then(() => process.nextTick(() => callback.apply(server, result)));
      });
    };
    server.close = hook;
    return () => {
      if (server.close === hook) server.close = original;
    };
  }
}
