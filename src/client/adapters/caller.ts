// The client-side state for calling one service: load balancer and retry budget.
import { type Affinity, affinityKey, type HeaderLookup } from '../balancer/affinity.ts';
import { Picker } from '../balancer/picker.ts';
import type { Picked } from '../balancer/picked.ts';
import type { PolicyName } from '../balancer/policies.ts';
import type { Reason } from '../discovery/explanation.ts';
import type { ReadyOptions, ServiceView } from '../discovery/service-view.ts';
import { NoInstanceError } from '../core/errors/no-instance-error.ts';
import type { ClientRuntime } from '../core/runtime.ts';
import { exclusionReason } from './exclusions.ts';
import { RetryBudget } from './retry-budget.ts';
import { headersOf, serviceFetch } from './service-fetch.ts';
import { Attempts } from './attempts.ts';

export interface CallerParts {
  readonly view: ServiceView;
  readonly runtime: ClientRuntime;
  readonly policy: PolicyName;
  readonly affinity: Affinity | undefined;
  readonly zone: string | undefined;
  readonly protocol: 'http' | 'https';
  readonly timeoutMs: number | undefined;
  readonly maxAttempts: number | undefined;
}

/** The longest wait for the registry's first response. Later calls use the cached list. */
const FIRST_RESPONSE_MS = 5000;

/**
 * The client-side load balancer of one service: picks instances and tracks retries, but sends no
 * requests itself. Returned by `Rollcall.caller`.
 */
export class ServiceCaller {
  readonly #parts: CallerParts;
  #picker: Picker | undefined;
  readonly #budget: RetryBudget;

  constructor(parts: CallerParts) {
    this.#parts = parts;
    this.#budget = new RetryBudget(parts.runtime.now());
  }

  /** Created lazily, since many applications only read instance lists. */
  get picker(): Picker {
    this.#picker ??= new Picker(this.#parts);
    return this.#picker;
  }

  /** The time limit of a call, from the options or the call policy; 0 for none. */
  get timeoutMs(): number {
    return this.#parts.timeoutMs ?? this.#parts.view.callPolicy.timeoutMs;
  }

  /** From the options or the call policy; 0 for the default. */
  get maxAttempts(): number {
    return this.#parts.maxAttempts ?? this.#parts.view.callPolicy.maxAttempts;
  }

  /** The protocol that the call policy states for the main port, or ''. */
  get statedProtocol(): string {
    return this.#parts.view.callPolicy.protocol;
  }

  /** Summarizes the instances and why some receive no traffic, in one line. */
  explain(): string {
    return this.#parts.view.explain(this.#picker?.remarks);
  }

  /** Why this client excludes instances that the registry lists as healthy. */
  get ownReasons(): readonly Reason[] {
    return [...this.#parts.view.leftOut, ...(this.#picker?.leftOut ?? [])].map(exclusionReason);
  }

  /** Resolves once instances are available. */
  ready(options?: ReadyOptions): Promise<void> {
    return this.#parts.view.ready(options);
  }

  /** Whether the last instance has left or crashed, and no successor has taken the requests yet. */
  get isWaiting(): boolean {
    return this.#parts.view.restart.isOn;
  }

  /** See `RestartWait.epoch`. @internal */
  get epoch(): number {
    return this.#parts.view.restart.epoch;
  }

  /** The number of requests that wait for a successor. */
  get held(): number {
    return this.#parts.view.restart.held;
  }

  /** Whether requests are routed by an affinity key. */
  get hasAffinity(): boolean {
    return this.#parts.affinity !== undefined;
  }

  /** The affinity key of a request with these headers, if it has one. */
  keyOf(header: HeaderLookup): string | undefined {
    const { affinity } = this.#parts;
    return affinity === undefined ? undefined : affinityKey(affinity, header);
  }

  /** Picks an instance for one request. Throws NoInstanceError if none is available. */
  pick(key?: string): Picked {
    const picked = this.picker.pick(undefined, key);
    if (picked !== undefined) return picked;
    throw new NoInstanceError(this.#parts.view.name, this.explain());
  }

  /**
   * Picks the instance for a request's first attempt. Like `pick`, but waits up to 5 s if the
   * registry has not sent the instance list yet, and for the successor of a restarting instance.
   */
  async first(signal?: AbortSignal, key?: string): Promise<Picked> {
    const picked = this.picker.pick(undefined, key);
    if (picked !== undefined) return picked;
    if (this.hasList || this.isWaiting) return this.#hold(signal, key, false);
    await this.awaitList(signal);
    return this.pick(key);
  }

  /** Whether the registry has sent the instance list. @internal */
  get hasList(): boolean {
    return this.#parts.view.freshness.revision !== '';
  }

  /** Waits up to 5 s for the registry's first response. @internal */
  async awaitList(signal?: AbortSignal): Promise<void> {
    const { view, runtime } = this.#parts;
    const stop = new AbortController();
    const signals = signal === undefined ? [stop.signal] : [stop.signal, signal];
    const timeout = runtime.sleep(FIRST_RESPONSE_MS, stop.signal);
    const firstResponse = view.ready({ min: 0, signal: AbortSignal.any(signals) });
    try {
      await Promise.race([firstResponse, timeout]);
    } catch {
      // If the registry rejected the watch, `pick` throws with the reason.
      signal?.throwIfAborted();
    } finally {
      stop.abort();
    }
  }

  /**
   * Like `pick`, for an unsent request whose last attempt has failed. While `isWaiting`, holds it
   * first, even beside an instance on probation. Rejects with the signal's reason.
   */
  successor(signal?: AbortSignal, key?: string): Promise<Picked> {
    return this.#hold(signal, key, true);
  }

  /** Holds requests as in a restart, unless an instance takes one sooner. @internal */
  expectStart(): void {
    this.#parts.view.expectStart();
  }

  async #hold(
    signal: AbortSignal | undefined,
    key: string | undefined,
    wasTried: boolean,
  ): Promise<Picked> {
    const { restart, name } = this.#parts.view;
    const turn = await restart.hold(signal, wasTried);
    if (turn === undefined) {
      // Too many requests are held.
      if (restart.isOn) throw new NoInstanceError(name, this.explain());
      return this.pick(key);
    }
    const picked = this.picker.pick(undefined, key);
    if (picked !== undefined) return Object.assign(picked, { turn });
    // The successor has left in the same batch of messages that listed it.
    turn.failed();
    return this.#hold(signal, key, true);
  }

  /**
   * Creates the tracker of one request's attempts, which picks the instances for its retries.
   * `maxUnsent` limits the retries while the request has not been sent.
   */
  tries(maxUnsent?: number, key?: string): Attempts {
    const { picker } = this;
    const now = (): number => this.#parts.runtime.now();
    return new Attempts({
      picker,
      budget: this.#budget,
      now,
      maxUnsent,
      key,
      maxAttempts: () => this.maxAttempts,
    });
  }

  fetch(input: string | URL | Request, init?: RequestInit): Promise<Response> {
    const { view, protocol, runtime } = this.#parts;
    const key = this.keyOf((name) => headersOf(input, init).get(name) ?? undefined);
    const parts = {
      name: view.name,
      protocol,
      attempts: this.tries(undefined, key),
      now: () => runtime.now(),
      // A signal replaces the call policy's timeout, but not the caller's own.
      timeoutMs: () => (init?.signal ? (this.#parts.timeoutMs ?? 0) : this.timeoutMs),
      pickFirst: (signal: AbortSignal | undefined) => this.first(signal, key),
      isWaiting: () => this.isWaiting,
      pickSuccessor: (signal: AbortSignal | undefined) => this.successor(signal, key),
    };
    return serviceFetch(parts, input, init);
  }
}
