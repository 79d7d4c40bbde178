// Seeded runs in which every node starts with both --initial-members and --join (docs/design/consensus.md),
// under partitions, crashes and wiped disks from the first boot on.
import { defined } from '../../../src/shared/lib/assert.ts';
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';
import type { MemberChange } from '../../../src/core/ports/peer-protocol.ts';
import type { Violation } from '../../support/checkers/history.ts';
import { asMember } from '../machines/boot.ts';
import type { Machine } from '../machines/machine.ts';
import { Simulation } from '../simulation.ts';
import { faultFree } from './plan-scenario.ts';
import type { Scenario } from './scenario.ts';

/** Set BOOTSTRAP_SEEDS for a longer run. */
const SEEDS = Number(process.env['BOOTSTRAP_SEEDS'] ?? 8);
const FAULTS = 14;
const POLL_MS = 50;
const RECOVERY_MS = 20_000;

class BootstrapRun {
  readonly sim: Simulation;
  readonly #random: Random;
  /** The initial members. The last machine is not listed. */
  readonly #listed: readonly Machine[];
  readonly #uuids = new Set<string>();

  constructor(seed: number) {
    const names = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'].slice(
      0,
      defined([4, 6, 4, 3][seed % 4], 'a size'),
    );
    const parameters = {
      ...faultFree(0),
      nodes: names.slice(0, -1),
      spares: names.slice(-1),
      writeMs: seed % 3 === 0 ? 20 : 1,
      bootstrapOrJoin: true,
    } as const;
    this.sim = new Simulation({ seed, parameters, actions: [] });
    this.#random = seededRandom(seed);
    this.#listed = this.sim.machines.slice(0, -1);
    for (const machine of this.sim.machines) machine.off = false;
  }

  /** Injects random faults, and wipes up to `wipes` disks. The first faults hit the bootstrap. */
  async injectFaults(wipes: number): Promise<void> {
    const { network, machines } = this.sim;
    let remaining = wipes;
    this.sim.startAll();
    for (let step = 0; step < FAULTS; step++) {
      await this.#run(this.#random.integer(1, step < FAULTS / 2 ? 25 : 400));
      const machine = this.#pick(machines);
      const fault = this.#pick(['crash', 'isolate', 'cut', 'heal', 'heal', 'wipe'] as const);
      if (fault === 'crash') machine.crash(this.#random.next() < 0.5);
      else if (fault === 'isolate') this.#isolate(machine);
      else if (fault === 'cut') network.cut(machine.id, this.#pick(machines).id);
      else if (fault === 'heal') this.#heal();
      else if (remaining > 0 && this.#wipe(machine)) remaining--;
    }
    this.#heal();
  }

  /**
   * Wipes all listed nodes but one, which is cut off, down or reachable in turn. The empty nodes
   * must neither bootstrap nor be added.
   */
  async wipeMajority(): Promise<void> {
    await this.#until('a cluster has formed', () => this.#listed.some(({ formed }) => formed));
    const survivor = this.#pick(this.#listed.filter(({ formed }) => formed));
    const wiped = this.#listed.filter((machine) => machine !== survivor);
    this.#isolate(survivor);
    for (const machine of wiped) this.#wipe(machine);
    this.sim.startAll();
    await this.#run(600);
    survivor.crash(false);
    this.sim.network.healAll();
    await this.#run(600);
    await this.injectFaults(0);
    await this.#run(1200);
    for (const { id } of wiped.filter(({ formed }) => formed)) {
      this.#fail('G14', `${id} became a member without an operator`);
    }
  }

  /** Runs the operator's commands for each lost disk, until every machine is a voter. */
  async repair(): Promise<void> {
    const { machines, ledger } = this.sim;
    await this.#until('a leader is elected', () => this.#leader() !== undefined);
    await this.#run(1200);
    const memberOf = ({ id }: Machine) =>
      ledger.membership.committed?.members.find(({ nodeId }) => nodeId === id);
    const lost = machines.filter(
      (one) => ![undefined, one.incarnation].includes(memberOf(one)?.incarnation),
    );
    for (const machine of this.#listed) {
      if (memberOf(machine) === undefined)
        this.#fail('G14', `${machine.id} was removed without an operator`);
    }
    for (const machine of lost) {
      // While the node is down, `member add` comes first, and the members admit it as announced.
      if (this.#random.next() < 0.5) machine.crash(false);
      await this.#change({ kind: 'remove', nodeId: machine.id });
      const member = {
        ...asMember(machine.id),
        incarnation: '',
        clientAddress: `client:${machine.id}`,
      };
      await this.#change({ kind: 'add', member: { ...member, learner: true } });
    }
    // Interrupt some of the joins.
    await this.injectFaults(0);
    for (const machine of machines) {
      await this.#until(`${machine.id} has joined`, () => machine.formed);
      await this.#change({ kind: 'promote', nodeId: machine.id });
    }
    await this.#until('all nodes are voters with the same state', () => {
      return this.sim.converged && machines.every(({ node }) => node?.status().voter);
    });
  }

  /** The number of disks that can be lost without losing the quorum. */
  get tolerance(): number {
    return Math.floor((this.#listed.length - 1) / 2);
  }

  /** Retries a change until it is made, or found to be made. */
  async #change(change: MemberChange): Promise<void> {
    let state: 'idle' | 'pending' | 'done' = 'idle';
    await this.#until(`${JSON.stringify(change)} succeeds`, () => {
      const leader = this.#leader();
      if (state !== 'idle' || leader === undefined) return state === 'done';
      state = 'pending';
      leader.changeMembers(change, {}).then(
        () => (state = 'done'),
        ({ code }: { readonly code: string }) =>
          (state = code === 'alreadyExists' ? 'done' : 'idle'),
      );
      return false;
    });
  }

  #leader(): Machine['node'] {
    return this.sim.machines.find(({ node }) => node?.status().role === 'leader')?.node;
  }

  /** Keeps the last listed member: without it, a new cluster is the correct result. */
  #wipe(machine: Machine): boolean {
    if (!this.#listed.some((other) => other !== machine && other.formed)) return false;
    machine.wipe();
    // Unlike a dead machine, it is restarted and stays in the --join lists.
    machine.lost = false;
    return true;
  }

  #isolate({ id }: Machine): void {
    for (const other of this.sim.machines) this.sim.network.cut(id, other.id);
  }

  #heal(): void {
    this.sim.network.healAll();
    this.sim.startAll();
  }

  async #until(what: string, holds: () => boolean): Promise<void> {
    const { timeline, violations } = this.sim;
    const byMs = timeline.nowMs + RECOVERY_MS;
    while (violations.length === 0 && !holds()) {
      if (timeline.nowMs > byMs) this.#fail('G6', `timeout until ${what}: ${this.sim.summary()}`);
      await this.#run(POLL_MS);
    }
  }

  async #run(forMs: number): Promise<void> {
    const { timeline, machines, violations } = this.sim;
    await timeline.run(timeline.nowMs + forMs, () => violations.length > 0);
    for (const { node } of machines) this.#uuids.add(node?.status().clusterUuid ?? '');
    this.#uuids.delete('');
    if (this.#uuids.size > 1) this.#fail('G14', `two clusters: ${[...this.#uuids].join(', ')}`);
  }

  #pick<T>(from: readonly T[]): T {
    return defined(from[this.#random.integer(0, from.length)], 'the list is not empty');
  }

  #fail(guarantee: string, evidence: string): void {
    this.sim.violations.push({ guarantee, evidence });
  }
}

/** Returns the first violation of the first seed that has one. */
async function overSeeds(script: (run: BootstrapRun) => Promise<void>): Promise<Violation[]> {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const run = new BootstrapRun(seed);
    await script(run);
    const [first] = run.sim.violations;
    if (first !== undefined) return [{ ...first, evidence: `seed ${seed}: ${first.evidence}` }];
  }
  return [];
}

export const bootstrapScenarios: readonly Scenario[] = [
  {
    name: 'empty nodes never form a second cluster beside a member',
    seenIn: 'StatefulSets whose pods all have the bootstrap flags',
    run: () =>
      overSeeds(async (run) => {
        await run.injectFaults(Number.POSITIVE_INFINITY);
        await run.wipeMajority();
      }),
  },
  {
    name: 'one command line bootstraps, replaces a lost disk and adds a node',
    seenIn: 'StatefulSets whose pods all have the bootstrap flags',
    run: () =>
      overSeeds(async (run) => {
        await run.injectFaults(run.tolerance);
        await run.repair();
      }),
  },
];
