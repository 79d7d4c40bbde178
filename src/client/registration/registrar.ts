// Registers instances, renews them with one batched heartbeat, and deregisters them. Retries
// through outages of any length, and re-registers lost instances in their last known state.
import { ClientError } from '../core/errors/client-error.ts';
import { type Deregistration, childSignal, pendingWatchers } from '../core/calls/drain.ts';
import {
  fetchRecord,
  isOwnRecord,
  keyOf,
  withLastLifecycle,
  register,
  type RegisterResult,
  type Registration,
  type InstanceSpec,
  withLifecycle,
} from './registration.ts';
import type { RegistryCalls } from '../core/registry-api.ts';
import { runBounded } from '../core/calls/bounded-concurrency.ts';
import { HeartbeatConnection } from '../core/connection/heartbeat-connection.ts';
import { actionableProblem } from '../core/outage.ts';
import type { CallContext } from '../core/registry-client.ts';
import { blockersOf } from '../../shared/model/callers/blockers-text.ts';

export type RegistrarEvent =
  /**
   * Calls are failing. Reported once per outage, and for each new error that needs an operator.
   * `registered` is true for a failed heartbeat and false for a failed first registration.
   */
  | { readonly kind: 'outage'; readonly error: ClientError; readonly registered: boolean }
  | { readonly kind: 'outageOver' }
  /** The instance was re-registered because the registry had lost it. */
  | {
      readonly kind: 'registeredAgain';
      readonly instance: InstanceSpec;
      readonly generation: string;
    }
  /** Another process has registered the id; the registrar no longer manages it. */
  | { readonly kind: 'takenOver'; readonly instance: InstanceSpec }
  /**
   * `existed` is false if the instance had already been removed. `watchersPending` counts the
   * watchers that may still use it after the drain, and is undefined if unknown.
   */
  | {
      readonly kind: 'deregistered';
      readonly instance: InstanceSpec;
      readonly existed: boolean;
      readonly watchersPending: number | undefined;
      readonly blockers?: readonly string[];
    };

/** By default, deregisters without a drain. */
export interface DeregisterOptions {
  /** The timeout of the deregistration, in milliseconds. Default: the client's. */
  readonly timeoutMs?: number;
  /** The longest wait for watchers, in milliseconds. */
  readonly drainMs?: number;
  /** Sent to watchers. */
  readonly reason?: string;
  /** Cancels the deregistration; remaining instances expire by TTL. */
  readonly signal?: AbortSignal;
  /** Deregisters only this instance. Default: all. */
  readonly only?: InstanceSpec;
  /** Called between the deregistration, even a failed one, and the wait for watchers. */
  readonly onDeregistered?: () => void;
  /** Decides for an instance without which a protected service has none. Default: it leaves. */
  readonly onLastInstance?: ((instance: InstanceSpec) => Promise<'stay' | 'leave'>) | undefined;
}

export interface RegistrarOptions {
  readonly client: RegistryCalls;
  /** Must return a unique id on every call. */
  readonly newRequestId: () => string;
  readonly report: (event: RegistrarEvent) => void;
  /** Never replaces another process's instance. For a single instance only. Default: false. */
  readonly ifAbsent?: boolean;
  /** Whether an instance lives and dies with this process. Default: none does. */
  readonly isOwn?: (instance: InstanceSpec) => boolean;
}

/** `stopped`: the signal was aborted. `takenOver`: other processes have taken over all ids. */
export type RenewOutcome = 'stopped' | 'takenOver';

/** A failed heartbeat is retried early, so that an outage uses as little of the TTL as possible. */
const RETRY_MS = 1000;
/** A heartbeat attempt's timeout must allow for WAN latency, but fail over within a short TTL. */
const MIN_ATTEMPT_MS = 1000;
const MAX_ATTEMPT_MS = 3000;
/** The maximum number of concurrent calls. */
const CONCURRENCY = 32;
/** The maximum for calls that share an abort signal: Node warns above 10 listeners. */
const SIGNAL_CONCURRENCY = 8;

/** Holds at most 10000 registrations, the limit of one heartbeat. */
export class Registrar {
  readonly #client: RegistryCalls;
  readonly #newRequestId: () => string;
  readonly #report: (event: RegistrarEvent) => void;
  readonly #ifAbsent: boolean;
  readonly #isSelfRegistered: (instance: InstanceSpec) => boolean;
  readonly #connection: HeartbeatConnection;
  readonly #entries = new Map<string, Registration>();
  /** Keys whose records must be reread because the registry's revision changed. */
  #staleKeys: readonly string[] = [];
  /** The registry's revision when `#staleKeys` was last filled. */
  #readRevision = '';
  /** The `actionableProblem` key of the current outage ('' if transient); undefined if none. */
  #outageKey: string | undefined;
  /** When to renew next, by the runtime's monotonic clock. */
  #dueAtMs = Number.POSITIVE_INFINITY;
  /** Keys excluded from heartbeats, because they are not registered yet or being deregistered. */
  readonly #paused = new Set<string>();

  constructor({ client, newRequestId, report, ifAbsent = false, isOwn }: RegistrarOptions) {
    this.#client = client;
    this.#newRequestId = newRequestId;
    this.#report = report;
    this.#ifAbsent = ifAbsent;
    this.#isSelfRegistered = (instance) => !instance.permanent && isOwn?.(instance) === true;
    this.#connection = new HeartbeatConnection(client.runtime);
  }

  /**
   * Retries while the registry is unavailable. Resolves with undefined if stopped first;
   * `deregister` then removes anything that was applied. Rejects with a ClientError on a final
   * rejection.
   */
  async register(
    instances: readonly InstanceSpec[],
    stop: AbortSignal,
  ): Promise<RegisterResult | undefined> {
    // All attempts share a request id, so that the cluster deduplicates them.
    const requestId = this.#newRequestId();
    while (!stop.aborted) {
      try {
        const result = await this.#registerOnce(instances, requestId, stop);
        // After an outage, this may be the stored response to an earlier attempt, and the instance
        // may have expired since. An immediate heartbeat finds that out.
        if (this.#outageKey !== undefined) this.#dueAtMs = this.#client.runtime.now();
        this.#outageKey = undefined;
        return result;
      } catch (error) {
        if (!(error instanceof ClientError) || error.fate === 'final') throw error;
        if (error.fate === 'unknown') this.#markUncertain(instances);
        this.#reportOutage(error, false);
        await this.#client.runtime.sleep(RETRY_MS, stop);
      }
    }
    return undefined;
  }

  /** Renews until stopped, then deregisters. Rejects with a ClientError if that fails. */
  async renewThenDeregister(stop: AbortSignal): Promise<RenewOutcome> {
    const outcome = await this.renew(stop);
    if (outcome === 'stopped') await this.deregister();
    return outcome;
  }

  /** Renews until stopped, without deregistering. */
  async renew(stop: AbortSignal): Promise<RenewOutcome> {
    const { runtime } = this.#client;
    while (this.#renewableKeys().length > 0 && !stop.aborted) {
      await this.#connection.sleepUntil(this.#dueAtMs, stop);
      if (stop.aborted) break;
      const startedAtMs = runtime.now();
      this.#dueAtMs = startedAtMs;
      const keepsSchedule = await this.#heartbeatRound(stop);
      // An interrupted heartbeat stays due, so the next `renew` sends it at once.
      if (stop.aborted) break;
      this.#dueAtMs = keepsSchedule
        ? startedAtMs + this.#intervalMs()
        : runtime.now() + Math.min(RETRY_MS, this.#intervalMs());
    }
    this.#releaseUnusedConnection();
    return this.#entries.size === 0 && !stop.aborted ? 'takenOver' : 'stopped';
  }

  /** Deregisters owned instances, then drains. Rejects if a deregistration fails. */
  async deregister(options: DeregisterOptions = {}): Promise<void> {
    const { drainMs, only, signal } = options;
    const leaving = [...this.#entries.entries()].filter(
      ([key]) => only === undefined || key === keyOf(only),
    );
    for (const [key] of leaving) this.#paused.add(key);
    const removals: Deregistration[] = [];
    const failure = await runBounded(leaving, CONCURRENCY, async ([, entry]) => {
      const removal = await this.#deregisterOne(entry, options);
      if (removal !== undefined) removals.push(removal);
    });
    this.#releaseUnusedConnection();
    options.onDeregistered?.();
    await Promise.all(
      removals.map(async ({ instance, existed, request }) => {
        const drain =
          drainMs === undefined
            ? { watchers_pending: 0 }
            : await pendingWatchers(this.#client, request, drainMs, signal);
        const watchersPending = drain?.watchers_pending;
        this.#report({
          kind: 'deregistered',
          instance,
          existed,
          watchersPending,
          ...blockersOf(drain),
        });
      }),
    );
    if (failure !== undefined) throw failure;
  }

  /** Stops renewing an instance without deregistering it. */
  forget(instance: InstanceSpec): void {
    this.#entries.delete(keyOf(instance));
  }

  /** The current generation; '0' before the first response, or if another process has the id. */
  generationOf(instance: InstanceSpec): string {
    return this.#entries.get(keyOf(instance))?.generation ?? '0';
  }

  /**
   * Sets the lifecycle, also for later re-registrations. Retries until it is applied, `stop` is
   * aborted or another process has the id. Rejects with a ClientError on a final rejection.
   */
  async setLifecycle(
    instance: InstanceSpec,
    lifecycle: 'SERVING' | 'STARTING' | 'DRAINING',
    stop: AbortSignal,
  ): Promise<void> {
    const key = keyOf(instance);
    const { namespace = '', instance_id } = instance;
    const status = lifecycle === 'SERVING' ? 'HEALTHY' : lifecycle;
    const recordLifecycle = (revision: number): void => {
      const entry = this.#entries.get(key);
      if (entry !== undefined)
        this.#entries.set(key, { ...entry, lastSeen: { lifecycle, revision } });
    };
    // Until the write is applied, no record read from the registry may override the lifecycle.
    recordLifecycle(Number.POSITIVE_INFINITY);
    const requestId = this.#newRequestId();
    for (; !stop.aborted; await this.#client.runtime.sleep(RETRY_MS, stop)) {
      const generation = this.#entries.get(key)?.generation;
      if (generation === undefined) return;
      const identity = { namespace, instance_id, generation };
      try {
        const request = { ...identity, status, request_id: `${requestId}-${generation}` } as const;
        const { revision } = await this.#client.setStatus(request, { signal: stop });
        return recordLifecycle(Number(revision));
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        // The instance is missing or has another generation; the next heartbeat handles that.
        const isLost = error.status === 'NOT_FOUND' || error.status === 'FAILED_PRECONDITION';
        if (error.fate === 'final' && !isLost) throw error;
      }
    }
  }

  #renewableKeys(): readonly string[] {
    return [...this.#entries.keys()].filter((key) => !this.#paused.has(key));
  }

  #releaseUnusedConnection(): void {
    if (this.#renewableKeys().length === 0) this.#connection.release();
  }

  #intervalMs(): number {
    return Math.min(...[...this.#entries.values()].map((one) => one.intervalMs));
  }

  /** Sends one batched heartbeat. Returns false after a non-final error, for an early retry. */
  async #heartbeatRound(stop: AbortSignal): Promise<boolean> {
    try {
      const revision = await this.#sendHeartbeat(stop);
      if (this.#outageKey !== undefined) this.#report({ kind: 'outageOver' });
      this.#outageKey = undefined;
      await this.#readLifecycles(revision, stop);
      return true;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (!stop.aborted) this.#reportOutage(error, true);
      return error.fate === 'final';
    }
  }

  #reportOutage(error: ClientError, registered: boolean): void {
    const problem = actionableProblem(error);
    const isNew = problem !== '' && problem !== this.#outageKey;
    if (this.#outageKey === undefined || isNew) this.#report({ kind: 'outage', error, registered });
    this.#outageKey = problem || (this.#outageKey ?? '');
  }

  /** Returns the revision of the node that responded. */
  async #sendHeartbeat(stop: AbortSignal): Promise<string> {
    const beats = this.#renewableKeys().flatMap((key) => {
      const entry = this.#entries.get(key);
      if (entry === undefined) return [];
      const { instance, generation } = entry;
      const { namespace = '', instance_id } = instance;
      const flag = this.#isSelfRegistered(instance) && { self_registered: true };
      return [{ namespace, instance_id, generation, ...flag }];
    });
    const attemptMs = Math.min(MAX_ATTEMPT_MS, Math.max(MIN_ATTEMPT_MS, this.#intervalMs()));
    const context = { signal: stop, attemptMs, onResponse: this.#connection.keep };
    const result = await this.#client.heartbeat({ beats }, context);
    const lost: Registration[] = [];
    for (const failure of result.failures) {
      const entry = this.#entries.get(keyOf(failure));
      if (entry === undefined || this.#paused.has(keyOf(failure))) continue;
      if (failure.reason !== 'FENCED') lost.push(entry);
      else if (!entry.isUncertain || !(await this.#adoptGeneration(entry)))
        this.#onTakenOver(entry);
    }
    if (lost.length > 0) await this.#registerAgain(lost, stop);
    return result.revision;
  }

  #onTakenOver({ instance }: Registration): void {
    this.#entries.delete(keyOf(instance));
    this.#report({ kind: 'takenOver', instance });
  }

  async #registerAgain(lost: readonly Registration[], stop: AbortSignal): Promise<void> {
    const instances = await withLastLifecycle(this.#client, lost, stop);
    try {
      const result = await this.#registerOnce(instances, this.#newRequestId(), stop);
      instances.forEach((instance, position) => {
        const generation = result.generations[position] ?? '0';
        this.#report({ kind: 'registeredAgain', instance, generation });
      });
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error.fate === 'unknown') this.#markUncertain(instances);
      if (error.status === 'ALREADY_EXISTS' && lost.length === 1)
        return lost.forEach((entry) => this.#onTakenOver(entry));
      // Retry individually, so that one rejected instance does not block the others.
      if (error.fate !== 'final' || lost.length === 1) throw error;
      const failure = await runBounded(lost, SIGNAL_CONCURRENCY, (one) =>
        this.#registerAgain([one], stop),
      );
      if (failure !== undefined) throw failure;
    }
  }

  async #registerOnce(
    instances: readonly InstanceSpec[],
    requestId: string,
    stop: AbortSignal,
  ): Promise<RegisterResult> {
    const result = await register(this.#client, instances, requestId, {
      stopRetries: stop,
      ifAbsent: this.#ifAbsent,
      selfRegistered: instances.every(this.#isSelfRegistered),
      onResponse: this.#connection.keep,
    });
    instances.forEach((instance, position) => {
      const generation = result.generations[position] ?? '0';
      const { intervalMs } = result;
      const entry = { instance, generation, intervalMs, lastSeen: undefined, isUncertain: false };
      this.#entries.set(keyOf(instance), entry);
      this.#paused.delete(keyOf(instance));
    });
    this.#dueAtMs = Math.min(this.#dueAtMs, this.#client.runtime.now() + result.intervalMs);
    return result;
  }

  #markUncertain(instances: readonly InstanceSpec[]): void {
    for (const instance of instances) {
      const entry = this.#entries.get(keyOf(instance));
      if (entry === undefined) this.#paused.add(keyOf(instance));
      const first = { instance, generation: '0', intervalMs: RETRY_MS, lastSeen: undefined };
      this.#entries.set(keyOf(instance), { ...(entry ?? first), isUncertain: true });
    }
  }

  /**
   * After a registration with an unknown outcome, adopts the registry's current generation if the
   * record is this process's own. Returns false if it is not.
   */
  async #adoptGeneration(entry: Registration, context?: CallContext): Promise<boolean> {
    const current = await fetchRecord(
      this.#client,
      entry,
      { consistency: 'LINEARIZABLE' },
      context,
    );
    if (current === undefined || !isOwnRecord(entry, current)) return false;
    const { generation } = current;
    this.#entries.set(keyOf(entry.instance), { ...entry, generation, isUncertain: false });
    return true;
  }

  /**
   * Reads lifecycle changes made by any client, for use on re-registration. Spends at most half a
   * heartbeat interval, and continues after the next heartbeat.
   */
  async #readLifecycles(revision: string, stop: AbortSignal): Promise<void> {
    const { runtime } = this.#client;
    if (this.#staleKeys.length === 0 && revision !== this.#readRevision) {
      this.#staleKeys = [...this.#entries.keys()];
      this.#readRevision = revision;
    }
    const untilMs = runtime.now() + this.#intervalMs() / 2;
    const read = { consistency: 'STALE', min_revision: revision } as const;
    while (this.#staleKeys.length > 0 && !stop.aborted) {
      const timeoutMs = untilMs - runtime.now();
      if (timeoutMs <= 0) return;
      const batch = this.#staleKeys.slice(0, SIGNAL_CONCURRENCY);
      const failure = await runBounded(batch, batch.length, async (key) => {
        const entry = this.#entries.get(key);
        if (entry === undefined) return;
        const current = await fetchRecord(this.#client, entry, read, { signal: stop, timeoutMs });
        if (current !== undefined) this.#entries.set(key, withLifecycle(entry, current));
      });
      if (failure !== undefined) return;
      this.#staleKeys = this.#staleKeys.slice(batch.length);
    }
  }

  /** Returns undefined if another process owns the id, or if the instance stays. */
  async #deregisterOne(
    entry: Registration,
    options: DeregisterOptions,
  ): Promise<Deregistration | undefined> {
    const { instance } = entry;
    const key = keyOf(instance);
    const { reason = '', signal, onLastInstance, timeoutMs = this.#client.timeoutMs } = options;
    const context = { timeoutMs, ...childSignal(signal) };
    if (entry.isUncertain && !(await this.#adoptGeneration(entry, context))) {
      this.#entries.delete(key);
      return undefined;
    }
    const { namespace = '', instance_id } = instance;
    const generation = this.#entries.get(key)?.generation ?? entry.generation;
    const identity = { namespace, instance_id, generation, reason };
    const request = {
      ...identity,
      request_id: this.#newRequestId(),
      ...(onLastInstance && { keep_last: true }),
    };
    try {
      const { existed } = await this.#client.deregister(request, context);
      this.#entries.delete(key);
      return { instance, existed, request };
    } catch (error) {
      if (
        onLastInstance &&
        error instanceof ClientError &&
        error.condition === 'protected_service'
      ) {
        if ((await onLastInstance(instance)) === 'stay') return void this.#paused.delete(key);
        return this.#deregisterOne(entry, { ...options, onLastInstance: undefined });
      }
      // Any other FAILED_PRECONDITION can only mean a stale generation.
      const isTakenOver = error instanceof ClientError && error.status === 'FAILED_PRECONDITION';
      if (!isTakenOver) throw error;
      this.#onTakenOver(entry);
      return undefined;
    }
  }
}
