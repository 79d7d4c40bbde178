// A load-balancing proxy that gives service discovery to clients without registry support.
import type { Server } from 'node:net';
import type { ClientRuntime, PolicyName, Rollcall } from '../../client/index.ts';
import { deferred } from '../../shared/lib/deferred.ts';
import { type Affinity, affinityOption } from './affinity.ts';
import { Connections } from './connections.ts';
import type { ListenAddress, RouteName, EmitEvent } from './events.ts';
import { HttpServer } from './http-server.ts';
import { Listener } from './listener.ts';
import { Route } from './route.ts';
import { type ServerParts, tcpServer } from './tcp-server.ts';
import { PolicyServer } from './policy-server.ts';

export interface ProxyOptions extends Pick<ServerParts, 'inactivityMs' | 'reuse'> {
  /** The registry client. The proxy does not close it. */
  readonly client: Rollcall;
  readonly runtime: ClientRuntime;
  readonly policy: PolicyName;
  /** The clients' zone. Instances in this zone are preferred. */
  readonly zone: string | undefined;
  /** How long one instance may take to accept a connection. */
  readonly connectMs: number;
  readonly maxConnections: number;
  /**
   * If true, parses HTTP and balances each request. If false, balances each connection. If
   * undefined, the protocol in the service's call policy decides.
   */
  readonly http: boolean | undefined;
  /** Override the services' call policies. */
  readonly callTimeoutMs?: number | undefined;
  readonly maxAttempts?: number | undefined;
  /** Session affinity. Without `http`, only `source` applies. */
  readonly affinity?: Affinity | undefined;
  readonly emit: EmitEvent;
}

/**
 * Maximum number of services watched eagerly. Further services are watched from their first
 * connection, since few hosts call that many.
 */
const MAX_WATCHED = 256;

export class Proxy {
  readonly #options: ProxyOptions;
  readonly #connections: Connections;
  readonly #listeners = new Set<Listener>();
  /** Resolves once any listener accepts connections. */
  readonly #opened = deferred<void>();

  constructor(options: ProxyOptions) {
    this.#options = options;
    this.#connections = new Connections(options.maxConnections, options.emit);
  }

  get routes(): readonly Route[] {
    return [...this.#listeners].map(({ route }) => route);
  }

  get openConnections(): number {
    return this.#connections.size;
  }

  /** Serves the service at `at` until the returned listener is closed. */
  open(name: RouteName, at: ListenAddress): Listener {
    const { client, runtime, policy, zone, affinity, emit } = this.#options;
    const { namespace, service, port } = name;
    const lbOptions = {
      namespace,
      policy,
      timeoutMs: this.#options.callTimeoutMs,
      maxAttempts: this.#options.maxAttempts,
      ...(zone && { zone }),
      ...(port && { port }),
      ...affinityOption(affinity),
    };
    const route = new Route(name, () => client.caller(service, lbOptions), emit);
    // Start the watch now, so that the instances are known if the registry becomes unavailable.
    // `explain` is called only for that side effect.
    if (this.#listeners.size < MAX_WATCHED) route.balancer.explain();
    const create = (): Server => this.#serverFor(route);
    const onClose = (): void => void this.#listeners.delete(listener);
    const onOpen = (): void => this.#opened.resolve();
    const listener = new Listener({ route, at, create, runtime, emit, onOpen, onClose });
    this.#listeners.add(listener);
    return listener;
  }

  /**
   * Resolves once every listener has tried to bind, at least one (if there are any) accepts
   * connections, and the instances are loaded. Also resolves when the signal is aborted. Rejects
   * with a ClientError if the registry rejects a watch.
   */
  async ready(signal: AbortSignal): Promise<void> {
    const listeners = [...this.#listeners];
    await Promise.all(listeners.map(({ firstAttempt }) => firstAttempt));
    signal.addEventListener('abort', () => this.#opened.resolve(), { once: true });
    if (listeners.length > 0 && !signal.aborted) await this.#opened.promise;
    const watched = listeners.slice(0, MAX_WATCHED);
    try {
      await Promise.all(watched.map(({ route }) => route.balancer.ready({ min: 0, signal })));
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /**
   * Graceful shutdown: stops accepting connections and waits up to `timeoutMs` for open ones to
   * close. Resolves with the number of connections that had to be reset.
   */
  async shutDown(timeoutMs: number): Promise<number> {
    for (const listener of this.#listeners) listener.close();
    const finished = new AbortController();
    const deadline = this.#options.runtime.sleep(timeoutMs, finished.signal);
    const remaining = await this.#connections.end(deadline);
    finished.abort();
    return remaining;
  }

  #serverFor(route: Route): Server {
    const { http, runtime } = this.#options;
    const parts = { ...this.#options, connections: this.#connections };
    const createHttp = (): Server => new HttpServer(route, parts, () => runtime.now());
    if (http === true) return createHttp();
    const tcp = tcpServer(route, parts);
    // The policy states only the main port's protocol.
    return http === false || route.name.port ? tcp : new PolicyServer(route, tcp, createHttp);
  }
}
