// Listens on one address for clients. A bind failure is reported once and retried until it succeeds.
import type { Server } from 'node:net';
import type { ClientRuntime } from '../../client/index.ts';
import type { ListenAddress, EmitEvent } from './events.ts';
import { addOwnAddress } from './own-addresses.ts';
import type { RouteStatus } from './route.ts';

const RETRY_MS = 5000;
/** Large enough for a burst of connections, such as after a pause of this process. */
const BACKLOG = 4096;

export interface ListenerParts {
  readonly route: RouteStatus;
  readonly at: ListenAddress;
  readonly create: () => Server;
  readonly runtime: ClientRuntime;
  readonly emit: EmitEvent;
  /** Called once the listener accepts connections. */
  readonly onOpen: () => void;
  readonly onClose: () => void;
}

export class Listener {
  readonly #parts: ListenerParts;
  readonly #closed = new AbortController();
  #server: Server | undefined;
  /** Resolves after the first bind attempt. */
  readonly firstAttempt: Promise<void>;

  constructor(parts: ListenerParts) {
    this.#parts = parts;
    this.firstAttempt = new Promise((resolve) => void this.#run(resolve));
  }

  get isWaiting(): boolean {
    return this.#parts.route.isWaiting;
  }

  /** Stops listening. Accepted connections stay open. */
  close(): void {
    if (this.#closed.signal.aborted) return;
    this.#closed.abort();
    const { route, at, emit, onClose } = this.#parts;
    onClose();
    if (this.#server === undefined) return;
    this.#server.close();
    emit({ kind: 'closed', route: route.name, at });
  }

  async #run(onAttempt: () => void): Promise<void> {
    const { route, at, create, runtime, emit, onOpen } = this.#parts;
    const { signal } = this.#closed;
    let isReported = false;
    while (!signal.aborted) {
      const server = create();
      try {
        const port = await listen(server, at);
        if (signal.aborted) return void server.close();
        this.#server = server;
        server.once('close', addOwnAddress({ host: at.host, port }));
        // Accept errors such as EMFILE are transient, so the server keeps listening.
        server.on('error', (error) => route.recordFailure(error));
        emit({ kind: 'listening', route: route.name, at: { host: at.host, port } });
        onOpen();
        return onAttempt();
      } catch (error) {
        if (!isReported) emit({ kind: 'not-listening', route: route.name, at, error });
        isReported = true;
        onAttempt();
      }
      await runtime.sleep(RETRY_MS, signal);
    }
  }
}

/** Resolves with the bound port, which the OS chooses if `port` is 0. */
function listen(server: Server, { host, port }: ListenAddress): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port, exclusive: true, backlog: BACKLOG }, () => {
      server.off('error', reject);
      const bound = server.address();
      resolve(typeof bound === 'object' && bound !== null ? bound.port : port);
    });
  });
}
