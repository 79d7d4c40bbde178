// One tenure of the lease: renews it, runs the work, and stops that before the lease can expire.
import { conditionOf } from '../../shared/model/condition.ts';
import type { SetStatusRequest } from '../../shared/schema/gen/rollcall/v1/SetStatusRequest.ts';
import { ClientError } from '../core/client-error.ts';
import { drainOrSkip } from '../core/drain.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import type { ElectionView } from './election-view.ts';
import { isConflict, type Lease, releaseReason } from './lease.ts';
import { lockDelayMs } from './lock-delay.ts';

/** Fractions of the TTL, from the sending of the last acknowledged renewal. */
const RENEW_AT = 0.1;
const STOP_AT = 2 / 3;
const DEADLINE_AT = 0.9;
/** A renewal tries three nodes before the work has to stop. */
const ATTEMPT_FRACTION = 1 / 6;

export type ElectionState = 'standby' | 'waiting' | 'active' | 'resigning' | 'error';

export interface Tenure {
  /** The fencing token, a decimal integer. */
  readonly token: string;
  /** Aborted before the drain. */
  readonly resigning: AbortSignal;
  /** Aborted when the work must stop. */
  readonly signal: AbortSignal;
  /** Aborted if the work is still running at the deadline. */
  readonly overdue: AbortSignal;
  /** Puts the instance into rotation. */
  serve(): Promise<void>;
  /** Drains the instance, and then aborts `signal`. */
  resign(reason: string): void;
}

export interface HolderOptions {
  readonly api: RegistryApi;
  readonly newRequestId: () => string;
  /** The lease is released once this has settled. */
  readonly work: (tenure: Tenure) => Promise<void>;
  /** Called before the work starts and after each renewal, with a monotonic time. */
  readonly onDeadline?: (deadlineMs: number) => void;
  readonly report: (state: ElectionState, message: string) => void;
  readonly drainMs: number;
  readonly minDrainMs: number;
  /** How long after `serve` a check that has never passed may fail. */
  readonly startupMs: number;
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
  /** The work ended by itself, or its check failed. */
  hasFailed = false;
  readonly #options: HolderOptions;
  readonly #lease: Lease;
  readonly #view: ElectionView;
  /** The lock delay has passed. */
  #isExclusive = false;
  #serving: Promise<void> | undefined;
  #mustPassFromMs = Number.POSITIVE_INFINITY;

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
    try {
      await this.#awaitLockDelay();
      // After a pause of this process, the monitor's timer may not have fired yet.
      this.#inspect();
      if (this.resigning.aborted) return;
      report('active', `active, with fencing token ${this.token}`);
      onDeadline?.(this.#timeAt(DEADLINE_AT));
      await work(this);
      this.hasFailed ||= !this.resigning.aborted;
    } catch (error) {
      // Work that was abandoned at the deadline may still be running.
      this.#isExclusive &&= !this.overdue.aborted;
      throw error;
    } finally {
      for (const controller of [this.#resigning, this.#stopping, this.#ended]) controller.abort();
    }
  }

  /** Call after `run`. */
  release(): Promise<ClientError | undefined> {
    return this.#lease.release(this.#isExclusive ? releaseReason(this.token) : '');
  }

  serve(): Promise<void> {
    this.#serving ??= this.#serve();
    return this.#serving;
  }

  resign(reason: string): void {
    if (this.resigning.aborted) return;
    this.#options.report('resigning', `resigning: ${reason}`);
    this.#resigning.abort();
    void this.#drain(reason).finally(() => this.#stopping.abort());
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
    const { api, onDeadline } = this.#options;
    const lease = this.#lease;
    const { signal } = this.#ended;
    for (;;) {
      await api.runtime.sleep(RENEW_AT * lease.ttlMs, signal);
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
    while (!signal.aborted) {
      this.#inspect();
      if (runtime.now() >= this.#timeAt(DEADLINE_AT)) return this.#overdue.abort();
      const dueMs = this.#timeAt(this.signal.aborted ? DEADLINE_AT : STOP_AT);
      await this.#view.changed(Math.max(1, dueMs - runtime.now()), signal);
    }
  }

  #inspect(): void {
    if (this.signal.aborted) return;
    const nowMs = this.#options.api.runtime.now();
    const { lease: record, revision = 0 } = this.#view;
    const isOwn = record?.generation === this.token;
    if (nowMs >= this.#timeAt(STOP_AT)) return this.#stopNow('the lease could not be renewed');
    if (this.#lease.remainingMs === 0 || (!isOwn && revision >= Number(this.token)))
      return this.#stopNow('the lease was removed or replaced');
    if (!isOwn || this.resigning.aborted) return;
    const condition = conditionOf(record);
    const isFailing = record.checks.length > 0 && ['failing', 'last_resort'].includes(condition);
    if (record.status === 'HEALTHY') this.#mustPassFromMs = Number.NEGATIVE_INFINITY;
    if (condition === 'draining') this.resign('a handover was requested');
    else if (record.maintenance) {
      // Only a node before 0.6.0 stores this mode for a lease.
      this.hasFailed = true;
      this.resign(`maintenance mode: end it with rollcall maintenance off ${record.instance_id}`);
    } else if (isFailing && nowMs >= this.#mustPassFromMs) {
      this.hasFailed = true;
      this.resign('a health check fails');
    }
  }

  #stopNow(reason: string): void {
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
