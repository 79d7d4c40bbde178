// One proxied service: its load balancer, failure state and counters.
import type { Socket } from 'node:net';
import type { ServiceCaller } from '../../client/index.ts';
import type { Connections } from './connections.ts';
import type { RouteName, EmitEvent } from './events.ts';
import type { Shares } from './shares.ts';

/** What the services of a proxy share. */
export interface Resources {
  readonly connections: Connections;
  /** The input of held requests. */
  readonly heldBytes: Shares;
  /** The same, with the lower limit at which reading pauses. */
  readonly readBytes: Shares;
}

/** The failure state and counters of a service, or of a listener that routes by host name. */
export class RouteStatus {
  readonly name: RouteName;
  readonly #emit: EmitEvent;
  #isFailing = false;
  /** Client connections accepted since the proxy started. */
  connections = 0;
  /** Connections (requests in HTTP mode) that no instance accepted. */
  failed = 0;
  /** Requests that an instance responded to. HTTP mode only. */
  requests = 0;
  /** Retries after a failed attempt. HTTP mode only. */
  retries = 0;

  constructor(name: RouteName, emit: EmitEvent) {
    this.name = name;
    this.#emit = emit;
  }

  /** Whether the last instance has left, and requests are held for a successor. */
  get isWaiting(): boolean {
    return false;
  }

  recordSuccess(): void {
    if (!this.#isFailing) return;
    this.#isFailing = false;
    this.#emit({ kind: 'served-again', route: this.name });
  }

  recordFailure(error: unknown): void {
    this.failed += 1;
    if (this.#isFailing) return;
    this.#isFailing = true;
    this.#emit({ kind: 'failing', route: this.name, error });
  }
}

export class Route extends RouteStatus {
  /** The owner of a share. A service's ports have one together. */
  readonly key: string;
  readonly resources: Resources;
  readonly #createBalancer: () => ServiceCaller;
  #balancer: ServiceCaller | undefined;

  constructor(
    name: RouteName,
    createBalancer: () => ServiceCaller,
    resources: Resources,
    emit: EmitEvent,
  ) {
    super(name, emit);
    this.key = `${name.namespace}/${name.service}`;
    this.resources = resources;
    this.#createBalancer = createBalancer;
  }

  /** Counts a client's connection for this service. Returns the reason if there is no room. */
  admit(client: Socket): string | undefined {
    if (this.resources.connections.assign(client, this.key)) return undefined;
    const reason = `${this.name.service} already uses its share of the proxy's --max-connections`;
    this.recordFailure(new Error(reason));
    return reason;
  }

  /** The service's load balancer and retry budget. The first access starts the service's watch. */
  get balancer(): ServiceCaller {
    this.#balancer ??= this.#createBalancer();
    return this.#balancer;
  }

  override get isWaiting(): boolean {
    return this.#balancer?.isWaiting === true;
  }

  /** The number of requests and connections that are held. */
  get held(): number {
    return this.#balancer?.held ?? 0;
  }

  get isWatched(): boolean {
    return this.#balancer !== undefined;
  }

  /**
   * Starts the watch before the first client arrives, so that the proxy sees a restart begin and
   * knows the instances if the registry becomes unavailable.
   */
  watch(): void {
    this.#balancer ??= this.#createBalancer();
  }
}

/**
 * Maximum number of services watched eagerly. Further services are watched from their first
 * connection, since few hosts call that many.
 */
export const MAX_WATCHED = 256;

/**
 * How long a route outlives its service. A service that is being replaced, or whose instances all
 * expired, may return.
 */
export const KEEP_ROUTE_MS = 60_000;
