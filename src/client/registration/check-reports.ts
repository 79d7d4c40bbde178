// Sends the statuses of one instance's reported checks. Reports of a check are sent in order, and
// only the latest is retried, so an outage neither queues reports nor restores an older status.
import type { ReportCheckRequest } from '../../shared/schema/gen/rollcall/v1/ReportCheckRequest.ts';
import { ClientError } from '../core/errors/client-error.ts';
import type { RegistryCalls } from '../core/registry-api.ts';
import { type CheckStatus, toStatusProto } from './check.ts';
import type { InstanceSpec } from './registration.ts';
import { kindOf } from '../../shared/model/instance/check-fields.ts';
import { checkNames } from '../../shared/model/instance/defaults.ts';

export interface ReportOptions {
  /** The name of the check. Required only if the instance has several reported checks. */
  readonly check?: string;
  /** A short reason, at most 512 bytes. It is stored only if the status changes. */
  readonly output?: string;
  /** Stops the retries, and rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** The instance's current generation, or undefined once this process no longer manages it. */
export type GenerationSource = () => string | undefined;

type Report = ReportCheckRequest & { readonly check: string };

const RETRY_MS = 1000;

/** @internal */
export class CheckReports {
  readonly #api: RegistryCalls;
  readonly #instance: InstanceSpec;
  readonly #latest = new Map<string, Report>();
  /** The last delivery of each check, which the next one waits for. Never rejects. */
  readonly #deliveries = new Map<string, Promise<unknown>>();

  constructor(api: RegistryCalls, instance: InstanceSpec) {
    this.#api = api;
    this.#instance = instance;
  }

  /** See `OwnInstance.report`. */
  send(status: CheckStatus, options: ReportOptions, generation: GenerationSource): Promise<void> {
    const { namespace = '', instance_id } = this.#instance;
    const { output = '', signal } = options;
    if (typeof output !== 'string') throw new TypeError('output: must be a string');
    const check = this.#nameOf(options.check);
    const report = {
      namespace,
      instance_id,
      check,
      output,
      status: toStatusProto('status', status),
    };
    return this.#enqueue(report, generation, signal);
  }

  /** Repeats the latest reports, because a registration that was lost has lost its results too. */
  resend(generation: GenerationSource): void {
    for (const report of this.#latest.values()) {
      // A rejection is returned to the application by its next report.
      this.#enqueue(report, generation).catch(() => undefined);
    }
  }

  #nameOf(given: string | undefined): string {
    const { checks = [] } = this.#instance;
    const names = checkNames(checks, kindOf).filter((_, position) => checks[position]?.reported);
    const name = given ?? (names.length === 1 ? names[0] : undefined);
    if (name !== undefined && names.includes(name)) return name;
    throw new TypeError(
      names.length === 0
        ? 'check: the instance has no reported check: register it with check: { reported: true }'
        : `check: must name a reported check: ${names.join(', ')}`,
    );
  }

  #enqueue(report: Report, generation: GenerationSource, signal?: AbortSignal): Promise<void> {
    const { check } = report;
    this.#latest.set(check, report);
    const previous = this.#deliveries.get(check) ?? Promise.resolve();
    const delivery = previous.then(() => this.#deliver(report, generation, signal));
    this.#deliveries.set(
      check,
      delivery.catch(() => undefined),
    );
    return delivery;
  }

  async #deliver(
    report: Report,
    generationOf: GenerationSource,
    signal?: AbortSignal,
  ): Promise<void> {
    for (; ; await this.#api.runtime.sleep(RETRY_MS, signal)) {
      if (signal?.aborted === true) return;
      const generation = generationOf();
      if (generation === undefined || this.#latest.get(report.check) !== report) return;
      try {
        await this.#api.reportCheck({ ...report, generation }, signal && { signal });
        return;
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        // The instance is missing or has another generation; the next heartbeat handles that.
        const isLost = error.status === 'NOT_FOUND' || error.status === 'FAILED_PRECONDITION';
        if (error.fate === 'final' && !isLost) throw error;
      }
    }
  }
}
