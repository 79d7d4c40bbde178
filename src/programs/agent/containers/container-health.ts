// The check results of one run of a container: its state, its HEALTHCHECK and the agent's probe.
import type { ClientRuntime } from '../../../client/index.ts';
import type { Container } from '../../../integrations/docker/container.ts';
import { type CheckResult, CheckRunner, type RunCheck } from '../check-runner.ts';
import type { LocalCheck } from '../host-service.ts';
import { STATE_CHECK } from './container-record.ts';

type OnChange = (check: LocalCheck, result: CheckResult) => void;

const PASSING: CheckResult = { status: 'healthy', output: '' };
/** For this long, a probe that has never passed leaves the instance STARTING. */
const START_PERIOD_MS = 30_000;
const STARTING_INTERVAL_MS = 250;
const LATE_START_INTERVAL_MS = 750;

export class ContainerHealth {
  readonly #runtime: ClientRuntime;
  readonly #checks: readonly LocalCheck[];
  readonly #runner: CheckRunner;
  readonly #onChange: OnChange;
  readonly #closed = new AbortController();
  #container: Container | undefined;
  #isEngineAvailable = true;
  #reportsStarting = true;
  readonly #notified = new Map<LocalCheck, CheckResult['status']>();
  /** The probe's last result until it has passed, when the runner takes over. */
  #startup: CheckResult | undefined;

  constructor(
    runtime: ClientRuntime,
    run: RunCheck,
    checks: readonly LocalCheck[],
    onChange: OnChange,
  ) {
    this.#runtime = runtime;
    this.#checks = checks;
    this.#onChange = onChange;
    this.#runner = new CheckRunner(runtime, run, () => this.#notify());
    const [, probe] = checks;
    if (probe !== undefined) void this.#awaitFirstPass(probe, run);
  }

  update(container: Container, isEngineAvailable: boolean): void {
    this.#container = container;
    if (this.#checks.length === 1 && isEngineAvailable !== this.#isEngineAvailable)
      this.#runner.replace(isEngineAvailable ? [] : this.#checks.map((one) => [one, PASSING]));
    this.#isEngineAvailable = isEngineAvailable;
    this.#notify();
  }

  /** The registry has a result for the check, which only a failure can take out of rotation. */
  reportStartingAsFailure(): void {
    this.#reportsStarting = false;
  }

  /** Undefined while the container is starting. */
  resultOf(check: LocalCheck): CheckResult | undefined {
    const probed = this.#runner.resultOf(check);
    if (check.definition.name !== STATE_CHECK)
      return probed ?? (this.#reportsStarting ? undefined : this.#startup);
    const { status, health } = this.#container ?? {};
    // A paused or unhealthy container accepts connections, so the fallback cannot overrule these.
    if (status !== 'running') return { status: 'unhealthy', output: `the container is ${status}` };
    if (health === undefined || health.status === 'healthy') return probed ?? PASSING;
    if (health.status === 'starting' && this.#reportsStarting && !this.#notified.has(check))
      return undefined;
    const output = `HEALTHCHECK is ${health.status}${health.output && `: ${health.output}`}`;
    return { status: 'unhealthy', output };
  }

  close(): void {
    this.#closed.abort();
    this.#runner.replace([]);
  }

  #notify(): void {
    for (const check of this.#checks) {
      const result = this.resultOf(check);
      if (result === undefined || result.status === this.#notified.get(check)) continue;
      this.#notified.set(check, result.status);
      this.#onChange(check, result);
    }
  }

  async #awaitFirstPass(probe: LocalCheck, run: RunCheck): Promise<void> {
    const { signal } = this.#closed;
    const lateAtMs = this.#runtime.now() + START_PERIOD_MS;
    while (!signal.aborted) {
      const { result, output } = await run(probe, signal);
      if (signal.aborted) return;
      if (result === 'passed' || result === 'warning') {
        this.#runner.replace([
          [probe, { status: result === 'passed' ? 'healthy' : result, output }],
        ]);
        return this.#notify();
      }
      const isLate = this.#runtime.now() >= lateAtMs;
      if (isLate) this.reportStartingAsFailure();
      if (result === 'failed') this.#startup = { status: 'unhealthy', output };
      this.#notify();
      await this.#runtime.sleep(isLate ? LATE_START_INTERVAL_MS : STARTING_INTERVAL_MS, signal);
    }
  }
}
