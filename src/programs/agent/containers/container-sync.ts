// Keeps the registry's record of one container equal to its state, and drains it before a stop.
import { isDeepStrictEqual } from 'node:util';
import { ClientError } from '../../../client/index.ts';
import type { Container } from '../../../integrations/docker/container.ts';
import type { Kills } from '../../../integrations/docker/container-watch.ts';
import type { Engine } from '../../../integrations/docker/engine.ts';
import { withLabelName } from '../../../integrations/docker/labels.ts';
import { formatAddress } from '../../../shared/net/address/address.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { blockersText } from '../../../shared/model/callers/blockers-text.ts';
import { describeResult, type RunCheck } from '../check-runner.ts';
import type { HostService } from '../host-service.ts';
import { deregister, ServiceSync, type SyncContext, type SyncScope } from '../service-sync.ts';
import { readRecord } from '../takeover.ts';
import { drainContainer, STOPPING } from './container-drain.ts';
import { ContainerHealth } from './container-health.ts';
import { type ContainerRecord, type ServiceRecord, STATE_CHECK } from './container-record.ts';
import { hasOutlivedStop, type Stop, stopOf } from './container-stop.ts';

export interface ContainerContext extends SyncContext {
  readonly engine: Engine;
  readonly runCheck: RunCheck;
  readonly ttlMs: number;
  readonly isEngineAvailable: () => boolean;
  /** Applies a current list of the containers. Resolves with false if the engine gives none. */
  readonly confirm: () => Promise<boolean>;
  /** Requests a call of `sync`. */
  readonly wake: () => void;
}

export interface Observation {
  readonly container: Container;
  readonly record: ContainerRecord;
  readonly kills: Kills;
}

interface Registration {
  readonly sync: ServiceSync;
  readonly health: ContainerHealth;
  readonly outdated: AbortController;
  isRejected?: boolean;
}

const OUTLIVED_STOP =
  'outlived its stop signal, and was killed: set init: true if its program has no handler for the signal, or raise stop_grace_period';
const RETRY_MS = 250;
/** The id belongs to this container, whichever agent has registered it. */
const ANY_GENERATION = '0';

export class ContainerSync {
  readonly #context: ContainerContext;
  #observed: Observation | undefined;
  #registration: Registration | undefined;
  #removal: { readonly service: HostService; readonly reason: string } | undefined;
  /** Set during a stop, and aborted when it ends. */
  #stopping: AbortController | undefined;
  #draining: Promise<void> | undefined;
  #syncing: Promise<unknown> = Promise.resolve();
  /** The last warning of each log event. */
  readonly #warnings = new Map<string, string>();

  constructor(context: ContainerContext) {
    this.#context = context;
  }

  /** The record that the container has, or had until its stop began. */
  get service(): HostService | undefined {
    const { record } = this.#observed ?? {};
    return record?.kind === 'service' ? record.service : undefined;
  }

  get isObserved(): boolean {
    return this.#observed !== undefined;
  }

  get isFinished(): boolean {
    return !this.#observed && !this.#removal && !this.#draining;
  }

  /** Settles once the container has received its signal. */
  get draining(): Promise<void> | undefined {
    return this.#draining;
  }

  /** Without an argument, applies new signals, the time and the engine's availability. */
  update(observed = this.#observed): void {
    if (observed === undefined) return;
    this.#observed = observed;
    const { container, record, kills } = observed;
    if (hasOutlivedStop(container, kills)) this.#warn('stop-signal-ignored', OUTLIVED_STOP);
    const stop = this.#currentStop();
    if (stop !== undefined) {
      if (this.#stopping === undefined) this.#beginStop(observed, stop);
      return;
    }
    this.#endStop();
    if (record.kind !== 'service') {
      if (record.kind !== 'one-off') this.#warnSkipped(record.reason);
      return this.#retire('container has no address');
    }
    if (record.warning !== '') this.#warn('container-warning', record.warning);
    if (!isDeepStrictEqual(record.service, this.#registration?.sync.service)) {
      this.#closeRegistration();
      this.#registration = this.#newRegistration(record);
    }
    this.#registration?.health.update(container, this.#context.isEngineAvailable());
  }

  /** Stops the probes. The next `sync` deregisters the container. */
  end(reason: string): void {
    this.#observed = undefined;
    this.#endStop();
    this.#retire(reason);
  }

  /** Resolves with true if the registry had lost the record. Rejects if a retry may help. */
  async sync(scope: SyncScope): Promise<boolean> {
    if (this.#draining !== undefined) return false;
    const synced = this.remove().then(() => this.#report(scope));
    this.#syncing = synced.catch(() => undefined);
    return synced;
  }

  #newRegistration(record: ServiceRecord): Registration {
    const {
      client: { runtime },
      engine,
      runCheck,
      wake,
      log,
      ttlMs,
    } = this.#context;
    const health = new ContainerHealth({ runtime, engine, runCheck }, record, (check, result) => {
      log(result.status === 'healthy' ? 'info' : 'warn', 'check', describeResult(check, result));
      wake();
    });
    const outdated = new AbortController();
    let confirmedAtMs = runtime.now();
    const confirm = async (): Promise<boolean> => {
      const isListed = await this.#context.confirm();
      // Without the engine, only uninterrupted probes show that an address has kept its owner.
      const isProbed = !health.mayHaveLostAddress && runtime.now() - confirmedAtMs < ttlMs;
      if (record.isAssigned && !isListed && !isProbed) return false;
      confirmedAtMs = runtime.now();
      return !outdated.signal.aborted;
    };
    const guard = { confirm, outdated: outdated.signal };
    return {
      health,
      outdated,
      sync: new ServiceSync(this.#context, health, record.service, guard),
    };
  }

  /** The part of `sync` that deregisters an ended run. */
  async remove(): Promise<void> {
    while (this.#removal !== undefined && this.#draining === undefined) {
      const removal = this.#removal;
      const { instance, key } = removal.service;
      await deregister(this.#context, instance, ANY_GENERATION, removal.reason).catch((error) =>
        this.#warn('container-warning', `cannot deregister ${key}: ${rejectionText(error)}`),
      );
      if (this.#removal === removal) this.#removal = undefined;
    }
  }

  async #report(scope: SyncScope): Promise<boolean> {
    const registration = this.#registration;
    if (!registration || (registration.isRejected && scope === 'changes')) return false;
    try {
      registration.isRejected = false;
      const isNew = registration.sync.generation === '0';
      if (isNew) await this.#register(registration);
      if (registration !== this.#registration || registration.sync.generation === '0') return false;
      return await registration.sync.sync(isNew ? 'renewal' : scope);
    } catch (error) {
      this.#warnSkipped(rejectionText(error));
      registration.isRejected = true;
      return false;
    }
  }

  async #register({ sync, health }: Registration): Promise<void> {
    const { client, log } = this.#context;
    const { instance, key, checks } = sync.service;
    const before = await readRecord(client, instance);
    if (sync !== this.#registration?.sync) return;
    const isSameRun =
      Number(before?.instance.registered_at_ms) > Number(this.#observed?.container.startedAtMs);
    if (isSameRun && before?.results.get(STATE_CHECK)?.status === 'healthy') health.notePass();
    if (checks.some((one) => before?.results.has(one.definition.name) && !health.resultOf(one)))
      health.reportStartingAsFailure();
    // An operator's drain also survives a change of the agent's address.
    const next = {
      ...sync.prepare(before, (check) => health.resultOf(check)),
      ...(before && { lifecycle: before.instance.lifecycle }),
    };
    if (!(await sync.register(next))) return;
    const { host = '', port = 0 } = instance;
    log('info', 'registered', `registered ${key} at ${formatAddress({ host, port })}`);
  }

  #retire(reason: string, service = this.#registration?.sync.service): void {
    if (service !== undefined) this.#removal = { service, reason };
    this.#closeRegistration();
  }

  #closeRegistration(): void {
    this.#registration?.outdated.abort();
    this.#registration?.health.close();
    this.#registration = undefined;
  }

  #currentStop(): Stop | undefined {
    const { engine, ttlMs, isEngineAvailable } = this.#context;
    // Only the engine can show that a container has survived its stop.
    const graceMs = this.#stopping && !isEngineAvailable() ? Number.POSITIVE_INFINITY : ttlMs;
    const { container, kills } = this.#observed ?? {};
    return container && kills && stopOf(container, kills, engine.now(), graceMs);
  }

  #beginStop({ container, record }: Observation, { signal, drainMs }: Stop): void {
    this.#stopping = new AbortController();
    const ended = this.#stopping.signal;
    this.#retire(STOPPING, this.service ?? this.#registration?.sync.service);
    // A container without an address may have another agent, whose drain a signal would cut short.
    if (signal === undefined || record.kind === 'no-address') return;
    const draining = this.#drain(drainMs, ended)
      .then(() => this.#forwardSignal(container, ended))
      .finally(() => {
        if (this.#draining === draining) this.#draining = undefined;
        this.#context.wake();
      });
    this.#draining = draining;
  }

  #endStop(): void {
    this.#stopping?.abort();
    this.#stopping = undefined;
  }

  /** Ends after `drainMs`, even if the registry is unavailable. `sync` confirms the removal. */
  async #drain(drainMs: number, ended: AbortSignal): Promise<void> {
    const { service } = this;
    if (service === undefined) return;
    const { client, log } = this.#context;
    const { key } = service;
    const done = new AbortController();
    const drain = await Promise.race([
      // A registration that is in flight must not follow the removal.
      this.#syncing.then(() =>
        done.signal.aborted
          ? undefined
          : drainContainer(this.#context, service, drainMs, done.signal),
      ),
      client.runtime.sleep(drainMs, AbortSignal.any([ended, done.signal])).then(() => undefined),
    ]);
    done.abort();
    if (drain?.watchers_pending === 0) log('info', 'drained', `drained ${key}`);
    else
      log(
        'warn',
        'drain-incomplete',
        `${key} stops, although clients may still use it${blockersText(drain?.blockers)}`,
      );
  }

  async #forwardSignal({ id }: Container, ended: AbortSignal): Promise<void> {
    const { engine, client, ttlMs } = this.#context;
    const untilMs = client.runtime.now() + ttlMs;
    do {
      const { signal } = this.#currentStop() ?? {};
      if (signal === undefined || ended.aborted) return;
      try {
        return await engine.kill(id, signal, ended);
      } catch (error) {
        if (!ended.aborted)
          this.#warn('signal-failed', `cannot send signal ${signal}: ${messageOf(error)}`);
      }
      await client.runtime.sleep(RETRY_MS, ended);
    } while (client.runtime.now() < untilMs);
  }

  #warnSkipped(reason: string): void {
    this.#warn('container-skipped', `skipped: ${reason}`);
  }

  #warn(event: string, problem: string): void {
    if (this.#warnings.get(event) === problem) return;
    this.#warnings.set(event, problem);
    const subject = this.#observed ? `container ${this.#observed.container.name}: ` : '';
    this.#context.log('warn', event, subject + problem);
  }
}

/** Rethrows an error that does not concern only this container. */
function rejectionText(error: unknown): string {
  const isRejection =
    error instanceof ClientError && error.fate === 'final' && error.status !== 'UNAUTHENTICATED';
  if (!isRejection) throw error;
  return withLabelName(error.message);
}
