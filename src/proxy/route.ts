// One proxied service: its load balancer, failure state and counters.
import type { ServiceCaller } from '../client/index.ts';
import type { RouteName, EmitEvent } from './events.ts';

export class Route {
  readonly name: RouteName;
  readonly #emit: EmitEvent;
  readonly #createCaller: () => ServiceCaller;
  #caller: ServiceCaller | undefined;
  #isFailing = false;
  /** Client connections accepted since the proxy started. */
  connections = 0;
  /** Connections (requests in HTTP mode) that no instance accepted. */
  failed = 0;
  /** Requests that an instance responded to. HTTP mode only. */
  requests = 0;
  /** Retries after a failed attempt. HTTP mode only. */
  repeated = 0;

  constructor(name: RouteName, createCaller: () => ServiceCaller, emit: EmitEvent) {
    this.name = name;
    this.#createCaller = createCaller;
    this.#emit = emit;
  }

  /** The service's load balancer and retry budget. The first access starts the service's watch. */
  get caller(): ServiceCaller {
    this.#caller ??= this.#createCaller();
    return this.#caller;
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
