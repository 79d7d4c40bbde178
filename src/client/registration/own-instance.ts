// The application's handle on one of its registrations.
import { type Condition, conditionOf } from '../../shared/model/health/condition.ts';
import { checkOptions } from '../core/options/option-names.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import type { ActiveInstance, ActiveInstances } from './active-instances.ts';
import type { CheckStatus } from './check.ts';
import type { ReportOptions } from './check-reports.ts';
import type { LeaveOptions, Left, Shutdown } from './shutdown.ts';

export type { LeaveOptions, Left } from './shutdown.ts';

/** @internal */
export interface OwnInstanceParts {
  readonly instances: ActiveInstances;
  readonly active: ActiveInstance;
  readonly api: RegistryApi;
  /** Aborted when the client closes. */
  readonly closed: AbortSignal;
  readonly shutdown: Shutdown;
}

const LIFECYCLES = { starting: 'STARTING', healthy: 'SERVING', draining: 'DRAINING' } as const;
const REPORT_OPTIONS = { check: true, output: true, signal: true } as const;
/** The conditions in which an instance gets traffic (true), or is kept from it on purpose (false). */
const OUTCOMES: Partial<Record<Condition, boolean>> = {
  healthy: true,
  warning: true,
  zero_share: false,
  draining: false,
  maintenance: false,
};

/** An instance that this process has registered. Returned by `Rollcall.register`. */
export class OwnInstance {
  readonly id: string;
  readonly service: string;
  /** The advertised host. */
  readonly host: string;
  readonly port: number;
  /** Aborted when another process registers this id and so takes over the instance. */
  readonly signal: AbortSignal;
  readonly #parts: OwnInstanceParts;

  /** @internal */
  constructor(parts: OwnInstanceParts) {
    const { instance, takenOver } = parts.active;
    this.id = instance.instance_id;
    this.service = instance.service_name ?? '';
    this.host = instance.host ?? '';
    this.port = instance.port ?? 0;
    this.signal = takenOver.signal;
    this.#parts = parts;
  }

  /**
   * Increases with each registration of the id, so it can serve as a fencing token. A decimal
   * string.
   */
  get generation(): string {
    return this.#parts.instances.generationOf(this.#parts.active);
  }

  /**
   * Resolves with true once callers can use the instance, which is after its checks have passed, and
   * with false if it is draining, in maintenance mode or at 0 % of a split. Await it before reporting
   * readiness to a deployment. Rejects like `status`.
   */
  async waitHealthy({ signal }: { readonly signal?: AbortSignal } = {}): Promise<boolean> {
    const { active, api, closed } = this.#parts;
    const stop = AbortSignal.any([this.signal, closed, ...(signal ? [signal] : [])]);
    const selector = { namespace: active.instance.namespace ?? '', services: [this.service] };
    const messages = api.watch({ selector, resumeToken: '', signal: stop, retryForever: true });
    const release = api.runtime.keepAlive?.();
    try {
      for await (const { changes } of messages) {
        const own = changes.findLast(({ instance }) => instance?.instance_id === this.id);
        if (own?.kind !== 'PUT' || !own.instance) continue;
        // A lagging node may still list a predecessor with the same id.
        if (Number(own.instance.generation) < Number(this.generation)) continue;
        const outcome = OUTCOMES[conditionOf(own.instance)];
        if (outcome !== undefined) return outcome;
      }
    } finally {
      release?.();
    }
    throw stop.reason;
  }

  /**
   * Sets the status, and so whether the instance receives traffic. Resolves once the registry has
   * applied it, retrying through outages; re-registration preserves it. Rejects with the abort
   * reason if `signal` is aborted or another process takes over the id, and with a ClientError if
   * the registry rejects the change.
   */
  async status(
    status: keyof typeof LIFECYCLES,
    { signal }: { readonly signal?: AbortSignal } = {},
  ): Promise<void> {
    const { instances, active, api } = this.#parts;
    const lifecycle = LIFECYCLES[status];
    if (lifecycle === undefined) {
      throw new TypeError(`status: invalid value "${status}": use starting, healthy or draining`);
    }
    const signals = signal === undefined ? [this.signal] : [this.signal, signal];
    const stop = AbortSignal.any(signals);
    const release = api.runtime.keepAlive?.();
    try {
      await instances.setLifecycle(active, lifecycle, stop);
    } finally {
      release?.();
    }
    stop.throwIfAborted();
  }

  /**
   * Reports the status of a reported check and restarts its TTL. Retries through outages, and
   * resolves once the registry has applied the report, a later report has replaced it, or the
   * instance has left. Re-registration preserves the status. Rejects like `status`.
   */
  async report(status: CheckStatus, options: ReportOptions = {}): Promise<void> {
    checkOptions(options, REPORT_OPTIONS);
    const { instances, active, api } = this.#parts;
    const release = api.runtime.keepAlive?.();
    try {
      await instances.reportCheck(active, status, options);
    } finally {
      release?.();
    }
    this.signal.throwIfAborted();
    options.signal?.throwIfAborted();
  }

  /**
   * Deregisters, drains, and closes the server unless it has other registrations. The options
   * override those of `register`. Later calls return the result of the first call.
   */
  async leave(options: LeaveOptions = {}): Promise<Left> {
    return this.#parts.shutdown.leave(options);
  }

  /** Calls `listener` when the instance has finished its shutdown. */
  onLeft(listener: () => void): void {
    this.#parts.shutdown.onFinished(listener);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.leave();
  }
}
