// One proxied service: its load balancer, failure state and counters.
import type { ServiceCaller } from '../../client/index.ts';
import type { RouteName, EmitEvent } from './events.ts';

export class Route {
  readonly name: RouteName;
  readonly #emit: EmitEvent;
  readonly #createBalancer: () => ServiceCaller;
  #balancer: ServiceCaller | undefined;
  #isFailing = false;
  /** Client connections accepted since the proxy started. */
  connections = 0;
  /** Connections (requests in HTTP mode) that no instance accepted. */
  failed = 0;
  /** Requests that an instance responded to. HTTP mode only. */
  requests = 0;
  /** Retries after a failed attempt. HTTP mode only. */
  retries = 0;

  constructor(name: RouteName, createBalancer: () => ServiceCaller, emit: EmitEvent) {
    this.name = name;
    this.#createBalancer = createBalancer;
    this.#emit = emit;
  }

  /** The service's load balancer and retry budget. The first access starts the service's watch. */
  get balancer(): ServiceCaller {
    this.#balancer ??= this.#createBalancer();
    return this.#balancer;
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
