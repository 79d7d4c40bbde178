// One client's view of a service: the only discovery interface that load balancing and retries
// depend on. Backed by the registry, a static list or the test registry.
import type { Exclusion } from '../adapters/exclusions.ts';
import type { Instance } from './instance.ts';
import type { RestartWait } from './restart-wait.ts';
import type { CallPolicy } from '../../shared/model/routing/call-policy.ts';

export interface Freshness {
  /** True while the watch is connected to a node that is current. If false, the list is the last known state. */
  readonly live: boolean;
  /** The registry revision of the list, as a decimal string; '' before the first response. */
  readonly revision: string;
  /**
   * Milliseconds since the list was known to be current: at most 5000 while `live`. Infinity before
   * the first response, and if the node has not been current since it started.
   */
  readonly ageMs: number;
}

export interface ReadyOptions {
  /** Cancels the wait, which rejects with the signal's reason. Default: wait indefinitely. */
  readonly signal?: AbortSignal;
  /** The number of instances to wait for. Default: 1. With 0, waits only for the first response. */
  readonly min?: number;
}

/**
 * Called synchronously with the ids of the instances that were added, changed or removed. Once it
 * returns, the change is acknowledged: the listener must send no new requests to a removed
 * instance, and must call `hold` for each removed instance with requests in flight.
 */
export type ListListener = (changedIds: readonly string[]) => void;

export interface ServiceView {
  readonly namespace: string;
  readonly name: string;
  /** The instances that receive traffic, unordered. The same array until the list changes. */
  readonly instances: readonly Instance[];
  readonly freshness: Freshness;
  readonly callPolicy: CallPolicy;
  /** On from the departure or crash of the last instance until a successor takes requests. */
  readonly restart: Pick<RestartWait, 'isOn' | 'held' | 'hold' | 'reached' | 'epoch'>;
  /**
   * Resolves once `min` instances receive traffic. Rejects with the signal's reason, or with a
   * ClientError if the registry rejects the watch.
   */
  ready(options?: ReadyOptions): Promise<void>;
  /** The member of `instances` with this id. */
  instanceWith(id: string): Instance | undefined;
  /** Subscribes to changes. Returns a function that unsubscribes. */
  subscribe(listener: ListListener): () => void;
  /** Keeps drains of this instance pending until the returned function is called. */
  hold(instanceId: string): () => void;
  /**
   * Reports a failed request. An instance on `probation` is dropped from the list. Any other instance
   * stays listed, and the caller decides whether to avoid it.
   */
  reportFailure(instance: Instance): void;
  /** Starts a short wait, because the last usable instance may have crashed a moment ago. */
  bridge(instance: Instance): void;
  /** Starts a wait, because the service or the registry may be starting together with this client. */
  expectStart(): void;
  /**
   * Summarizes the instances and why some receive no traffic, in one line. Appends `remarks`, such
   * as `1 open breaker in this client`.
   */
  explain(remarks?: readonly string[]): string;
  /** Healthy instances that the view's filter excludes. */
  readonly leftOut: readonly Exclusion[];
}
