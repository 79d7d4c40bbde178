// The client's registrations, which share one batched heartbeat call but have independent
// lifecycles.
import { ClientError } from '../core/errors/client-error.ts';
import type { EmitEvent } from '../core/events.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import type { Outage } from '../core/outage.ts';
import type { CheckStatus } from './check.ts';
import type { CheckReports, GenerationSource, ReportOptions } from './check-reports.ts';
import { Registrar, type RegistrarEvent } from './registrar.ts';
import { keyOf, type InstanceSpec } from './registration.ts';
import type { WorkerGroup } from './worker-group.ts';
import { blockersOf } from '../../shared/model/callers/blockers-text.ts';

/** An active registration. */
export interface ActiveInstance {
  readonly instance: InstanceSpec;
  /** The instance lives and dies with this process. */
  readonly isOwn: boolean;
  /** Aborted when another process has registered the id. */
  readonly takenOver: AbortController;
  /** Set in a worker of node:cluster, whose siblings may have registered the same id. */
  readonly group: WorkerGroup | undefined;
  readonly reports: CheckReports;
}

interface HeartbeatLoop {
  readonly stop: AbortController;
  readonly ended: Promise<unknown>;
}

/** Added to the drain timeout, in case the registry does not respond. */
const DEREGISTER_MS = 5000;
/** The drain timeout when the client is closed: the shortest that a node accepts. */
const CLOSE_DRAIN_MS = 1000;

export class ActiveInstances {
  readonly #api: RegistryApi;
  readonly #outage: Outage;
  readonly #emit: EmitEvent;
  readonly #registrar: Registrar;
  readonly #active = new Map<string, ActiveInstance>();
  readonly #pendingWatchers = new Map<string, number | undefined>();
  #loop: HeartbeatLoop | undefined;
  #areHeartbeatsRejected = false;

  constructor(api: RegistryApi, outage: Outage, emit: EmitEvent, newRequestId: () => string) {
    this.#api = api;
    this.#outage = outage;
    this.#emit = emit;
    const report = (event: RegistrarEvent): void => this.#report(event);
    const isOwn = (one: InstanceSpec): boolean => this.#active.get(keyOf(one))?.isOwn === true;
    this.#registrar = new Registrar({ client: api, newRequestId, report, isOwn });
  }

  /**
   * Retries while the registry is unavailable. Resolves with false if stopped first. Rejects with a
   * ClientError on a final rejection.
   */
  async register(active: ActiveInstance, stop: AbortSignal): Promise<boolean> {
    const { instance, group } = active;
    const key = keyOf(instance);
    if (this.#active.has(key)) {
      throw new TypeError(`id: ${instance.instance_id} is already registered by this process`);
    }
    this.#active.set(key, active);
    try {
      await group?.join();
      const result = await this.#registrar.register([instance], stop);
      if (result !== undefined) {
        this.#onRecovered();
        await this.#restartHeartbeats();
        return true;
      }
      // Stopped before a response, but an attempt may have been applied, so deregister.
      await this.leave(active, 0, '');
      return false;
    } catch (error) {
      this.#active.delete(key);
      await group?.leave();
      throw error;
    }
  }

  generationOf({ instance }: ActiveInstance): string {
    return this.#registrar.generationOf(instance);
  }

  setLifecycle(
    { instance }: ActiveInstance,
    lifecycle: 'SERVING' | 'STARTING' | 'DRAINING',
    stop: AbortSignal,
  ): Promise<void> {
    return this.#registrar.setLifecycle(instance, lifecycle, stop);
  }

  reportCheck(active: ActiveInstance, status: CheckStatus, options: ReportOptions): Promise<void> {
    return active.reports.send(status, options, this.#generationSource(active));
  }

  #generationSource(active: ActiveInstance): GenerationSource {
    return () => {
      const generation = this.generationOf(active);
      // A report with generation 0 would also apply to another process's registration.
      const isManaged = this.#active.get(keyOf(active.instance)) === active && generation !== '0';
      return isManaged ? generation : undefined;
    };
  }

  /**
   * Deregisters and drains the instance. Resolves with the number of watchers that may still use
   * it. That number is undefined if the registry is unavailable, another process has the id, or
   * `drainMs` is 0.
   */
  async leave(
    { instance, takenOver, group }: ActiveInstance,
    drainMs: number,
    reason: string,
    onDeregistered: () => void = () => undefined,
  ): Promise<number | undefined> {
    const key = keyOf(instance);
    if (!this.#active.has(key) || takenOver.signal.aborted) return undefined;
    const hasOtherWorkers = (await group?.leave()) === true;
    // Pause the heartbeats first, because one that is in flight could re-register the instance.
    await this.#pauseHeartbeats();
    if (hasOtherWorkers) {
      this.#registrar.forget(instance);
      this.#active.delete(key);
      this.#resumeHeartbeats();
      return undefined;
    }
    const timeout = new AbortController();
    const finished = new AbortController();
    void this.#api.runtime
      .sleep(drainMs + DEREGISTER_MS, finished.signal)
      .then(() => timeout.abort());
    const leaving = this.#registrar.deregister({
      timeoutMs: DEREGISTER_MS,
      ...(drainMs === 0 ? {} : { drainMs }),
      reason,
      signal: timeout.signal,
      only: instance,
      onDeregistered,
    });
    this.#resumeHeartbeats();
    try {
      await leaving;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      this.#emit({
        kind: 'deregistration-failed',
        id: instance.instance_id,
        reason: error.message,
      });
    } finally {
      finished.abort();
      this.#active.delete(key);
    }
    const pending = this.#pendingWatchers.get(key);
    this.#pendingWatchers.delete(key);
    return drainMs === 0 ? undefined : pending;
  }

  /** Deregisters all remaining instances. */
  async close(): Promise<void> {
    await Promise.all(
      [...this.#active.values()].map((active) => this.leave(active, CLOSE_DRAIN_MS, '')),
    );
    await this.#pauseHeartbeats();
  }

  async #restartHeartbeats(): Promise<void> {
    await this.#pauseHeartbeats();
    this.#resumeHeartbeats();
  }

  async #pauseHeartbeats(): Promise<void> {
    const loop = this.#loop;
    loop?.stop.abort();
    await loop?.ended;
  }

  #resumeHeartbeats(): void {
    if (this.#loop?.stop.signal.aborted === false) return;
    const stop = new AbortController();
    this.#loop = { stop, ended: this.#registrar.renew(stop.signal) };
  }

  #onRecovered(): void {
    this.#outage.markUp(this);
    if (this.#areHeartbeatsRejected) this.#emit({ kind: 'heartbeats-resumed' });
    this.#areHeartbeatsRejected = false;
  }

  #report(event: RegistrarEvent): void {
    switch (event.kind) {
      case 'outage': {
        const { fate, message: reason } = event.error;
        if (fate !== 'final') return this.#outage.markDown(this, event.error);
        // A rejection shows that the registry is available.
        this.#outage.markUp(this);
        this.#areHeartbeatsRejected = true;
        return this.#emit({ kind: 'heartbeats-refused', reason });
      }
      case 'outageOver':
        return this.#onRecovered();
      case 'registeredAgain': {
        const { instance, generation } = event;
        const active = this.#active.get(keyOf(instance));
        active?.reports.resend(this.#generationSource(active));
        return this.#emit({ kind: 'registered-again', id: instance.instance_id, generation });
      }
      case 'takenOver': {
        const id = event.instance.instance_id;
        const active = this.#active.get(keyOf(event.instance));
        this.#emit({ kind: 'taken', id });
        void active?.group?.leave();
        const parts = { fate: 'final', status: 'FAILED_PRECONDITION' } as const;
        return active?.takenOver.abort(
          new ClientError(`another process has registered ${id}`, parts),
        );
      }
      case 'deregistered': {
        const { instance, watchersPending: pending } = event;
        this.#pendingWatchers.set(keyOf(instance), pending);
        return this.#emit({
          kind: 'deregistered',
          id: instance.instance_id,
          pending,
          ...blockersOf(event),
        });
      }
    }
  }
}
