// A view of a service filtered by tags and port. Lists the healthy instances, and those that the
// registry has lost (`probation`).
import { portOf } from '../../shared/model/routing/endpoint.ts';
import { restartTimeoutOf } from '../../shared/model/lifecycle/restart-timeout.ts';
import { countEach, trafficSummary } from '../../shared/model/health/no-traffic-reason.ts';
import type { Exclusion } from '../adapters/exclusions.ts';
import type { ClientRuntime } from '../core/runtime.ts';
import type { WatchedService } from './watched-service.ts';
import type { Instance } from './instance.ts';
import { RestartWait } from './restart-wait.ts';
import type { ListListener, Freshness, ReadyOptions, ServiceView } from './service-view.ts';
import type { CallPolicy } from '../../shared/model/routing/call-policy.ts';

export interface Filter {
  /** An instance must have all of these. */
  readonly tags: readonly string[];
  /** The named port to use instead of the main port, if any. */
  readonly port: string | undefined;
}

/** A crashed program may never return, and held requests occupy their callers. */
const MAX_CRASH_WAIT_MS = 10_000;
/** Covers the time from a crash until the watch reports it. */
const BRIDGE_MS = 1000;

export class FilteredView implements ServiceView {
  readonly restart: RestartWait;
  readonly #service: WatchedService;
  readonly #filter: Filter;
  readonly #runtime: ClientRuntime;
  /** Caches each instance with `port` set to the named port, so that object identity is stable. */
  readonly #remapped = new WeakMap<Instance, Instance>();
  readonly #listeners = new Set<ListListener>();
  readonly #listed = new Map<string, Instance>();
  /** The values of `#listed`. Built on demand, so that a change needs no pass over the list. */
  #instances: readonly Instance[] | undefined;
  /** How many of `#listed` are not on probation. */
  #healthyCount = 0;
  /** Whether the registry has supplied `#listed`, and not the cache file. */
  #isConfirmed: boolean;
  /** Until then, the service may still be starting. */
  #startDeadlineMs = Number.NEGATIVE_INFINITY;

  constructor(service: WatchedService, filter: Filter, runtime: ClientRuntime) {
    this.#service = service;
    this.#filter = filter;
    this.#runtime = runtime;
    this.restart = new RestartWait(runtime, service.closed);
    for (const { instance } of service.records) this.#refresh(instance.id);
    for (const { id } of service.onProbation) this.#refresh(id);
    this.#isConfirmed = service.revision >= 0;
    this.restart.listed(this.#healthyCount > 0);
    service.listen((changedIds) => this.#update(changedIds));
  }

  get namespace(): string {
    return this.#service.namespace;
  }

  get name(): string {
    return this.#service.name;
  }

  get instances(): readonly Instance[] {
    if (this.#instances !== undefined) return this.#instances;
    const instances = [...this.#listed.values()];
    // Instances on probation come last.
    if (this.#healthyCount < instances.length)
      instances.sort((a, b) => Number(isHealthy(b)) - Number(isHealthy(a)));
    return (this.#instances = instances);
  }

  instanceWith(id: string): Instance | undefined {
    return this.#listed.get(id);
  }

  get callPolicy(): CallPolicy {
    return this.#service.callPolicy;
  }

  get freshness(): Freshness {
    const { watchStatus, revision } = this.#service;
    if (watchStatus === undefined)
      return { live: false, revision: '', ageMs: Number.POSITIVE_INFINITY };
    const ageMs = Math.max(0, Math.round(this.#runtime.now() - watchStatus.lastMessageMs));
    return { live: watchStatus.live, revision: revision < 0 ? '' : String(revision), ageMs };
  }

  async ready({ signal, min = 1 }: ReadyOptions = {}): Promise<void> {
    signal?.throwIfAborted();
    if (this.#isReady(min)) return;
    const release = this.#runtime.keepAlive?.();
    try {
      await this.#wait(min, signal);
    } finally {
      release?.();
    }
  }

  subscribe(listener: ListListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  hold(instanceId: string): () => void {
    return this.#service.holds.add(instanceId);
  }

  reportFailure(instance: Instance): void {
    this.#service.reportFailure(instance);
  }

  bridge(instance: Instance): void {
    if (!this.restart.isOn) this.restart.start(this.#timeoutOf(instance, BRIDGE_MS));
  }

  expectStart(): void {
    const timeoutMs = this.#timeoutOf({ metadata: {} }, Infinity);
    this.#startDeadlineMs = this.#runtime.now() + timeoutMs;
    if (!this.restart.isOn) this.restart.start(timeoutMs);
  }

  explain(remarks: readonly string[] = []): string {
    const { name, namespace, watchStatus, rejection } = this.#service;
    if (rejection !== undefined) return `the registry rejected the watch: ${rejection.message}`;
    if (watchStatus === undefined) return 'the registry has not responded yet';
    if (!this.#service.isReadable)
      return `the grant does not cover ${name}: it needs read:${namespace}/${name}`;
    const all = [...this.#service.records];
    const matching = all.filter(({ instance }) => this.#matches(instance));
    const counts = countEach([
      ...matching.map(({ exclusion }) => exclusion),
      ...this.instances.map(({ probation }) => (probation ? 'on probation' : undefined)),
    ]);
    const allRemarks = [...remarks];
    const unmet = countEach(all.map(({ instance }) => this.#unmetRequirement(instance)));
    for (const [requirement, count] of unmet) allRemarks.push(`${count} without ${requirement}`);
    const { live, ageMs } = this.freshness;
    if (!live)
      allRemarks.push(
        Number.isFinite(ageMs)
          ? `the registry is unavailable, last updated ${Math.round(ageMs / 1000)} s ago`
          : 'the registry is unavailable, and the age of this list is unknown',
      );
    return trafficSummary({
      service: name,
      namespace,
      registered: all.length,
      counts,
      remarks: allRemarks,
    });
  }

  get leftOut(): readonly Exclusion[] {
    return [...this.#service.records].flatMap(({ instance }) => {
      const requirement = this.#unmetRequirement(instance);
      if (instance.status !== 'healthy' || requirement === undefined) return [];
      return [{ instance, why: `it lacks ${requirement}, which this client requires` }];
    });
  }

  #wait(min: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (settle: () => void): void => {
        unlisten();
        signal?.removeEventListener('abort', abort);
        settle();
      };
      const abort = (): void => end(() => reject(signal?.reason));
      const check = (): void => {
        const { rejection } = this.#service;
        if (this.#isReady(min)) end(resolve);
        else if (rejection !== undefined) end(() => reject(rejection));
      };
      const unlisten = this.#service.listen(check);
      signal?.addEventListener('abort', abort, { once: true });
      check();
    });
  }

  #isReady(min: number): boolean {
    return this.#service.watchStatus !== undefined && this.#listed.size >= min;
  }

  #matches(instance: Instance): boolean {
    const { tags, port } = this.#filter;
    return portOf(instance, port) !== undefined && tags.every((tag) => instance.tags.includes(tag));
  }

  /** What the instance lacks, for messages; undefined if it matches the filter. */
  #unmetRequirement(instance: Instance): string | undefined {
    if (this.#matches(instance)) return undefined;
    return this.#filter.port === undefined && instance.port === 0
      ? 'a port'
      : this.#requirementText;
  }

  /** Describes the filter for messages. */
  get #requirementText(): string {
    const { tags, port } = this.#filter;
    const parts = tags.length === 0 ? [] : [`the tags ${tags.join(', ')}`];
    return [...parts, ...(port === undefined ? [] : [`a port named ${port}`])].join(' and ');
  }

  #withPort(instance: Instance): Instance {
    const port = portOf(instance, this.#filter.port);
    if (this.#filter.port === undefined || port === undefined) return instance;
    return this.#remapped.getOrInsertComputed(instance, () => ({ ...instance, port }));
  }

  /** Returns whether the list has changed. */
  #refresh(id: string): boolean {
    const usable = this.#service.usableWith(id);
    const before = this.#listed.get(id);
    const after = usable && this.#matches(usable) ? this.#withPort(usable) : undefined;
    if (after === before) return false;
    if (after === undefined) this.#listed.delete(id);
    else this.#listed.set(id, after);
    this.#healthyCount += Number(isHealthy(after)) - Number(isHealthy(before));
    this.#instances = undefined;
    return true;
  }

  #update(candidateIds: ReadonlySet<string>): void {
    const hadInstance = this.#healthyCount > 0;
    const changedIds = [...candidateIds].filter((id) => this.#refresh(id));
    const isFirstSnapshot = !this.#isConfirmed && this.#service.revision >= 0;
    this.#isConfirmed ||= isFirstSnapshot;
    if (changedIds.length === 0) return;
    const hasInstance = this.#healthyCount > 0;
    this.restart.listed(hasInstance);
    if (!hasInstance && hadInstance) {
      // A cached instance that has restarted with this process may not have registered again yet.
      const startMs = isFirstSnapshot ? this.#startDeadlineMs - this.#runtime.now() : 0;
      this.restart.start(Math.max(startMs, this.#restartTimeoutMs()));
    }
    for (const listener of this.#listeners) listener(changedIds);
  }

  /** The longest restart timeout of this view's instances that have just departed. */
  #restartTimeoutMs(): number {
    return this.#service.departed
      .filter(({ instance }) => this.#matches(instance))
      .map((one) => this.#timeoutOf(one.instance, one.hasCrashed ? MAX_CRASH_WAIT_MS : Infinity))
      .reduce((longestMs, ms) => Math.max(longestMs, ms), 0);
  }

  #timeoutOf({ metadata }: Pick<Instance, 'metadata'>, maxMs: number): number {
    return Math.min(maxMs, restartTimeoutOf(metadata, this.#runtime.defaultRestartTimeoutMs));
  }
}

const isHealthy = (one: Instance | undefined): boolean => one !== undefined && !one.probation;
