// Keeps the registry's record of one service equal to the host's state (anti-entropy): reports its
// checks, renews its liveness check, and registers it again when the registry has lost it.
import {
  ClientError,
  type InstanceSpec,
  register,
  type RegistryClient,
} from '../../client/index.ts';
import { shortText } from '../../integrations/consul/format/registration.ts';
import { LIVENESS_CHECK } from '../../shared/model/health/condition.ts';
import { recordLimitSpecs } from '../../shared/model/instance/record-limits.ts';
import type { CheckStatus } from '../../core/registry/index.ts';
import type { CheckResult, CheckRunner } from './check-runner.ts';
import { configDirOf, type HostService, type LocalCheck } from './host-service.ts';
import { type Predecessor, readRecord, statusName, successor } from './takeover.ts';

export interface SyncContext {
  readonly client: RegistryClient;
  readonly newRequestId: () => string;
  readonly log: (level: 'info' | 'warn', event: string, text: string) => void;
}

/**
 * `changes`: only new results. `renewal`: also the liveness check and the checks that do not pass,
 * whose results a restore may have undone. `all`: also the passing checks.
 */
export type SyncScope = 'changes' | 'renewal' | 'all';

type CheckResults = Pick<CheckRunner, 'resultOf'>;

/** For a service whose address may pass to another one. */
export interface AddressGuard {
  /** Whether the service has its address now. Precedes each attempt to renew or register it. */
  readonly confirm: () => Promise<boolean>;
  /** Aborted once the record is outdated, which ends the retries of those calls. */
  readonly outdated: AbortSignal;
}

const UNCONFIRMED: CheckResult = {
  status: 'unhealthy',
  output: 'the agent cannot confirm the address',
};
const ALIVE: CheckResult = { status: 'healthy', output: '' };
/** A frozen node must not use up the TTL. */
const MIN_ATTEMPT_MS = 1000;
const MAX_ATTEMPT_MS = 3000;

const hasStatus = (error: unknown, ...statuses: string[]): boolean =>
  error instanceof ClientError && statuses.includes(error.status);

export class ServiceSync {
  readonly service: HostService;
  /** The fencing token of the last registration. */
  generation = '0';
  readonly #context: SyncContext;
  readonly #checks: CheckResults;
  /** The statuses that the registry is known to have. */
  readonly #stored = new Map<string, CheckStatus>();
  readonly #guard: AddressGuard | undefined;
  #isTakenOver = false;

  constructor(
    context: SyncContext,
    checks: CheckResults,
    service: HostService,
    guard?: AddressGuard,
  ) {
    this.#guard = guard;
    this.#context = context;
    this.#checks = checks;
    this.service = service;
  }

  /** Returns the instance that replaces `before`. The caller registers it and sets `generation`. */
  prepare(
    before: Predecessor | undefined,
    resultOf: (check: LocalCheck) => CheckResult | undefined,
  ): InstanceSpec {
    this.#stored.clear();
    for (const [name, { status }] of before?.results ?? []) this.#stored.set(name, status);
    const { checks } = this.service;
    const statuses = new Map(checks.map((one) => [one.definition.name, resultOf(one)?.status]));
    return successor(this.service, statuses, before);
  }

  /** Resolves with false if the guard prevents it. Rejects with ClientError. */
  async register(instance: InstanceSpec): Promise<boolean> {
    const guard = this.#guard;
    if (guard && !(await guard.confirm())) return false;
    const { client, newRequestId } = this.#context;
    const options = guard && { stopRetries: guard.outdated, precondition: guard.confirm };
    [this.generation = '0'] = (
      await register(client, [instance], newRequestId(), options)
    ).generations;
    return true;
  }

  /** Resolves with true if the service had to be registered again. Rejects with ClientError. */
  async sync(scope: SyncScope): Promise<boolean> {
    try {
      await this.#reportAll(scope);
      return false;
    } catch (error) {
      if (error instanceof ClientError && this.#guard?.outdated.aborted) return false;
      if (!hasStatus(error, 'NOT_FOUND', 'FAILED_PRECONDITION')) throw error;
      if (!(await this.#registerAgain())) return false;
      await this.#reportAll('all');
      return true;
    }
  }

  async #reportAll(scope: SyncScope): Promise<void> {
    let hasOutdatedResult = false;
    for (const check of this.service.checks) {
      const { name } = check.definition;
      const [result, stored] = [this.#checks.resultOf(check), this.#stored.get(name)];
      if (result === undefined) {
        hasOutdatedResult ||= stored !== undefined && stored !== 'unhealthy';
        continue;
      }
      const isDue = scope === 'all' || (scope === 'renewal' && result.status !== 'healthy');
      if (isDue || result.status !== stored) await this.#report(name, result);
    }
    // Last, so that a host that returns is not in rotation with results from before its failure.
    if (hasOutdatedResult) return;
    const liveness = !this.#guard || (await this.#guard.confirm()) ? ALIVE : UNCONFIRMED;
    if (scope !== 'changes' || this.#stored.get(LIVENESS_CHECK) !== liveness.status)
      await this.#report(LIVENESS_CHECK, liveness);
  }

  async #report(check: string, result: CheckResult): Promise<void> {
    const guard = this.#guard;
    if (guard?.outdated.aborted) return;
    const { status, output } = result;
    const { instance, ttlMs } = this.service;
    const request = {
      namespace: instance.namespace,
      instance_id: instance.instance_id,
      generation: this.generation,
      check,
      status: statusName(status),
      output: shortText(output, recordLimitSpecs.reasonBytes.default),
    };
    const attemptMs = Math.min(MAX_ATTEMPT_MS, Math.max(MIN_ATTEMPT_MS, ttlMs / 6));
    this.#stored.delete(check);
    try {
      await this.#context.client.reportCheck(request, {
        attemptMs,
        ...(guard && { stopRetries: guard.outdated }),
        ...(guard && result === ALIVE && { precondition: guard.confirm }),
      });
    } catch (error) {
      // The cluster may have a lower limit for the output.
      if (output === '' || !hasStatus(error, 'INVALID_ARGUMENT')) throw error;
      return this.#report(check, { status, output: '' });
    }
    this.#stored.set(check, status);
  }

  async #registerAgain(): Promise<boolean> {
    const { client, log } = this.#context;
    const { instance, key } = this.service;
    const before = await readRecord(client, instance);
    const wasTakenOver = this.#isTakenOver;
    this.#isTakenOver = before !== undefined && this.#isOfOtherClient(before);
    if (this.#isTakenOver && !wasTakenOver) {
      log(
        'warn',
        'taken-over',
        `${key} was taken over by another client; waiting until it is free`,
      );
    }
    if (this.#isTakenOver || (before === undefined && this.#failsForRemoval())) return false;
    const next = this.prepare(before, (check) => this.#checks.resultOf(check));
    if (!(await this.register(next))) return false;
    log('info', 'registered-again', `registered ${key} again`);
    return true;
  }

  #isOfOtherClient({ instance: record, results }: Predecessor): boolean {
    const { instance } = this.service;
    const isOther =
      record.origin?.agent !== instance.origin?.agent ||
      ![undefined, configDirOf(instance)].includes(configDirOf(record));
    const isFromBackup = Number(record.generation) < Number(this.generation);
    return isOther && !isFromBackup && results.get(LIVENESS_CHECK)?.status !== 'unhealthy';
  }

  /** A service that its failing check has deregistered returns when that check passes. */
  #failsForRemoval(): boolean {
    const { instance, checks } = this.service;
    return checks.some(
      (check) =>
        this.#checks.resultOf(check)?.status === 'unhealthy' &&
        instance.checks?.find(({ name }) => name === check.definition.name)?.deregister_after_ms,
    );
  }
}

/** Removes this generation of the instance, and leaves a later one. */
export async function deregister(
  { client, newRequestId, log }: SyncContext,
  { namespace = '', instance_id }: InstanceSpec,
  generation: string,
  reason = '',
): Promise<void> {
  try {
    await client.deregister({
      namespace,
      instance_id,
      generation,
      reason,
      request_id: newRequestId(),
    });
    log(
      'info',
      'deregistered',
      `deregistered ${namespace}/${instance_id}${reason && `: ${reason}`}`,
    );
  } catch (error) {
    if (!hasStatus(error, 'FAILED_PRECONDITION')) throw error;
  }
}
