// One tenure of the lease: renews it, runs the work, and stops that before the lease can expire.
import { conditionOf } from '../../shared/model/health/condition.ts';
import type { SetStatusRequest } from '../../shared/schema/gen/rollcall/v1/SetStatusRequest.ts';
import { ClientError } from '../core/errors/client-error.ts';
import { drainOrSkip } from '../core/calls/drain.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import type { ElectionView } from './election-view.ts';
import { isConflict, type Lease } from './lease.ts';
import { lockDelayMs } from './lock-delay.ts';
import { type Release, releaseReason } from './release.ts';

/** Fractions of the TTL, from the sending of the last acknowledged renewal. */
const RENEW_AT = 0.1;
const STOP_AT = 2 / 3;
const DEADLINE_AT = 0.9;
/** A renewal tries three nodes before the work has to stop. */
const ATTEMPT_FRACTION = 1 / 6;
/** Timers do not count a suspend of the host, so only polling notices one. */
const SUSPEND_POLL_MS = 50;

export type ElectionState = 'standby' | 'waiting' | 'active' | 'resigning' | 'error';

/** Why a tenure ended against the plan. */
export interface Failure {
  /** `ended`: the work, by itself. `startup`: a check never passed. */
  readonly kind: 'ended' | 'check' | 'startup' | 'maintenance';
  readonly text: string;
}

export interface Tenure {
  /** The fencing token, a decimal integer. */
  readonly token: string;
  /** Aborted before the drain. */
  readonly resigning: AbortSignal;
  /** Aborted when the work must stop. */
  readonly signal: AbortSignal;
  /** Aborted, with a message, if the work is still running at the deadline or its stop timeout. */
  readonly overdue: AbortSignal;
  /** Puts the instance into rotation. */
  serve(): Promise<void>;
  /** Drains the instance, and then aborts `signal`. */
  resign(reason: string, failure?: Failure['kind']): void;
}

export interface HolderOptions {
  readonly api: RegistryApi;
  readonly newRequestId: () => string;
  /** The lease is released once this has settled. Resolves with a description of its end. */
  readonly work: (tenure: Tenure) => Promise<string>;
  /** Called before the work starts and after each renewal, with a monotonic time. */
  readonly onDeadline?: (deadlineMs: number) => void;
  readonly report: (state: ElectionState, message: string) => void;
  readonly drainMs: number;
  readonly minDrainMs: number;
  /** How long after `serve` a check that has never passed may fail. */
  readonly startupMs: number;
  /** How long the work may run after `signal`. Absent if the work enforces its own limit. */
  readonly stopTimeoutMs?: number;
}

export class Holder implements Tenure {
  readonly #resigning = new AbortController();
  readonly #stopping = new AbortController();
  readonly #overdue = new AbortController();
  readonly #ended = new AbortController();
  readonly resigning: AbortSignal = this.#resigning.signal;
  readonly signal: AbortSignal = this.#stopping.signal;
  readonly overdue: AbortSignal = this.#overdue.signal;
  readonly token: string;
  failure: Failure | undefined;
  readonly #options: HolderOptions;
  readonly #lease: Lease;
  readonly #view: ElectionView;
  /** The lock delay has passed. */
  #isExclusive = false;
  #release: Release = { code: 'lease_released', text: '' };
  #serving: Promise<void> | undefined;
  #mustPassFromMs = Number.POSITIVE_INFINITY;
  #hasPassed = false;

  constructor(options: HolderOptions, lease: Lease, view: ElectionView) {
    this.#options = options;
    this.#lease = lease;
    this.#view = view;
    this.token = lease.identity.generation;
  }

  /** Settles like the work. The lease is then no longer renewed. */
  async run(): Promise<void> {
    const { work, report, onDeadline } = this.#options;
    void this.#keepRenewing();
    void this.#monitor();
    this.signal.addEventListener('abort', () => void this.#limitStop());
    try {
      await this.#awaitLockDelay();
      // After a pause of this process, the monitor's timer may not have fired yet.
      this.#inspect();
      if (this.resigning.aborted) return;
      report('active', `active, with fencing token ${this.token}`);
      onDeadline?.(this.#timeAt(DEADLINE_AT));
      const end = await work(this);
      // The watchdog may have ended the work before the monitor has noticed why.
      this.#inspect();
      if (!this.resigning.aborted) this.#setCause(end, 'ended');
    } catch (error) {
      // Work that was abandoned may still be running.
      this.#release = this.overdue.aborted
        ? { code: 'lease_abandoned', text: 'the work did not stop' }
        : { code: 'lease_failed', text: 'the work ended with an error' };
      throw error;
    } finally {
      for (const controller of [this.#ended, this.#resigning, this.#stopping]) controller.abort();
    }
  }

  /** Call after `run`. */
  release(): Promise<ClientError | undefined> {
    const reason = releaseReason(this.#release);
    return this.#lease.release(this.#isExclusive ? reason : '');
  }

  serve(): Promise<void> {
    this.#serving ??= this.#serve();
    return this.#serving;
  }

  resign(reason: string, failure?: Failure['kind']): void {
    if (this.resigning.aborted) return;
    this.#setCause(reason, failure);
    this.#options.report('resigning', `resigning: ${reason}`);
    this.#resigning.abort();
    void this.#drain(reason).finally(() => this.#stopping.abort());
  }

  #setCause(text: string, kind?: Failure['kind']): void {
    this.#release = { code: kind ? 'lease_failed' : 'lease_released', text };
    this.failure = kind && { kind, text };
  }

  get #suspendNote(): string {
    const seconds = Math.round(this.#lease.suspendedMs / 1000);
    return seconds > 0 ? `, because the host was suspended for ${seconds} s` : '';
  }

  #timeAt(fraction: number): number {
    return this.#lease.renewedAtMs + fraction * this.#lease.ttlMs;
  }

  async #awaitLockDelay(): Promise<void> {
    const { api, report } = this.#options;
    const { runtime } = api;
    const acquiredMs = runtime.now();
    const delayMs = await lockDelayMs(api, this.#lease, this.#view, this.#ended.signal);
    if (delayMs > 0) {
      report('waiting', `waiting ${delayMs} ms, because an earlier holder may still be running`);
      await runtime.sleep(Math.max(0, acquiredMs + delayMs - runtime.now()), this.resigning);
    }
    this.#isExclusive = delayMs === 0 || !this.resigning.aborted;
  }

  async #keepRenewing(): Promise<void> {
    const { onDeadline } = this.#options;
    const lease = this.#lease;
    const { signal } = this.#ended;
    for (;;) {
      await lease.pause(RENEW_AT * lease.ttlMs, signal);
      if (signal.aborted || lease.remainingMs === 0) return;
      await this.#attempt(lease.renew({ signal, attemptMs: ATTEMPT_FRACTION * lease.ttlMs }));
      if (signal.aborted) return;
      onDeadline?.(this.#timeAt(DEADLINE_AT));
      this.#inspect();
    }
  }

  /** Waits for no call, so a pending one cannot delay the stop. */
  async #monitor(): Promise<void> {
    const { runtime } = this.#options.api;
    const { signal } = this.#ended;
    const pollMs = runtime.uptimeMs ? SUSPEND_POLL_MS : Number.POSITIVE_INFINITY;
    while (!signal.aborted) {
      this.#inspect();
      if (runtime.now() >= this.#timeAt(DEADLINE_AT))
        return this.#overdue.abort(
          `the work did not stop before the end of its lease${this.#suspendNote}`,
        );
      const dueMs = this.#timeAt(this.signal.aborted ? DEADLINE_AT : STOP_AT);
      await this.#view.changed(Math.max(1, Math.min(pollMs, dueMs - runtime.now())), signal);
    }
  }

  async #limitStop(): Promise<void> {
    const { api, stopTimeoutMs } = this.#options;
    if (stopTimeoutMs === undefined) return;
    await api.runtime.sleep(stopTimeoutMs, this.#ended.signal);
    if (!this.#ended.signal.aborted)
      this.#overdue.abort(`the work did not stop within stopTimeoutMs (${stopTimeoutMs} ms)`);
  }

  #inspect(): void {
    if (this.signal.aborted) return;
    const nowMs = this.#options.api.runtime.now();
    const { lease: record, revision = 0 } = this.#view;
    const isOwn = record?.generation === this.token;
    if (nowMs >= this.#timeAt(STOP_AT))
      return this.#stopNow(`the lease could not be renewed${this.#suspendNote}`);
    if (this.#lease.remainingMs === 0 || (!isOwn && revision >= Number(this.token)))
      return this.#stopNow('the lease was removed or replaced');
    if (!isOwn || this.resigning.aborted) return;
    const condition = conditionOf(record);
    const isFailing = record.checks.length > 0 && ['failing', 'last_resort'].includes(condition);
    this.#hasPassed ||= record.status === 'HEALTHY';
    if (condition === 'draining') this.resign('a handover was requested');
    else if (record.maintenance) {
      // Only a node before 0.6.0 stores this mode for a lease.
      const remedy = `end it with rollcall maintenance off ${record.instance_id}`;
      this.resign(`maintenance mode: ${remedy}`, 'maintenance');
    } else if (isFailing && this.#hasPassed) this.resign('a health check fails', 'check');
    else if (!this.#hasPassed && nowMs >= this.#mustPassFromMs && record.checks.length > 0) {
      const problem = `a health check has not passed within ${this.#options.startupMs} ms`;
      // Without a result, a successor would do no better.
      if (isFailing) this.resign(problem, 'startup');
      else this.#options.report('error', `${problem}: see rollcall explain ${record.instance_id}`);
    }
  }

  #stopNow(reason: string): void {
    if (!this.resigning.aborted) this.#setCause(reason);
    this.#options.report('resigning', `stopping: ${reason}`);
    this.#resigning.abort();
    this.#stopping.abort();
  }

  async #serve(): Promise<void> {
    const { api, startupMs } = this.#options;
    const request = this.#request({ status: 'HEALTHY' });
    this.#mustPassFromMs = api.runtime.now() + startupMs;
    while (!this.resigning.aborted) {
      if (await this.#attempt(api.setStatus(request, { signal: this.signal }))) return;
      await api.runtime.sleep(RENEW_AT * this.#lease.ttlMs, this.resigning);
    }
  }

  async #drain(reason: string): Promise<void> {
    if (this.#serving === undefined) return;
    await this.#serving;
    const { api, drainMs, minDrainMs } = this.#options;
    const { signal } = this;
    const request = this.#request({ status: 'DRAINING', reason });
    await this.#attempt(api.setStatus(request, { signal }));
    await Promise.all([
      minDrainMs > 0 && api.runtime.sleep(minDrainMs, signal),
      drainMs > 0 &&
        drainOrSkip(
          api,
          (drain, context) => api.setStatus({ ...request, drain }, context),
          drainMs,
          signal,
        ),
    ]);
  }

  #request(fields: SetStatusRequest): SetStatusRequest {
    return { ...this.#lease.identity, ...fields, request_id: this.#options.newRequestId() };
  }

  /** Resolves with whether the call succeeded. */
  async #attempt(call: Promise<unknown>): Promise<boolean> {
    try {
      await call;
      return true;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (!this.signal.aborted && !isConflict(error)) this.#options.report('error', error.message);
      return false;
    }
  }
}
