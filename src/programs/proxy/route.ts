// One proxied service: its load balancer, failure state and counters.
import type { ServiceCaller } from '../../client/index.ts';
import type { RouteName, EmitEvent } from './events.ts';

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
  readonly #createBalancer: () => ServiceCaller;
  #balancer: ServiceCaller | undefined;

  constructor(name: RouteName, createBalancer: () => ServiceCaller, emit: EmitEvent) {
    super(name, emit);
    this.#createBalancer = createBalancer;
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
