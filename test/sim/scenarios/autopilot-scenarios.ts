// Seeded runs without an operator: a voter dies and a new node starts, while other nodes flap, crash
// and are partitioned. Autopilot must repair the membership (docs/design/consensus.md).
import { defined } from '../../../src/shared/lib/assert.ts';
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';
import type { Violation } from '../../support/checkers/history.ts';
import { registration } from '../../support/registration.ts';
import { AutopilotLedger, NOTICED_MS } from '../ledgers/autopilot-ledger.ts';
import type { Machine } from '../machines/machine.ts';
import { Simulation } from '../simulation.ts';
import { faultFree } from './plan-scenario.ts';
import type { Scenario } from './scenario.ts';

/** Set AUTOPILOT_SEEDS for a longer run. */
const SEEDS = Number(process.env['AUTOPILOT_SEEDS'] ?? 3);
const AUTOPILOT = { stableMs: 2500, deadMs: 4000 };
const FAULTS = 8;
const POLL_MS = 20;
const RECOVERY_MS = 40_000;
const WRITE_OPTIONS = { requestId: '', actor: '', from: '' };

class AutopilotRun {
  readonly sim: Simulation;
  readonly ledger: AutopilotLedger;
  readonly #random: Random;
  readonly #acknowledged: string[] = [];
  #writes = 0;

  constructor(seed: number) {
    const names = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'].slice(0, seed % 3 === 0 ? 6 : 4);
    const parameters = {
      ...faultFree(0),
      nodes: names.slice(0, -1),
      spares: names.slice(-1),
      maxDrift: 0.01,
      // Half of the replacements need a snapshot.
      retention: seed % 2 === 0 ? { logEntries: 8 } : {},
      autopilot: AUTOPILOT,
    };
    this.sim = new Simulation({ seed, parameters, actions: [] });
    this.ledger = new AutopilotLedger(this.sim, AUTOPILOT);
    this.#random = seededRandom(seed);
  }

  /** Forms the cluster, then a voter dies for good or returns with an empty disk. */
  async loseVoter(): Promise<void> {
    const { machines } = this.sim;
    this.sim.startAll();
    await this.#until('the cluster has formed', () => this.sim.members.every((one) => one.formed));
    await this.#run(NOTICED_MS);
    const lost = this.#pick(this.sim.members);
    if (this.#random.next() < 0.3) lost.startJoining();
    else lost.retire();
    await this.#run(this.#random.integer(0, 2 * AUTOPILOT.deadMs));
    defined(machines.at(-1), 'a spare').startJoining();
  }

  /** Some faults end before the dead-member timeout, and others after it. */
  async injectFaults(): Promise<void> {
    for (let step = 0; step < FAULTS; step++) {
      const fault = this.#pick(['flap', 'flap', 'crash', 'isolate', 'cut', 'split'] as const);
      // The learner is the most interesting target.
      const machine = this.#pick([...this.sim.members, ...this.sim.members.slice(-1)]);
      for (let left = fault === 'flap' ? 3 : 1; left > 0; left--) {
        this.#inject(fault, machine);
        await this.#run(this.#random.integer(100, fault === 'flap' ? 2500 : 7000));
        this.sim.network.healAll();
        this.sim.startAll();
        await this.#run(this.#random.integer(100, 3000));
      }
    }
  }

  /** The only manual step: a machine that was removed meanwhile starts again with an empty disk. */
  async awaitRepair(): Promise<void> {
    const { ledger, members } = this.sim;
    const expected = members.map(({ id }) => id).join();
    await this.#until(`the voters are ${expected}`, () => {
      for (const machine of members) {
        const wasMember =
          machine.formed && ledger.membership.admits(machine.id, machine.incarnation);
        const leaderLacks = this.#leader()
          ?.status()
          .members.every((one) => one.nodeId !== machine.id);
        if (wasMember && leaderLacks === true && !ledger.membership.knows(machine.id))
          machine.startJoining();
      }
      const { voters = [], members: all = [] } = ledger.membership.committed ?? {};
      const isCurrent = all.every(({ incarnation }) =>
        members.some((one) => one.incarnation === incarnation),
      );
      return voters.join() === expected && isCurrent && this.sim.converged;
    });
    for (const { id, node } of members) {
      const lost = this.#acknowledged.find((one) => !node?.registry.get('default', one));
      if (lost !== undefined) this.#fail('G1', `${id} lacks the acknowledged write ${lost}`);
    }
    if (this.#acknowledged.length === 0) this.#fail('G15', 'no write was acknowledged');
  }

  #inject(fault: string, machine: Machine): void {
    const { network, machines } = this.sim;
    const crashes = fault === 'crash' || (fault === 'flap' && this.#random.next() < 0.5);
    if (crashes) return machine.crash(this.#random.next() < 0.5);
    if (fault === 'cut') return network.cut(machine.id, this.#pick(machines).id);
    const side = fault === 'split' ? [machine, this.#pick(machines)] : [machine];
    for (const { id } of side) {
      for (const other of machines.filter((one) => !side.includes(one))) {
        network.cut(id, other.id);
        network.cut(other.id, id);
      }
    }
  }

  #leader(): Machine['node'] {
    return this.sim.machines.find(({ node }) => node?.status().role === 'leader')?.node;
  }

  async #until(what: string, holds: () => boolean): Promise<void> {
    const { timeline, violations } = this.sim;
    const byMs = timeline.nowMs + RECOVERY_MS;
    while (violations.length === 0 && !holds()) {
      if (timeline.nowMs > byMs) this.#fail('G23', `timeout until ${what}: ${this.sim.summary()}`);
      await this.#run(POLL_MS);
    }
  }

  async #run(forMs: number): Promise<void> {
    const { timeline, violations } = this.sim;
    const untilMs = timeline.nowMs + forMs;
    while (violations.length === 0 && timeline.nowMs < untilMs) {
      if (this.#random.next() < 0.02) this.#write();
      await timeline.run(timeline.nowMs + POLL_MS, () => violations.length > 0);
      this.ledger.poll();
    }
  }

  #write(): void {
    const id = `w${this.#writes++}`;
    const written = this.#leader()?.writes.execute(
      registration(id, { ttlMs: 3_600_000 }),
      WRITE_OPTIONS,
    );
    void written?.then(
      () => this.#acknowledged.push(id),
      () => undefined,
    );
  }

  #pick<T>(from: readonly T[]): T {
    return defined(from[this.#random.integer(0, from.length)], 'the list is not empty');
  }

  #fail(guarantee: string, evidence: string): void {
    this.sim.violations.push({ guarantee, evidence });
  }
}

async function runSeeds(): Promise<readonly Violation[]> {
  let removals = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const run = new AutopilotRun(seed);
    await run.loseVoter();
    await run.injectFaults();
    await run.awaitRepair();
    const [first] = run.sim.violations;
    if (first !== undefined) return [{ ...first, evidence: `seed ${seed}: ${first.evidence}` }];
    removals += run.ledger.removals;
  }
  return removals < SEEDS ? [{ guarantee: 'G23', evidence: 'the ledger missed removals' }] : [];
}

export const autopilotScenarios: readonly Scenario[] = [
  {
    name: 'autopilot replaces a dead voter under partitions and flapping nodes',
    seenIn: 'clusters that lose their quorum by adding a voter before they remove the dead one',
    run: runSeeds,
  },
];
