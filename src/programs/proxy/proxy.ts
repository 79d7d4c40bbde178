// A load-balancing proxy that gives service discovery to clients without registry support.
import type { Server } from 'node:net';
import type { ClientRuntime, PolicyName, Rollcall, ServiceCaller } from '../../client/index.ts';
import { type Affinity, affinityOption } from './affinity.ts';
import { Connections } from './connections.ts';
import type { ListenAddress, RouteName, EmitEvent } from './events.ts';
import { MAX_HELD_BYTES, MAX_TOTAL_READ_BYTES } from './hold.ts';
import { HostRouter } from './discovery/host-router.ts';
import type { AttemptsParts } from './http/attempts.ts';
import { Pool } from './http/pool.ts';
import { fixedRouter } from './http/router.ts';
import { HttpServer } from './http/server.ts';
import { Listener } from './listener.ts';
import { MAX_WATCHED, type Resources, Route, type RouteStatus } from './route.ts';
import { Shares } from './shares.ts';
import { type ServerParts, tcpServer } from './tcp/server.ts';
import { PolicyServer } from './policy-server.ts';

export interface ProxyOptions extends Pick<ServerParts, 'inactivityMs'> {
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

export class Proxy {
  readonly #options: ProxyOptions;
  readonly #resources: Resources;
  readonly #listeners = new Map<Listener, RouteStatus>();
  #hostRouter: HostRouter | undefined;
  /** Resolves once any listener accepts connections. */
  readonly #opened = Promise.withResolvers<void>();

  constructor(options: ProxyOptions) {
    this.#options = options;
    const isShared = (): boolean => this.#listeners.size > 1 || this.#hostRouter !== undefined;
    this.#resources = {
      connections: new Connections(new Shares(options.maxConnections, isShared), options.emit),
      heldBytes: new Shares(MAX_HELD_BYTES, isShared),
      readBytes: new Shares(MAX_TOTAL_READ_BYTES, isShared),
    };
  }

  /** The counters of each service, and of the listeners that route by host name. */
  get routes(): readonly RouteStatus[] {
    return [...this.#services, ...(this.#hostRouter ? [this.#hostRouter.status] : [])];
  }

  get openConnections(): number {
    return this.#resources.connections.size;
  }

  /** Serves the service at `at` until the returned listener is closed. */
  open(name: RouteName, at: ListenAddress): Listener {
    const route = this.#createRoute(name);
    if (this.#listeners.size < MAX_WATCHED) route.watch();
    return this.#listen(route, at, () => this.#serverFor(route));
  }

  /** Creates the router for `openByHost`. The caller supplies it with the registry's services. */
  routeByHost(namespace: string): HostRouter {
    const { runtime, emit } = this.#options;
    const createTarget = (name: RouteName): AttemptsParts =>
      this.#createTarget(this.#createRoute(name));
    this.#hostRouter = new HostRouter({ namespace, createTarget, now: () => runtime.now(), emit });
    return this.#hostRouter;
  }

  /** Serves the router's services at `at`, in HTTP mode. */
  openByHost(router: HostRouter, at: ListenAddress): Listener {
    return this.#listen(router.status, at, () => new HttpServer(router, this.#serverParts));
  }

  /**
   * Resolves once every listener has tried to bind, at least one (if there are any) accepts
   * connections, and the instances are loaded. Also resolves when the signal is aborted. Rejects
   * with a ClientError if the registry rejects a watch.
   */
  async ready(signal: AbortSignal): Promise<void> {
    const listeners = [...this.#listeners.keys()];
    await Promise.all(listeners.map(({ firstAttempt }) => firstAttempt));
    signal.addEventListener('abort', () => this.#opened.resolve(), { once: true });
    if (listeners.length > 0 && !signal.aborted) await this.#opened.promise;
    const watched = this.#services.filter(({ isWatched }) => isWatched);
    try {
      await Promise.all(watched.map(({ balancer }) => balancer.ready({ min: 0, signal })));
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /**
   * Graceful shutdown: stops accepting connections and waits up to `timeoutMs` for open ones to
   * close. Resolves with the number of connections that had to be reset.
   */
  async shutDown(timeoutMs: number): Promise<number> {
    for (const listener of this.#listeners.keys()) listener.close();
    const finished = new AbortController();
    const deadline = this.#options.runtime.sleep(timeoutMs, finished.signal);
    const remaining = await this.#resources.connections.end(deadline);
    finished.abort();
    return remaining;
  }

  get #services(): readonly Route[] {
    const listening = [...this.#listeners.values()].filter((route) => route instanceof Route);
    return [...listening, ...(this.#hostRouter?.routes ?? [])];
  }

  get #serverParts(): ServerParts {
    return { ...this.#options, connections: this.#resources.connections };
  }

  #createRoute(name: RouteName): Route {
    const { client, policy, zone, affinity, emit } = this.#options;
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
    const createBalancer = (): ServiceCaller => {
      const balancer = client.caller(service, lbOptions);
      balancer.expectStart();
      return balancer;
    };
    return new Route(name, createBalancer, this.#resources, emit);
  }

  #createTarget(route: Route): AttemptsParts {
    const { runtime, connectMs, affinity } = this.#options;
    const pool = new Pool(
      () => route.balancer.picker,
      () => runtime.now(),
    );
    return { route, pool, connectMs, affinity };
  }

  #listen(route: RouteStatus, at: ListenAddress, create: () => Server): Listener {
    const { runtime, emit } = this.#options;
    const onClose = (): void => void this.#listeners.delete(listener);
    const onOpen = (): void => this.#opened.resolve();
    const listener = new Listener({ route, at, create, runtime, emit, onOpen, onClose });
    this.#listeners.set(listener, route);
    return listener;
  }

  #serverFor(route: Route): Server {
    const { http } = this.#options;
    const parts = this.#serverParts;
    const createHttp = (): Server => new HttpServer(fixedRouter(this.#createTarget(route)), parts);
    if (http === true) return createHttp();
    const tcp = tcpServer(route, parts);
    // The policy states only the main port's protocol.
    return http === false || route.name.port ? tcp : new PolicyServer(route, tcp, createHttp);
  }
}
