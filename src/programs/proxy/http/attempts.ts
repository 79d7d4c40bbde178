// The attempts of one request: picks an instance, obtains a connection, and retries where allowed.
import type { Instance, ServiceCaller, Picked } from '../../../client/index.ts';
import type { Affinity } from '../affinity.ts';
import { connectTo, MAX_OTHER_INSTANCES, reportConnectError } from '../dial.ts';
import { Hold } from '../hold.ts';
import type { OwnConnections, Pool } from './pool.ts';
import { Upstream } from './upstream.ts';
import type { Route } from '../route.ts';

export interface AttemptsParts {
  readonly route: Route;
  readonly pool: Pool;
  /** How long one instance may take to accept a connection. */
  readonly connectMs: number;
  readonly affinity: Affinity | undefined;
}

export class Attempts {
  /** The connection of the current attempt. Undefined while connecting and after `release`. */
  upstream: Upstream | undefined;
  /**
   * The instance of the current attempt. A drain of that instance waits for `finish` or `cancel`.
   */
  picked: Picked | undefined;
  /** Set when no instance accepted a connection. */
  failure: { readonly error: unknown } | undefined;
  /** Set once the request has had to wait for a successor. It stays set after the wait. */
  hold: Hold | undefined;
  readonly #parts: AttemptsParts;
  readonly #key: string | undefined;
  readonly #owner: OwnConnections;
  readonly #isRetryable: boolean;
  readonly #notify: () => void;
  #attempts: ReturnType<ServiceCaller['tries']>;
  /** The record at the time of the pick. `picked` may later have that of a successor. */
  #instance: Instance | undefined;
  #connecting: Upstream | undefined;
  #isCancelled = false;

  /**
   * Starts the first attempt. `notify` is called when an attempt connects or fails, and on activity
   * of its connection, never synchronously.
   */
  constructor(
    parts: AttemptsParts,
    owner: OwnConnections,
    key: string | undefined,
    isRetryable: boolean,
    notify: () => void,
  ) {
    this.#parts = parts;
    this.#key = key;
    this.#owner = owner;
    this.#isRetryable = isRetryable;
    this.#notify = notify;
    const { balancer } = parts.route;
    this.#attempts = balancer.tries(MAX_OTHER_INSTANCES, key);
    const picked = balancer.picker.pick(undefined, key);
    if (picked !== undefined) this.#begin(this.#attempts.recordAttempt(picked));
    else this.#notifyAfter(balancer.hasList ? this.#waitForInstance(false) : this.#waitForList());
  }

  /** Retries on a new connection to the same instance, which is not counted as having failed. */
  reconnect(): void {
    this.release(false);
    this.#parts.route.retries += 1;
    if (this.picked !== undefined) this.#notifyAfter(this.#connect(this.picked));
  }

  /** Retries on another instance. Returns false if there is none or the retry budget is spent. */
  retry(): boolean {
    // `true`: the request was sent, so the retry uses the retry budget.
    const next = this.#attempts.another(true);
    if (next === undefined) return false;
    this.release(false);
    this.#failOver(next);
    return true;
  }

  /** Returns the connection to the pool, or closes it. */
  release(isReusable: boolean): void {
    const { upstream } = this;
    this.upstream = undefined;
    if (upstream === undefined) return;
    if (isReusable && this.#instance !== undefined)
      this.#parts.pool.release(this.#instance, this.#owner, upstream);
    else upstream.destroy();
  }

  /** Ends the attempt. The load balancer records the outcome already reported through `picked`. */
  finish(): void {
    this.picked?.[Symbol.dispose]();
    this.picked = undefined;
  }

  /** Cancels the attempt on behalf of the client, without counting an instance failure. */
  cancel(): void {
    this.#isCancelled = true;
    if (this.hold?.isActive === true) this.hold.cancel();
    this.#connecting?.socket.destroy(new Error('the request was cancelled'));
    this.release(false);
    this.picked?.cancel();
    this.picked = undefined;
  }

  /** This is no hold, which a client's half-close would cancel. */
  async #waitForList(): Promise<void> {
    const { balancer } = this.#parts.route;
    await balancer.awaitList();
    if (this.#isCancelled) return;
    const picked = balancer.picker.pick(undefined, this.#key);
    if (picked === undefined) this.#notifyAfter(this.#waitForInstance(false));
    else this.#begin(this.#attempts.recordAttempt(picked));
  }

  async #waitForInstance(wasTried: boolean): Promise<void> {
    const { route } = this.#parts;
    const hold = route.balancer.isWaiting ? new Hold(route, this.#notify) : undefined;
    this.hold = hold;
    const picked = hold ? await hold.pick(this.#key, wasTried) : route.balancer.pick(this.#key);
    if (this.#isCancelled) picked.cancel();
    else this.#begin(this.#attempts.recordAttempt(picked));
  }

  #failOver(next: Picked): void {
    this.finish();
    this.#parts.route.retries += 1;
    this.#begin(next);
  }

  #begin(picked: Picked): void {
    this.picked = picked;
    this.#instance = picked.instance;
    const pooled = this.#parts.pool.take(picked.instance, this.#owner, this.#isRetryable);
    if (pooled === undefined) this.#notifyAfter(this.#connect(picked));
    else this.#use(pooled);
  }

  async #connect(picked: Picked): Promise<void> {
    const upstream = new Upstream();
    this.#connecting = upstream;
    const failure = await connectTo(upstream.socket, picked, this.#parts.connectMs);
    this.#connecting = undefined;
    if (this.#isCancelled) return upstream.destroy();
    if (failure === undefined) return this.#use(upstream);
    reportConnectError(picked, failure);
    const next = this.#attempts.another(false);
    if (next !== undefined) return this.#failOver(next);
    const { balancer } = this.#parts.route;
    if (!balancer.isWaiting) throw failure;
    this.finish();
    // A successor may have the id and address of an instance that was tried.
    this.#attempts = balancer.tries(MAX_OTHER_INSTANCES, this.#key);
    this.#notifyAfter(this.#waitForInstance(true));
  }

  #use(upstream: Upstream): void {
    this.upstream = upstream;
    upstream.onActivity = this.#notify;
  }

  #notifyAfter(step: Promise<void>): void {
    step.then(this.#notify, (error: unknown) => {
      this.failure = { error };
      this.#notify();
    });
  }
}
