// The application's handle on a service: discovery, load balancing and change streams.
import type { ServiceCaller } from '../adapters/caller.ts';
import type { Affinity } from '../balancer/affinity.ts';
import type { Picked } from '../balancer/picked.ts';
import type { PolicyName } from '../balancer/policies.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import { checkOptions } from '../core/options/option-names.ts';
import { streamChanges, type ChangesOptions, type ServiceChange } from './changes.ts';
import type { AskOptions } from './read-once.ts';
import { type Explanation, fetchExplanation } from './explanation.ts';
import type { Instance } from './instance.ts';
import type { Freshness, ReadyOptions, ServiceView } from './service-view.ts';

export interface ServiceOptions {
  /** Default: the client's namespace. */
  readonly namespace?: string;
  /** Only instances that have all of these tags. */
  readonly tags?: readonly string[];
  /**
   * Sends requests to a named port, such as `metrics` for `ports: { metrics: 9100 }`. Instances
   * without it are excluded. Default: the main port.
   */
  readonly port?: string;
  /** The load-balancing policy. Default: `balanced`, by weight while avoiding slow instances. */
  readonly policy?: PolicyName;
  /**
   * Session affinity by consistent hashing of the calling host's name (`'source'`), a request
   * header or a cookie. Requests without that header or cookie follow `policy`.
   */
  readonly affinity?: Affinity;
  /**
   * The client's zone. Instances in it are preferred while they have enough capacity. Default: no
   * zone preference.
   */
  readonly zone?: string;
  /** The URL scheme that `fetch` uses. Default: `http`. */
  readonly protocol?: 'http' | 'https';
  /** The time limit of a call, or 0 for none. Default: the service's call policy. */
  readonly timeoutMs?: number | undefined;
  /** The attempts of a call, including the first. Default: the service's call policy. */
  readonly maxAttempts?: number | undefined;
}

export interface PickOptions {
  /** Affinity key: picks with the same key get the same instance while it is available. */
  readonly key?: string;
}

/** @internal */
export interface ServiceParts {
  readonly view: ServiceView;
  readonly caller: ServiceCaller;
  readonly api: RegistryApi;
  readonly tags: readonly string[];
  readonly closed: AbortSignal;
}

/** A watched service: its cached instances, load balancing and changes. See `Rollcall.service`. */
export class Service {
  readonly #parts: ServiceParts;

  /** @internal */
  constructor(parts: ServiceParts) {
    this.#parts = parts;
  }

  get name(): string {
    return this.#parts.view.name;
  }

  /**
   * The cached list of instances that receive traffic. Empty until the registry first responds; see
   * `ready`.
   */
  get instances(): readonly Instance[] {
    return this.#parts.view.instances;
  }

  get freshness(): Freshness {
    return this.#parts.view.freshness;
  }

  /** The number of requests that wait for the successor of a restarting instance, at most 10,000. */
  get heldRequests(): number {
    return this.#parts.caller.held;
  }

  /**
   * Resolves once `min` instances (default 1) receive traffic. Rejects with the signal's reason, or
   * with a ClientError if the registry rejects the watch.
   */
  ready(options: ReadyOptions = {}): Promise<void> {
    checkOptions(options, { min: true, signal: true });
    return this.#parts.view.ready(options);
  }

  /** Summarizes the instances and why some receive no traffic, in one line, from the cache. */
  explain(): string {
    return this.#parts.caller.explain();
  }

  /**
   * Fetches an explanation for each instance that receives no traffic: why, since when, and the
   * remedy. Includes instances that only this client excludes. Rejects with a ClientError if no
   * node responds.
   */
  async explainInstances(options: AskOptions = {}): Promise<Explanation> {
    const { api, view, caller, closed } = this.#parts;
    const subject = { namespace: view.namespace, service_name: view.name };
    const result = await fetchExplanation(api, closed, subject, options);
    const ids = new Set(result.reasons.map(({ id }) => id));
    const excluded = caller.ownReasons.filter(({ id }) => !ids.has(id));
    return { ...result, reasons: [...result.reasons, ...excluded] };
  }

  /**
   * Picks an instance for one request of any protocol: `using it = payment.pick()`. Call
   * `it.fail(error)` if the request fails. Throws NoInstanceError if no instance is available.
   */
  pick(options: PickOptions = {}): Picked {
    checkOptions(options ?? {}, { key: true });
    const { caller } = this.#parts;
    const key = options?.key;
    if (typeof key === 'string') return caller.pick(key);
    if (key !== undefined) throw new TypeError('key: must be a string');
    return caller.pick(caller.keyOf(() => undefined));
  }

  /**
   * A load-balanced `fetch`: `payment.fetch('/charge')`. A request that never reached an instance
   * is retried on another; one that did is retried only if it is idempotent. Rejects like the
   * built-in fetch, or with NoInstanceError.
   */
  readonly fetch = (input: string | URL | Request, init?: RequestInit): Promise<Response> =>
    this.#parts.caller.fetch(input, init);

  /**
   * Yields every change in order, across reconnects and node failures. Throws a ClientError if
   * `from` is invalid or belongs to another service.
   */
  changes(options: ChangesOptions = {}): AsyncGenerator<ServiceChange, void, undefined> {
    checkOptions(options, { from: true, signal: true });
    const { api, view, tags, closed } = this.#parts;
    const { namespace, name } = view;
    return streamChanges(api, { namespace, name, tags }, options, closed);
  }
}
