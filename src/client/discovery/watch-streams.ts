// Multiplexes services onto watch streams. Services requested in the same tick share a stream, up
// to 64 each. A later service gets its own stream at once, which is soon merged with others; the
// merged stream takes over after its first snapshot.
import { SnapshotBuffer } from '../../shared/model/protocol/watch-reducer.ts';
import { STALE_AFTER_MS, UNKNOWN_AGE_MS } from '../../shared/model/protocol/freshness.ts';
import type { Change__Output } from '../../shared/schema/gen/rollcall/v1/Change.ts';
import type { WatchResponse__Output } from '../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import type { InstancesInUse } from '../core/watch/acknowledger.ts';
import { ClientError } from '../core/errors/client-error.ts';
import type { EmitEvent } from '../core/events.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import type { Outage, OutageCause } from '../core/outage.ts';
import { combineHolds } from './drain-holds.ts';
import { type FetchChecks, type WatchStatus, WatchedService } from './watched-service.ts';
import { policyFrom } from '../../shared/model/routing/call-policy.ts';

interface Stream extends WatchStatus {
  live: boolean;
  /** Like `live`, but also true on a node that is not current. */
  isConnected: boolean;
  lastMessageMs: number;
  readonly namespace: string;
  /** The selector may also name services that were released since. */
  services: readonly WatchedService[];
  /** The streams to retire once this one has delivered a snapshot. */
  replaces: readonly Stream[];
  /**
   * A merged stream has taken over. This stream stays open only to keep drains pending while their
   * instances are in use.
   */
  isReplaced: boolean;
  readonly inUse: InstancesInUse;
  readonly stop: AbortController;
  /** True after the first snapshot. */
  isSynced: boolean;
  readonly buffer: SnapshotBuffer<Change__Output>;
}

/** The maximum number of services in one watch selector. */
const SERVICES_PER_STREAM = 64;
/**
 * With this many mergeable streams, merge without delay. Well below the limit of 64 watches per
 * connection.
 */
const MERGE_THRESHOLD = 8;
/**
 * The maximum number of streams awaiting their first snapshot. Further services are queued, and
 * then share a stream.
 */
const MAX_OPENING = 4;
const MERGE_AFTER_MS = 1000;
/** Retry delay after a rejection: permissions may change. */
const REJECTED_BACKOFF_MS = 30_000;
/** Retry delay after a lost token or permission, which an operator may be about to restore. */
const AUTH_BACKOFF_MS = 5000;
const LOOKUP_TIMEOUT_MS = 2000;

export class WatchStreams {
  readonly #api: RegistryApi;
  readonly #outage: Outage;
  readonly #emit: EmitEvent;
  readonly #closed = new AbortController();
  readonly #services = new Map<string, WatchedService>();
  readonly #streams = new Set<Stream>();
  #requested: WatchedService[] = [];
  #isMergeScheduled = false;

  constructor(api: RegistryApi, outage: Outage, emit: EmitEvent) {
    this.#api = api;
    this.#outage = outage;
    this.#emit = emit;
  }

  service(namespace: string, name: string): WatchedService {
    const key = `${namespace}/${name}`;
    const known = this.#services.get(key);
    if (known !== undefined) return known;
    const { runtime } = this.#api;
    const closed = this.#closed.signal;
    const fetchChecks = this.#fetchChecks;
    const service = new WatchedService({ namespace, name, runtime, closed, fetchChecks });
    this.#services.set(key, service);
    const state = this.#api.staticState?.(name);
    if (state !== undefined) {
      service.watchStatus = {
        live: true,
        get lastMessageMs() {
          return runtime.now();
        },
      };
      service.applySnapshot(1, state);
      return service;
    }
    if (this.#requested.length === 0) queueMicrotask(() => this.#openRequested());
    this.#requested.push(service);
    return service;
  }

  /** Stops updating the service. Its stream ends with its last service, or by a merge. */
  release(service: WatchedService): void {
    this.#services.delete(`${service.namespace}/${service.name}`);
    this.#requested = this.#requested.filter((one) => one !== service);
    service.markOffline();
    for (const stream of this.#streams) {
      if (!stream.services.includes(service)) continue;
      stream.services = stream.services.filter((one) => one !== service);
      if (stream.services.length > 0) continue;
      this.#retire(stream);
      this.#openRequested();
    }
  }

  close(): void {
    this.#closed.abort();
    for (const stream of this.#streams) this.#end(stream);
  }

  /** A stale read suffices, because it goes to the node that has just reported the change. */
  readonly #fetchChecks: FetchChecks = async ({ namespace, revision }, instanceId) => {
    const read = { consistency: 'STALE', min_revision: Math.max(0, revision) } as const;
    const request = { namespace, instance_id: instanceId, read };
    const { checks } = await this.#api.getInstance(request, { timeoutMs: LOOKUP_TIMEOUT_MS });
    return checks;
  };

  #openRequested(): void {
    if ([...this.#streams].filter(({ isSynced }) => !isSynced).length >= MAX_OPENING) return;
    const requested = this.#requested;
    this.#requested = [];
    for (const namespace of new Set(requested.map((service) => service.namespace))) {
      const services = requested.filter((service) => service.namespace === namespace);
      for (let from = 0; from < services.length; from += SERVICES_PER_STREAM) {
        this.#open(services.slice(from, from + SERVICES_PER_STREAM));
      }
    }
  }

  #open(services: readonly WatchedService[], replaces: readonly Stream[] = []): void {
    const namespace = services[0]?.namespace ?? '';
    const stop = new AbortController();
    const initial = {
      live: false,
      isConnected: false,
      lastMessageMs: 0,
      isSynced: false,
      isReplaced: false,
      buffer: new SnapshotBuffer<Change__Output>(),
    };
    const inUse = combineHolds(services.map(({ holds }) => holds));
    const stream: Stream = { ...initial, namespace, services, replaces, inUse, stop };
    if (this.#closed.signal.aborted) return;
    this.#streams.add(stream);
    void this.#run(stream);
  }

  #end(stream: Stream): void {
    this.#streams.delete(stream);
    this.#outage.markUp(stream);
    stream.stop.abort();
  }

  async #run(stream: Stream): Promise<void> {
    const { namespace, services, stop } = stream;
    const onStale = (cause: OutageCause, allFailed: boolean): void => {
      markOffline(stream);
      if (allFailed) this.#outage.markDown(stream, cause);
    };
    try {
      const messages = this.#api.watch({
        selector: { namespace, services: services.map(({ name }) => name) },
        resumeToken: '',
        acknowledges: true,
        inUse: stream.inUse,
        retryForever: true,
        signal: stop.signal,
        onReconnect: (cause, _endpoint, allFailed) => {
          stream.isConnected = false;
          onStale(cause, allFailed);
        },
        onStale,
      });
      // Requesting the next message acknowledges this one, which all listeners have applied.
      for await (const message of messages) this.#receive(stream, message);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      await this.#onRejected(stream, error);
    }
  }

  #receive(stream: Stream, message: WatchResponse__Output): void {
    const isCurrent = message.age_ms <= STALE_AFTER_MS;
    if (isCurrent) this.#outage.markUp(stream);
    const update = stream.buffer.add(message);
    if (update === undefined) return;
    const { isSnapshot, changes } = update;
    const isFirst = !stream.isSynced;
    stream.isSynced = true;
    stream.isConnected = true;
    stream.live = isCurrent;
    // A node that reports an earlier time than the last one has no older state, only less evidence.
    const ageMs = message.age_ms === UNKNOWN_AGE_MS ? Number.POSITIVE_INFINITY : message.age_ms;
    const confirmedMs = this.#api.runtime.now() - ageMs;
    stream.lastMessageMs = isSnapshot ? confirmedMs : Math.max(stream.lastMessageMs, confirmedMs);
    if (!stream.isReplaced && (isSnapshot || changes.length === 0)) setPolicies(stream, message);
    if (!stream.isReplaced && isSnapshot) setReadable(stream, message);
    this.#dispatch(
      stream,
      Number(message.revision),
      changes,
      isSnapshot ? { isFirst, token: message.resume_token } : undefined,
    );
    if (isFirst) this.#onFirstSnapshot(stream);
  }

  #dispatch(
    stream: Stream,
    revision: number,
    changes: readonly Change__Output[],
    snapshot: { readonly isFirst: boolean; readonly token: string } | undefined,
  ): void {
    const byName = Map.groupBy(changes, ({ instance }) => instance?.service_name ?? '');
    for (const service of stream.services) {
      // While two streams cover a service, one may lag behind the other. Only a later snapshot on
      // the same stream, or one from another cluster, may lower the revision.
      const hasLostState =
        snapshot !== undefined && (!snapshot.isFirst || service.isOtherCluster(snapshot.token));
      const isStale = revision < service.revision && !hasLostState;
      const serviceChanges = byName.get(service.name) ?? [];
      service.watchStatus = stream;
      if (stream.live) service.markOnline();
      else service.markOffline();
      if (isStale) continue;
      if (service.rejection !== undefined)
        this.#emit({ kind: 'watch-resumed', service: service.name });
      if (snapshot !== undefined) service.applySnapshot(revision, serviceChanges, snapshot.token);
      else if (serviceChanges.length > 0 && revision > service.revision)
        service.apply(revision, serviceChanges);
      else service.revision = revision;
    }
  }

  /** After a stream's first snapshot: retires the streams that it replaces, and merges further. */
  #onFirstSnapshot(stream: Stream): void {
    for (const replaced of stream.replaces) this.#retire(replaced);
    stream.replaces = [];
    this.#openRequested();
    if (this.#mergeable(stream.namespace).length >= MERGE_THRESHOLD) this.#merge(stream.namespace);
    else if (!this.#isMergeScheduled) void this.#mergeLater();
  }

  /**
   * Ends a replaced stream once none of its removed instances is in use, because a drain that began
   * during the merge may be waiting only for this stream.
   */
  #retire(stream: Stream): void {
    stream.isReplaced = true;
    const endIfIdle = (): void => {
      if (stream.inUse.ids().length > 0) return;
      unsubscribe();
      this.#end(stream);
    };
    const unsubscribe = stream.inUse.onChange(endIfIdle);
    endIfIdle();
  }

  async #mergeLater(): Promise<void> {
    this.#isMergeScheduled = true;
    await this.#api.runtime.sleep(MERGE_AFTER_MS, this.#closed.signal);
    this.#isMergeScheduled = false;
    for (const namespace of new Set([...this.#streams].map((stream) => stream.namespace))) {
      this.#merge(namespace);
    }
  }

  /** The connected streams with spare capacity and no drain holds, smallest first. */
  #mergeable(namespace: string): readonly Stream[] {
    return [...this.#streams]
      .filter((one) => one.namespace === namespace && one.isConnected)
      .filter(({ inUse }) => inUse.ids().length === 0)
      .filter(({ services }) => services.length < SERVICES_PER_STREAM)
      .toSorted((left, right) => left.services.length - right.services.length);
  }

  #merge(namespace: string): void {
    // One merge at a time.
    if (this.#streams.values().some(({ replaces, isSynced }) => replaces.length > 0 && !isSynced))
      return;
    const merged: Stream[] = [];
    let count = 0;
    for (const stream of this.#mergeable(namespace)) {
      count += stream.services.length;
      if (count > SERVICES_PER_STREAM) break;
      merged.push(stream);
    }
    if (merged.length < 2) return;
    this.#open(
      merged.flatMap(({ services }) => services),
      merged,
    );
  }

  /** Bisects a rejected stream, so that one rejected service does not block the others. */
  async #onRejected(stream: Stream, error: ClientError): Promise<void> {
    const { services, replaces } = stream;
    markOffline(stream);
    this.#end(stream);
    this.#openRequested();
    // The services of a replaced stream, or of an unfinished merge, are covered by other streams.
    if (stream.isReplaced || (replaces.length > 0 && !stream.isSynced)) return;
    const [only] = services;
    if (services.length > 1 || only === undefined) {
      const half = Math.ceil(services.length / 2);
      this.#open(services.slice(0, half));
      this.#open(services.slice(half));
      return;
    }
    if (only.rejection?.message !== error.message) {
      this.#emit({ kind: 'refused', service: only.name, reason: error.message });
    }
    only.reject(error);
    const isAuthError = error.status === 'UNAUTHENTICATED' || error.permission === 'read';
    const pauseMs = isAuthError ? AUTH_BACKOFF_MS : REJECTED_BACKOFF_MS;
    await this.#api.runtime.sleep(pauseMs, this.#closed.signal);
    if (this.#services.get(`${only.namespace}/${only.name}`) === only) this.#open([only]);
  }
}

/** Marks the stream and its services as disconnected. */
function markOffline(stream: Stream): void {
  stream.live = false;
  for (const service of stream.services) if (service.watchStatus === stream) service.markOffline();
}

function setPolicies({ services }: Stream, message: WatchResponse__Output): void {
  const { call_policies } = message;
  for (const service of services) {
    service.callPolicy = policyFrom(
      call_policies.find((one) => one.service_name === service.name)?.policy,
    );
  }
}

function setReadable({ services }: Stream, { unreadable_services }: WatchResponse__Output): void {
  for (const service of services) service.isReadable = !unreadable_services.includes(service.name);
}
