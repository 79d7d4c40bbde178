// What one caller has learnt of one instance: how quickly it answers, whether it fails, and how many requests it has right now.
import { hashText } from '../../lib/text-hash.ts';
import type { Instance } from '../discover/instance.ts';
import { Breaker } from './breaker.ts';
import { Latency } from './latency.ts';

/** New instances are cold: their share grows over this time, from a tenth. */
const RAMP_MS = 10_000;
const FIRST_SHARE = 0.1;
/** An instance that keeps requests waiting costs as much as one that fails, and no more: some answer late by design. */
const MOST_SILENCE_MS = 1000;

/** What is learnt belongs to an id at its address, however the registry describes it. */
export const keyOf = ({ id, host, port }: Instance): string => `${id} ${host} ${port}`;

export class Endpoint {
  /** As the registry describes it now. */
  instance: Instance;
  inFlight = 0;
  /** Hash of host and port, for session affinity. */
  readonly addressHash: number;
  readonly latency: Latency;
  breaker = new Breaker();
  readonly #sinceMs: number;
  /** Requests that it has not begun to answer. */
  #waiting = 0;
  /** They have heard nothing of it since. */
  #silentSinceMs = 0;
  #whenNoneWaits: (() => void)[] = [];

  /** `sinceMs`: when it joined those that were there; -Infinity for one that was there first. */
  constructor(instance: Instance, sinceMs: number, latency: Latency) {
    this.instance = instance;
    this.addressHash = hashText(`${instance.host} ${instance.port}`);
    this.#sinceMs = sinceMs;
    this.latency = latency;
  }

  /** The registry describes it anew. Another process has failed nobody yet. */
  update(instance: Instance): void {
    if (instance.generation !== this.instance.generation) this.breaker = new Breaker();
    this.instance = instance;
  }

  waits(nowMs: number): void {
    if (this.#waiting === 0) this.#silentSinceMs = nowMs;
    this.#waiting += 1;
  }

  /** One of those that waited has its answer, or, without a time, has given up. */
  waited(heardAtMs?: number): void {
    this.#waiting -= 1;
    this.#silentSinceMs = heardAtMs ?? this.#silentSinceMs;
    if (this.#waiting === 0) for (const tell of this.#whenNoneWaits.splice(0)) tell();
  }

  /** Resolves once no request may still be on its way there. Undefined: none is. */
  get noneWaits(): Promise<void> | undefined {
    if (this.#waiting === 0) return undefined;
    return new Promise((resolve) => {
      this.#whenNoneWaits.push(resolve);
    });
  }

  /** Time that one more request is expected to take, beside that of others. */
  cost(nowMs: number): number {
    const silentMs =
      this.#waiting === 0 ? 0 : Math.min(nowMs - this.#silentSinceMs, MOST_SILENCE_MS);
    return Math.max(this.latency.averageMs(nowMs), silentMs) * this.load;
  }

  /** Requests for its weight, the next one included. */
  get load(): number {
    return (this.inFlight + 1) / Math.max(1, this.instance.weight);
  }

  /** The part of its share that it gets already, up to 1. */
  warmth(nowMs: number): number {
    const ageMs = nowMs - this.#sinceMs;
    return ageMs >= RAMP_MS ? 1 : Math.max(FIRST_SHARE, ageMs / RAMP_MS);
  }
}
