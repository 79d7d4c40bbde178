// Follows the instances of the imported services. It uses one watch for all of them, because a node
// limits the watches of a connection, and replaces it without a gap when the services change.
import { WatchReducer } from '../../shared/model/protocol/watch-reducer.ts';
import { ClientError, type RegistryClient } from '../../client/index.ts';
import type { WatchResponse__Output } from '../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { FreshnessCheckedWatch, readRevision } from '../mirror/freshness-checked-watch.ts';
import { selectorFor, type ServicePattern } from '../mirror/service-pattern.ts';
import { runTogether } from '../mirror/tasks.ts';
import { type Backend, backendOf, type Backends, isWithdrawn } from './backend.ts';
import type { DrainHolds } from './drain-holds.ts';
import { keyOf } from './objects.ts';
import { unreadableOf } from './read-permission.ts';

export interface BackendWatchOptions {
  readonly client: RegistryClient;
  /** The name of the mirror. */
  readonly name: string;
  readonly holds: DrainHolds;
  onChange(service: string): void;
  /** A snapshot may lack instances whose removal was never received. Precedes `onChange`. */
  onGap(service: string): void;
  /** Why the watch fails; '' once it works. */
  onProblem(problem: string): void;
}

type Services = ReadonlyMap<string, Map<string, Backend>>;

interface Subscription {
  readonly keys: ReadonlySet<string>;
  readonly watch: FreshnessCheckedWatch;
  readonly reducer: WatchReducer;
  readonly stop: AbortController;
  /** The last complete state, and its revision. */
  services: Services;
  revision: number;
  /** The snapshot that is arriving. */
  snapshot: Services | undefined;
}

const CHECK_MS = 2000;

export class BackendWatch {
  readonly #options: BackendWatchOptions;
  readonly #failure = Promise.withResolvers<void>();
  #current: Subscription | undefined;
  /** Replaces the current one once it has caught up with it. */
  #next: Subscription | undefined;
  #unreadable: ReadonlySet<string> = new Set();

  constructor(options: BackendWatchOptions) {
    this.#options = options;
  }

  /** Undefined until a snapshot of the service has arrived. */
  backendsOf(service: string): Backends | undefined {
    return this.#current?.services.get(service);
  }

  /** True if the service looks empty because the token may not read it. */
  isUnreadable(service: string): boolean {
    return this.#unreadable.has(service) && this.backendsOf(service)?.size === 0;
  }

  select(services: readonly ServicePattern[]): void {
    const keys = new Set(services.map(({ namespace, service }) => keyOf(namespace, service)));
    const before = (this.#next ?? this.#current)?.keys ?? new Set();
    if (keys.size === before.size && keys.isSubsetOf(before)) return;
    this.#next?.stop.abort();
    this.#next = keys.size === 0 ? undefined : this.#subscribe(services, keys);
    if (keys.size > 0) return;
    this.#current?.stop.abort();
    this.#current = undefined;
    this.#options.onProblem('');
  }

  /** Moves the watches away from a node that is cut off, and ends them with the signal. */
  async run(stop: AbortSignal): Promise<void> {
    const { client } = this.#options;
    const check = async (signal: AbortSignal): Promise<void> => {
      signal.addEventListener('abort', () => this.#failure.resolve());
      while (!signal.aborted) {
        const asOfMs = client.runtime.now();
        try {
          const revision = this.#current && (await readRevision(client, signal));
          if (revision)
            for (const one of [this.#current, this.#next]) one?.watch.check(revision, asOfMs);
        } catch (error) {
          // The mirror reports an outage of the local cluster.
          if (!(error instanceof ClientError)) throw error;
        }
        await this.#checkPermissions(signal);
        await client.runtime.sleep(CHECK_MS, signal);
      }
    };
    await runTogether(stop, [check, () => this.#failure.promise]).finally(() => this.select([]));
  }

  async #checkPermissions(signal: AbortSignal): Promise<void> {
    const empty = [...(this.#current?.keys ?? [])].filter(
      (key) => this.backendsOf(key)?.size === 0,
    );
    const before = this.#unreadable;
    const now = (await unreadableOf(this.#options.client, empty, signal)) ?? before;
    this.#unreadable = now;
    for (const key of [...before, ...now]) {
      if (before.has(key) !== now.has(key)) this.#options.onChange(key);
    }
  }

  #subscribe(services: readonly ServicePattern[], keys: ReadonlySet<string>): Subscription {
    const { client, holds } = this.#options;
    const stop = new AbortController();
    const watch = new FreshnessCheckedWatch(client, {
      selector: selectorFor(services),
      inUse: holds,
      onMessage: (message) => {
        if (!stop.signal.aborted) this.#receive(subscription, message);
      },
      onError: ({ message }) => {
        if (!stop.signal.aborted) this.#options.onProblem(message);
      },
    });
    const subscription: Subscription = {
      keys,
      watch,
      reducer: new WatchReducer(),
      stop,
      services: new Map(),
      revision: -1,
      snapshot: undefined,
    };
    watch.run(stop.signal).catch(this.#failure.reject);
    return subscription;
  }

  #receive(subscription: Subscription, message: WatchResponse__Output): void {
    const { reducer, keys, services } = subscription;
    const isCurrent = subscription === this.#current;
    reducer.apply(message, {
      onSnapshotStart: () => {
        subscription.snapshot = new Map([...keys].map((key) => [key, new Map()]));
      },
      onChange: (instance, { kind }) => {
        const { snapshot } = subscription;
        const [key, id] = [keyOf(instance.namespace, instance.service_name), instance.instance_id];
        const backends = (snapshot ?? services).get(key);
        if (backends === undefined) return;
        const before = backends.get(id);
        const now = kind === 'PUT' ? backendOf(instance, this.#options.name) : undefined;
        if (now === undefined) backends.delete(id);
        else backends.set(id, now);
        if (!isCurrent || snapshot !== undefined || now === before) return;
        if (before !== undefined && isWithdrawn(before, now)) this.#options.holds.hold(key, id);
        this.#options.onChange(key);
      },
    });
    if (!reducer.isComplete) return;
    const shown = this.#current?.services;
    Object.assign(subscription, {
      services: subscription.snapshot ?? services,
      snapshot: undefined,
    });
    subscription.revision = Number(message.revision);
    if (!isCurrent) {
      if (subscription.revision < (this.#current?.revision ?? 0)) return;
      this.#current?.stop.abort();
      this.#current = subscription;
      this.#next = undefined;
    }
    this.#options.onProblem('');
    if (subscription.services !== shown) this.#reportReplacement(shown, subscription.services);
  }

  #reportReplacement(before: Services | undefined, now: Services): void {
    for (const [key, backends] of now) {
      let hasGap = before?.has(key) !== true;
      for (const [id, backend] of before?.get(key) ?? []) {
        hasGap ||= !backends.has(id);
        if (isWithdrawn(backend, backends.get(id))) this.#options.holds.hold(key, id);
      }
      if (hasGap) this.#options.onGap(key);
      this.#options.onChange(key);
    }
  }
}
