// Candidates for one active instance, under faults of theirs, of the nodes and of an operator (G28).
// Their program is slow to stop, and a watchdog ends it at the deadline.
import type { RegistryApi } from '../../../src/client/core/registry-api.ts';
import { runCandidate, type Tenure } from '../../../src/client/index.ts';
import { defined } from '../../../src/shared/lib/assert.ts';
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';
import type { Violation } from '../../support/checkers/history.ts';
import { type Link, runtimeOf, sdkApi } from '../clients/sdk-api.ts';
import { createNodeClock } from '../machines/node-clock.ts';
import { Simulation } from '../simulation.ts';
import type { Process } from '../timeline.ts';
import { faultFree } from './plan-scenario.ts';
import type { Scenario } from './scenario.ts';

/** Set ELECTION_SEEDS for a longer run. */
const SEEDS = Number(process.env['ELECTION_SEEDS'] ?? 2);
const FAULTS = 40;
const TTL_MS = 2000;
const LEASE = { instance_id: 'billing:active' };
const ADDRESS = { service_name: 'billing', host: '127.0.0.1', ttl_ms: TTL_MS };

interface Host {
  readonly process: Process;
  readonly link: Link;
  readonly api: RegistryApi;
  readonly stop: AbortController;
  isWorking: boolean;
  /** On its own clock. */
  deadlineMs: number;
}

const isRunning = ({ isWorking, deadlineMs, api }: Host): boolean =>
  isWorking && api.runtime.now() < deadlineMs;

class Election {
  readonly #sim: Simulation;
  readonly #random: Random;
  readonly #operator: RegistryApi;
  readonly #hosts: Host[] = [];
  readonly #tokens: number[] = [];
  #holder: Host | undefined;
  #requests = 0;

  constructor(seed: number) {
    this.#sim = new Simulation({
      seed,
      parameters: { ...faultFree(0), maxDrift: 0.01 },
      actions: [],
    });
    this.#random = seededRandom(seed);
    this.#operator = this.#newHost('operator').api;
  }

  async run(): Promise<readonly Violation[]> {
    const { timeline, violations } = this.#sim;
    this.#sim.startAll();
    await timeline.run(3000);
    for (let count = 0; count < 3; count++) this.#startCandidate();
    for (let count = 0; count < FAULTS; count++) {
      await timeline.run(timeline.nowMs + this.#random.integer(0, 2 * TTL_MS));
      this.#injectFault();
    }
    await timeline.run(timeline.nowMs + 10 * TTL_MS);
    if (!this.#hosts.some(isRunning)) this.#fail('no candidate is active after the faults');
    if (this.#tokens.length < 5) this.#fail(`inconclusive: ${this.#tokens.length} holders`);
    return violations;
  }

  #newHost(name: string): Host {
    const process = { name, alive: true, pausedUntilMs: 0 };
    const drift = { rate: 0.97 + 0.06 * this.#random.next(), wallOffsetMs: 0 };
    const runtime = runtimeOf(createNodeClock(this.#sim.timeline, process, drift, 0), this.#random);
    const link = { isCut: false, responseDelayMs: 0 };
    const api = sdkApi(this.#sim, runtime, link, this.#random);
    return { process, link, api, stop: new AbortController(), isWorking: false, deadlineMs: 0 };
  }

  #startCandidate(): void {
    const port = this.#hosts.length + 1;
    const host = this.#newHost(`candidate-${port}`);
    this.#hosts.push(host);
    const options = {
      api: host.api,
      instance: {
        ...ADDRESS,
        instance_id: host.process.name,
        port,
        ttl_ms: this.#pick([1, 1, 2]) * TTL_MS,
      },
      newRequestId: () => `request-${this.#requests++}`,
      drainMs: 0,
      minDrainMs: 0,
      startupMs: 0,
      report: () => undefined,
      warn: () => undefined,
      onFailure: () => undefined,
      onDeadline: (deadlineMs: number) => {
        host.isWorking = isRunning(host);
        host.deadlineMs = deadlineMs;
      },
      work: (tenure: Tenure) => this.#work(host, tenure),
    };
    runCandidate(options, host.stop.signal).catch((error: unknown) => this.#fail(String(error)));
  }

  async #work(host: Host, tenure: Tenure): Promise<string> {
    const token = Number(tenure.token);
    const last = this.#tokens.at(-1) ?? 0;
    if (token <= last) this.#fail(`token ${token} follows ${last}`);
    if (this.#hosts.some(isRunning)) this.#fail(`token ${token} starts while ${last} is running`);
    this.#tokens.push(token);
    this.#holder = host;
    host.isWorking = true;
    void tenure.serve();
    const { runtime } = host.api;
    while (host.isWorking && !tenure.signal.aborted) await runtime.sleep(TTL_MS, tenure.signal);
    await runtime.sleep(this.#pick([0, TTL_MS]), tenure.overdue);
    host.isWorking = false;
    return 'the watchdog has ended the work';
  }

  #injectFault(): void {
    const { timeline, network, machines } = this.#sim;
    const live = this.#hosts.filter(({ process, stop }) => process.alive && !stop.signal.aborted);
    const host = this.#pick([
      ...live,
      ...live.flatMap((one) => (one === this.#holder ? [one, one, one] : [])),
    ]);
    const leader =
      machines.find(({ node }) => node?.status().role === 'leader') ?? this.#pick(machines);
    const forMs = this.#random.integer(100, 3 * TTL_MS);
    const during = (begin: () => unknown, end: () => unknown) => (): void => {
      begin();
      timeline.after(forMs, undefined, 'heal', () => void end());
    };
    const replacing = (end: () => unknown) => (): void => {
      end();
      this.#startCandidate();
    };
    const send = (call: (api: RegistryApi) => Promise<unknown>) => (): void =>
      void call(this.#operator).catch(() => undefined);
    const slowThenCut = (): void => {
      host.link.responseDelayMs = TTL_MS / 2;
      timeline.after(forMs / 3, undefined, 'cut', () => void (host.link.isCut = true));
    };
    this.#pick<() => unknown>([
      during(slowThenCut, () => Object.assign(host.link, { isCut: false, responseDelayMs: 0 })),
      during(
        () => (host.link.isCut = true),
        () => (host.link.isCut = false),
      ),
      () => (host.process.pausedUntilMs = timeline.nowMs + forMs),
      replacing(() => (host.process.alive = false)),
      replacing(() => host.stop.abort()),
      during(
        () => leader.crash(true),
        () => leader.start(),
      ),
      during(
        () => machines.forEach(({ id }) => network.cut(leader.id, id)),
        () => network.healAll(),
      ),
      () => leader.pause(timeline.nowMs + forMs),
      send((api) => api.deregister(LEASE)),
      send((api) => api.register({ instance: { ...ADDRESS, ...LEASE, port: 999 } })),
      send((api) => api.setStatus({ ...LEASE, status: 'DRAINING' })),
    ])();
  }

  #pick<T>(items: readonly T[]): T {
    return defined(items[this.#random.integer(0, items.length)], 'an item');
  }

  #fail(evidence: string): void {
    this.#sim.violations.push({ guarantee: 'G28', evidence });
  }
}

async function runSeeds(): Promise<readonly Violation[]> {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const [first] = await new Election(seed).run();
    if (first !== undefined) return [{ ...first, evidence: `seed ${seed}: ${first.evidence}` }];
  }
  return [];
}

export const electionScenarios: readonly Scenario[] = [
  {
    name: 'active instances never overlap, and their tokens increase',
    seenIn: 'hashicorp/consul#9788',
    run: runSeeds,
  },
];
