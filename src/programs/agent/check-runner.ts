// Runs the host's checks on their intervals, and applies their thresholds.
import { isDeepStrictEqual } from 'node:util';
import type { ClientRuntime } from '../../client/index.ts';
import type { ProbeOutcome } from '../../core/ports/prober.ts';
import type { CheckStatus } from '../../core/registry/index.ts';
import { isOutputDue, type PublishedOutput } from '../../shared/model/health/check-output.ts';
import { recordLimitSpecs } from '../../shared/model/instance/record-limits.ts';
import type { LocalCheck } from './host-service.ts';
import { OutputExcerpt } from './output-excerpt.ts';

export type CheckOutcome = Pick<ProbeOutcome, 'result' | 'output' | 'isRefused'>;
/** Never rejects. */
export type RunCheck = (check: LocalCheck, stop: AbortSignal) => Promise<CheckOutcome>;

export interface CheckResult {
  readonly status: CheckStatus;
  readonly output: string;
  /** From an earlier record. The first own result replaces it, whatever the thresholds. */
  readonly isInherited?: true;
}

interface Running {
  readonly check: LocalCheck;
  readonly stop: AbortController;
  result: CheckResult | undefined;
  logged?: PublishedOutput;
}

const STATUSES = { passed: 'healthy', warning: 'warning', failed: 'unhealthy' } as const;
/** The interval until a check has a result, as on the nodes. */
const STARTING_INTERVAL_MS = 1000;
/** Starting a command blocks the event loop for a few milliseconds, so checks start in groups. */
const GROUP_SIZE = 10;
const GROUP_DELAY_MS = 50;

const keyOf = ({ owner, definition }: LocalCheck): string => `${owner} ${definition.name}`;

const LOGGED_STATUSES = { healthy: 'passing', warning: 'warning', unhealthy: 'critical' } as const;

/** One line for the log. */
export function describeResult(check: LocalCheck, { status, output }: CheckResult): string {
  const subject = `check ${check.definition.name} of ${check.owner || 'the host'}`;
  const text = output.replaceAll(/[\r\n]+/g, ' | ').replaceAll('\t', ' ');
  return `${subject} is ${LOGGED_STATUSES[status]}${text && `: ${text}`}`;
}

export class CheckRunner {
  readonly #runtime: ClientRuntime;
  readonly #run: RunCheck;
  readonly #onChange: (check: LocalCheck, result: CheckResult) => void;
  readonly #running = new Map<string, Running>();

  constructor(
    runtime: ClientRuntime,
    run: RunCheck,
    onChange: (check: LocalCheck, result: CheckResult) => void,
  ) {
    this.#runtime = runtime;
    this.#run = run;
    this.#onChange = onChange;
  }

  /** Runs exactly these checks. An unchanged one continues, and another starts with its result. */
  replace(checks: readonly (readonly [LocalCheck, CheckResult | undefined])[]): void {
    const wanted = new Map(checks.map((entry) => [keyOf(entry[0]), entry]));
    for (const [key, { check, stop }] of this.#running) {
      if (isDeepStrictEqual(check, wanted.get(key)?.[0])) wanted.delete(key);
      else if (this.#running.delete(key)) stop.abort();
    }
    for (const [at, [check, result]] of [...wanted.values()].entries()) {
      const running = { check, result, stop: new AbortController() };
      this.#running.set(keyOf(check), running);
      void this.#repeat(running, Math.floor(at / GROUP_SIZE) * GROUP_DELAY_MS);
    }
  }

  /** Undefined until the check has a result. */
  resultOf(check: LocalCheck): CheckResult | undefined {
    return this.#running.get(keyOf(check))?.result;
  }

  #record(running: Running, result: CheckResult): void {
    const { status, output } = result;
    const nowMs = this.#runtime.now();
    const isSameStatus = status === running.result?.status;
    const excerpt = new OutputExcerpt(recordLimitSpecs.reasonBytes.default);
    running.result = { status, output: excerpt.add(Buffer.from(output)).text() };
    const last = isSameStatus ? running.logged : undefined;
    if ((isSameStatus && status === 'healthy') || (last && !isOutputDue(last, output, nowMs)))
      return;
    running.logged = { output, sinceMs: last?.sinceMs ?? nowMs, checkedAtMs: nowMs };
    this.#onChange(running.check, result);
  }

  async #repeat(running: Running, delayMs: number): Promise<void> {
    const { check, stop } = running;
    const { intervalMs, failuresToUnhealthy, successesToHealthy } = check.definition;
    let [failures, successes] =
      check.appliesFirstResult || running.result?.isInherited
        ? [failuresToUnhealthy, successesToHealthy]
        : [0, 0];
    await this.#runtime.sleep(delayMs, stop.signal);
    while (!stop.signal.aborted) {
      const startMs = this.#runtime.now();
      const { result, output } = await this.#run(check, stop.signal);
      if (result !== 'unknown' && !stop.signal.aborted) {
        [failures, successes] = result === 'failed' ? [failures + 1, 0] : [0, successes + 1];
        if (failures >= failuresToUnhealthy || successes >= successesToHealthy) {
          this.#record(running, { status: STATUSES[result], output });
        }
      }
      const pauseMs = running.result ? intervalMs : Math.min(intervalMs, STARTING_INTERVAL_MS);
      await this.#runtime.sleep(Math.max(0, startMs + pauseMs - this.#runtime.now()), stop.signal);
    }
  }
}
