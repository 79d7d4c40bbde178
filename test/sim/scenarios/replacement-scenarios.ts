// Seeded replacements of all voters with autopilot's default times. Healthy nodes must keep a quorum
// at every step, and the cluster must end with as many voters as it began with (docs/design/consensus.md).
import { defined } from '../../../src/shared/lib/assert.ts';
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';
import type { Violation } from '../../support/checkers/history.ts';
import { registration } from '../../support/registration.ts';
import { AutopilotLedger } from '../ledgers/autopilot-ledger.ts';
import type { Machine } from '../machines/machine.ts';
import { Simulation } from '../simulation.ts';
import { faultFree } from './plan-scenario.ts';
import type { Scenario } from './scenario.ts';

/** Set AUTOPILOT_SEEDS for a longer run. */
const SEEDS = Number(process.env['AUTOPILOT_SEEDS'] ?? 4);
const AUTOPILOT = { stableMs: 10_000, deadMs: 300_000 };
const ORDERS = ['start first', 'stop first', 'start all first', 'start two first'] as const;
const POLL_MS = 50;
/** Long enough for a new node to become a voter, even after a leader change. */
const READY_MS = 16_000;

class Replacement {
  readonly sim: Simulation;
  readonly #ledger: AutopilotLedger;
  readonly #random: Random;
  readonly #old: Machine[];
  readonly #spares: Machine[];
  #writes = 0;

  constructor(seed: number) {
    const nodes = ['n1', 'n2', 'n3'];
    const parameters = { ...faultFree(0), nodes, spares: ['n4', 'n5', 'n6'], autopilot: AUTOPILOT };
    this.sim = new Simulation({ seed, parameters, actions: [] });
    this.#ledger = new AutopilotLedger(this.sim, AUTOPILOT);
    this.#random = seededRandom(seed);
    this.#old = this.sim.machines.slice(0, nodes.length);
    this.#spares = this.sim.machines.slice(nodes.length);
  }

  async perform(order: (typeof ORDERS)[number]): Promise<void> {
    this.sim.startAll();
    await this.#run(3000);
    const lead = { 'stop first': 0, 'start first': 1, 'start two first': 2, 'start all first': 3 };
    for (let started = 0; started < lead[order]; started++) await this.#startNext();
    while (this.#old.length > 0) {
      await this.#stopNext();
      await this.#startNext();
    }
    await this.#run(READY_MS);
    const voters = this.sim.voters.map(({ id }) => id).join();
    if (voters !== 'n4,n5,n6') this.#fail(`the voters are ${voters}`);
  }

  async #startNext(): Promise<void> {
    this.#spares.shift()?.startJoining();
    await this.#run(READY_MS);
  }

  /** Stops the leader if it is an old node, because its successor has observed nothing. */
  async #stopNext(): Promise<void> {
    const leading = this.#old.findIndex(({ node }) => node?.status().role === 'leader');
    const machine = defined(this.#old.splice(Math.max(0, leading), 1)[0], 'an old node is left');
    machine.off = true;
    if (this.#random.next() < 0.7) void machine.stop();
    else machine.retire();
    await this.#run(this.#random.integer(1500, 4000));
    await this.#write(`after ${machine.id} stopped`);
  }

  async #write(when: string): Promise<void> {
    // Time stands still after a violation, so no replacement has started.
    if (this.sim.violations.length > 0) return;
    const node = defined(this.sim.members.at(-1)?.node, 'a node is running');
    const options = { requestId: '', actor: '', from: '' };
    const outcome = { isAcknowledged: false };
    node.writes.execute(registration(`w${this.#writes++}`, { ttlMs: 3_600_000 }), options).then(
      () => (outcome.isAcknowledged = true),
      () => undefined,
    );
    await this.#run(500);
    if (!outcome.isAcknowledged) this.#fail(`no write was acknowledged ${when}`);
  }

  async #run(forMs: number): Promise<void> {
    const { timeline, violations } = this.sim;
    const untilMs = timeline.nowMs + forMs;
    while (violations.length === 0 && timeline.nowMs < untilMs) {
      await timeline.run(timeline.nowMs + POLL_MS, () => violations.length > 0);
      this.#ledger.poll();
    }
  }

  #fail(evidence: string): void {
    this.sim.violations.push({ guarantee: 'G26', evidence });
  }
}

async function runSeeds(): Promise<readonly Violation[]> {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const order = defined(ORDERS[(seed - 1) % ORDERS.length], 'an order');
    const run = new Replacement(seed);
    await run.perform(order);
    const [first] = run.sim.violations;
    if (first !== undefined)
      return [{ ...first, evidence: `seed ${seed}, ${order}: ${first.evidence}` }];
  }
  return [];
}

export const replacementScenarios: readonly Scenario[] = [
  {
    name: 'a rolling replacement keeps the quorum and the number of voters',
    seenIn: 'clusters that keep the seats of replaced voters until those are a majority',
    run: runSeeds,
  },
];
