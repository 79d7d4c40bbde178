// The check results of one run of a container: its state, its HEALTHCHECK and the agent's probe.
import type { Container } from '../../../integrations/docker/container.ts';
import { TEST_PORT_LABEL } from '../../../integrations/docker/labels.ts';
import {
  type CheckOutcome,
  type CheckResult,
  CheckRunner,
  type RunCheck,
} from '../check-runner.ts';
import type { LocalCheck } from '../host-service.ts';
import { type ServiceRecord, STATE_CHECK } from './container-record.ts';
import { type HealthcheckContext, passesEarly, STARTING_INTERVAL_MS } from './early-healthcheck.ts';

type OnChange = (check: LocalCheck, result: CheckResult) => void;

const PASSING: CheckResult = { status: 'healthy', output: '' };
const DETACHED: CheckResult = {
  status: 'unhealthy',
  output: 'the container whose network it shares has restarted: restart this one too',
};
const REFUSAL_REMEDY = `although the HEALTHCHECK passes: listen on all interfaces, or set the label ${TEST_PORT_LABEL} to false`;
/** For this long, a probe that has never passed leaves the instance STARTING. */
const START_PERIOD_MS = 30_000;
const LATE_START_INTERVAL_MS = 750;

export class ContainerHealth {
  readonly #context: HealthcheckContext;
  readonly #checks: readonly LocalCheck[];
  readonly #runner: CheckRunner;
  /** Runs the TCP probe of the state check. */
  readonly #stateRunner: CheckRunner;
  readonly #isAssigned: boolean;
  readonly #testsPort: boolean;
  readonly #onChange: OnChange;
  readonly #closed = new AbortController();
  /** Set once the agent runs the HEALTHCHECK itself, and aborted by the first verdict. */
  #early: AbortController | undefined;
  #container: Container | undefined;
  #isEngineAvailable = true;
  #reportsStarting = true;
  /** The HEALTHCHECK's last verdict. An engine that restarts reports `starting` again. */
  #wasHealthy: boolean | undefined;
  /** A HEALTHCHECK also passes if the server listens only on loopback, so the port is tested once. */
  #isUntested: boolean;
  #refusal: CheckResult | undefined;
  /** The first failed probe without the engine. A later success may come from another container. */
  #addressLoss: CheckResult | undefined;
  readonly #notified = new Map<LocalCheck, CheckResult['status']>();
  /** The probe's last result until it has passed, when the runner takes over. */
  #startup: CheckResult | undefined;

  constructor(
    context: HealthcheckContext,
    { service: { checks }, isAssigned, isProbedDirectly, testsPort }: ServiceRecord,
    onChange: OnChange,
  ) {
    const { runtime, runCheck: run } = context;
    this.#context = context;
    this.#checks = checks;
    this.#onChange = onChange;
    this.#runner = new CheckRunner(runtime, run, () => this.#notify());
    const runState: RunCheck = async (check, stop) => {
      const outcome = await run(check, stop);
      if (!stop.aborted) this.#onStateProbe(outcome);
      return outcome;
    };
    this.#stateRunner = new CheckRunner(runtime, runState, () => this.#notify());
    this.#isAssigned = isAssigned;
    this.#testsPort = testsPort;
    const [, probe] = checks;
    this.#isUntested = testsPort && isProbedDirectly && probe === undefined;
    if (probe !== undefined) void this.#awaitFirstPass(probe, run);
  }

  get mayHaveLostAddress(): boolean {
    return this.#addressLoss !== undefined;
  }

  update(container: Container, isEngineAvailable: boolean): void {
    const { status } = container.health ?? {};
    this.#container = container;
    this.#isEngineAvailable = isEngineAvailable;
    if (isEngineAvailable) this.#addressLoss = undefined;
    if (status !== 'starting') this.#wasHealthy = status === 'healthy';
    if (this.#wasHealthy === undefined) void this.#checkEarly(container);
    this.#applyState();
  }

  /** The registry's record, or the agent's own exec, shows that the HEALTHCHECK has passed. */
  notePass(): void {
    this.#wasHealthy ??= true;
    this.#applyState();
  }

  /** The registry has a result for the check, which only a failure can take out of rotation. */
  reportStartingAsFailure(): void {
    this.#reportsStarting = false;
  }

  /** Undefined while the container is starting. */
  resultOf(check: LocalCheck): CheckResult | undefined {
    if (check.definition.name !== STATE_CHECK)
      return this.#runner.resultOf(check) ?? (this.#reportsStarting ? undefined : this.#startup);
    if (this.#container === undefined) return undefined;
    const { status, health, mode, networkOwner, startedAtMs } = this.#container;
    // A paused or unhealthy container accepts connections, so the fallback cannot overrule these.
    if (status !== 'running') return { status: 'unhealthy', output: `the container is ${status}` };
    if (mode !== 'host' && networkOwner.startedAtMs > startedAtMs) return DETACHED;
    if (this.#addressLoss !== undefined) return this.#addressLoss;
    if (health === undefined || this.#wasHealthy)
      return this.#isUntested ? this.#refusal : (this.#stateRunner.resultOf(check) ?? PASSING);
    if (health.status === 'starting' && this.#reportsStarting && !this.#notified.has(check))
      return undefined;
    const output = `HEALTHCHECK is ${health.status}${health.output && `: ${health.output}`}`;
    return { status: 'unhealthy', output };
  }

  close(): void {
    this.#closed.abort();
    this.#early?.abort();
    this.#runner.replace([]);
    this.#stateRunner.replace([]);
  }

  async #checkEarly(container: Container): Promise<void> {
    const [state] = this.#checks;
    if (state === undefined || this.#early !== undefined) return;
    this.#early = new AbortController();
    const portProbe = this.#testsPort ? state : undefined;
    if (await passesEarly(this.#context, container, portProbe, this.#early.signal)) this.notePass();
  }

  #applyState(): void {
    if (this.#wasHealthy !== undefined) this.#early?.abort();
    const [state, probe] = this.#checks;
    const isInDoubt = this.#isUntested || this.#container?.health?.status === 'starting';
    const isProbed = this.#isEngineAvailable
      ? probe === undefined && this.#testsPort && this.#wasHealthy && isInDoubt
      : probe === undefined || this.#isAssigned;
    this.#stateRunner.replace(
      state && isProbed ? [[{ ...state, port: (probe ?? state).port }, PASSING]] : [],
    );
    this.#notify();
  }

  #onStateProbe({ result, output, isRefused }: CheckOutcome): void {
    const failure = result === 'failed' ? ({ status: 'unhealthy', output } as const) : undefined;
    if (this.#isAssigned && !this.#isEngineAvailable) this.#addressLoss ??= failure;
    // A timeout may come from a firewall that only the agent is behind.
    this.#refusal =
      failure && isRefused ? { ...failure, output: `${output}, ${REFUSAL_REMEDY}` } : undefined;
    this.#isUntested &&= this.#refusal !== undefined;
    this.#applyState();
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
    const { runtime } = this.#context;
    const lateAtMs = runtime.now() + START_PERIOD_MS;
    while (!signal.aborted) {
      const { result, output } = await run(probe, signal);
      if (signal.aborted) return;
      if (result === 'passed' || result === 'warning') {
        this.#runner.replace([
          [probe, { status: result === 'passed' ? 'healthy' : result, output }],
        ]);
        return this.#notify();
      }
      const isLate = runtime.now() >= lateAtMs;
      if (isLate) this.reportStartingAsFailure();
      if (result === 'failed') this.#startup = { status: 'unhealthy', output };
      this.#notify();
      await runtime.sleep(isLate ? LATE_START_INTERVAL_MS : STARTING_INTERVAL_MS, signal);
    }
  }
}
