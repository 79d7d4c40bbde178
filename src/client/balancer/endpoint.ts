// The load balancer's state for one instance: latency, failures and requests in flight.
import { hashText } from '../../shared/text/text-hash.ts';
import type { Instance } from '../discovery/instance.ts';
import { Breaker } from './breaker.ts';
import { Latency } from './latency.ts';

/** Slow start: a new instance's share grows from 10% to 100% over this time. */
const SLOW_START_MS = 10_000;
const INITIAL_WEIGHT_FRACTION = 0.1;
/** How long a failed request counts against an instance. */
const PENALTY_MS = 5000;

/** Endpoint state is keyed by id and address, so it survives other changes to the instance. */
export const keyOf = ({ id, host, port }: Instance): string => `${id} ${host} ${port}`;

export class Endpoint {
  /** The current record. */
  instance: Instance;
  /** The `keyOf` of every record of this endpoint. */
  readonly key: string;
  inFlight = 0;
  /** How many of `inFlight` are idle connections, which delay no drain. */
  idle = 0;
  /** The requests that were interrupted since the last response. */
  interruptions = 0;
  /** The instance has refused this client's latest connection, or was unreachable. */
  hasRefused = false;
  /** Hash of host and port, for session affinity. */
  readonly addressHash: number;
  readonly latency = new Latency();
  /**
   * How many requests this instance is short of its share by weight. Negative if it has had more
   * than its share.
   */
  credit = 0;
  breaker = new Breaker();
  /** Maintained by EndpointGroups. */
  indexInGroup = 0;
  readonly #addedAtMs: number;
  /** The number of requests waiting for the start of a response. */
  #waiting = 0;
  /** The start of the current period in which requests have been waiting without any response. */
  #stalledSinceMs = 0;
  #failedAtMs = Number.NEGATIVE_INFINITY;

  /** Slow start begins at `addedAtMs`. The initial instances skip it by passing -Infinity. */
  constructor(instance: Instance, addedAtMs: number) {
    this.instance = instance;
    this.key = keyOf(instance);
    this.addressHash = hashText(`${instance.host} ${instance.port}`);
    this.#addedAtMs = addedAtMs;
  }

  /** Updates the record. A new generation is a new process, so it gets a new breaker. */
  update(instance: Instance): void {
    if (instance.generation !== this.instance.generation) this.breaker = new Breaker();
    this.instance = instance;
  }

  beginWait(nowMs: number): void {
    if (this.#waiting === 0) this.#stalledSinceMs = nowMs;
    this.#waiting += 1;
  }

  /** Ends a request's wait: with a response at `respondedAtMs`, or without one if undefined. */
  endWait(respondedAtMs?: number): void {
    this.#waiting -= 1;
    this.#stalledSinceMs = respondedAtMs ?? this.#stalledSinceMs;
  }

  recordFailure(nowMs: number): void {
    this.#failedAtMs = nowMs;
  }

  hasFailedRecently(nowMs: number): boolean {
    return nowMs < this.#failedAtMs + PENALTY_MS;
  }

  /** Whether a request is waiting for the start of its response. */
  get isWaiting(): boolean {
    return this.#waiting > 0;
  }

  /**
   * The time without a response while several requests are waiting. 0 for a single request, which
   * may just be slow.
   */
  stalledMs(nowMs: number): number {
    return this.#waiting > 1 ? nowMs - this.#stalledSinceMs : 0;
  }

  get weight(): number {
    return Math.max(1, this.instance.weight);
  }

  /** The fraction of its share that the instance gets during slow start; 1 afterwards. */
  slowStartFactor(nowMs: number): number {
    const ageMs = nowMs - this.#addedAtMs;
    return ageMs >= SLOW_START_MS ? 1 : Math.max(INITIAL_WEIGHT_FRACTION, ageMs / SLOW_START_MS);
  }
}
