// One scenario for each cause that extends a TTL (lease rule 4). The lease checker compares each
// expiry with its model, so an extension must be neither too short nor too long.
import { defined } from '../../../src/shared/lib/assert.ts';
import { revision } from '../../../src/shared/lib/ids.ts';
import type { Disruptions, Violation } from '../../support/checkers/history.ts';
import { checkLeases } from '../../support/checkers/lease-checker.ts';
import { registration } from '../../support/registration.ts';
import { replayOrder } from '../ledgers/replay-order.ts';
import type { Machine } from '../machines/machine.ts';
import { Simulation } from '../simulation.ts';
import { faultFree } from './plan-scenario.ts';
import type { Scenario } from './scenario.ts';

const TTL_MS = 4000;
const STEP_MS = 200;

class LeaseRun {
  readonly #sim = new Simulation({ seed: 1, parameters: faultFree(0), actions: [] });
  #overload: Disruptions['overload'];

  async start(ids: readonly string[]): Promise<void> {
    this.#sim.startAll();
    await this.run(3);
    const { writes } = defined(this.leader.node, 'the leader runs');
    const options = { requestId: '', actor: '', from: '' };
    for (const id of ids) void writes.execute(registration(id, { ttlMs: TTL_MS }), options);
    await this.run(1);
  }

  get leader(): Machine {
    const leader = this.#sim.members.find(({ id, node }) => node?.status().leaderId === id);
    return defined(leader, 'a leader');
  }

  follower(position: number): Machine {
    return defined(this.#sim.members.filter((one) => one !== this.leader)[position], 'a follower');
  }

  /** From now on, the machine reads each heartbeat after this wait. */
  overload({ id: member }: Machine, waitMs: number): void {
    this.#overload = { member, waitMs, fromMs: this.#sim.timeline.nowMs };
  }

  beat(machine: Machine, ...ids: readonly string[]): void {
    const { timeline, records } = this.#sim;
    const sent = { generation: revision(0), sentAtMs: timeline.nowMs, member: machine.id };
    const beats = ids.map((instanceId) => ({ ...sent, namespace: 'default', instanceId }));
    const read = async (): Promise<void> => {
      const { failures } = await defined(machine.node, 'the node runs').heartbeat(beats, {});
      for (const [at, beat] of beats.entries()) {
        const outcome = failures.find(({ position }) => position === at)?.reason ?? 'acknowledged';
        records.beats.push({ ...beat, endedAtMs: timeline.nowMs, outcome });
      }
    };
    timeline.after(this.#waitMs(machine), machine.process, 'heartbeat', () => void read());
  }

  async run(seconds: number, eachSecond?: (second: number) => void): Promise<void> {
    const { timeline, members } = this.#sim;
    for (let elapsedMs = 0; elapsedMs < seconds * 1000; elapsedMs += STEP_MS) {
      if (elapsedMs % 1000 === 0) eachSecond?.(elapsedMs / 1000);
      for (const one of members) one.node?.slicer.inputWait.record(this.#waitMs(one));
      await timeline.run(timeline.nowMs + STEP_MS);
    }
  }

  check(running: readonly string[]): readonly Violation[] {
    const { ledger, plan, records, appliedAtMs, leaderSinceMs: electedMs, timeline } = this.#sim;
    const leases = {
      beats: records.beats,
      keeps: running.map((instanceId) => ({ instanceId, fromMs: 0, toMs: timeline.nowMs })),
      appliedAtMs,
      stable: { fromMs: electedMs, toMs: timeline.nowMs },
      clockDrift: 0,
      disruptions: { electedMs, leader: this.leader.id, overload: this.#overload },
    };
    const { order } = replayOrder(ledger.committed, plan.parameters);
    const history = { writes: [], watches: [], finals: [], leases };
    const byRevision = new Map(order.map((changes, at) => [at + 1, changes]));
    return [...this.#sim.violations, ...checkLeases(history, byRevision)];
  }

  #waitMs({ id }: Machine): number {
    return id === this.#overload?.member ? this.#overload.waitMs : 0;
  }
}

/** The fleet reaches a new leader at 20 instances per second. */
async function reconnect(size: number): Promise<readonly Violation[]> {
  const fleet = Array.from({ length: size }, (_, at) => `running-${at}`);
  const run = new LeaseRun();
  await run.start([...fleet, 'stopped', 'stops-later']);
  await run.run(1, () => run.beat(run.leader, ...fleet, 'stopped'));
  run.leader.retire();
  await run.run(2);
  run.beat(run.leader, 'stops-later');
  await run.run(26, (second) => run.beat(run.leader, ...fleet.slice(0, 20 * (second + 1))));
  return run.check(fleet);
}

async function overload(role: 'leader' | 'follower'): Promise<readonly Violation[]> {
  const run = new LeaseRun();
  await run.start(['running', 'stops-there', 'stops-elsewhere', 'balanced', 'never-renewed']);
  const [slow, other] = [role === 'leader' ? run.leader : run.follower(0), run.follower(1)];
  await run.run(1, () => run.beat(slow, 'running', 'stops-there', 'balanced'));
  run.beat(other, 'stops-elsewhere', 'balanced');
  run.overload(slow, TTL_MS + 1000);
  await run.run(28, () => run.beat(slow, 'running', 'balanced'));
  return run.check(['running', 'balanced']);
}

export const leaseScenarios: readonly Scenario[] = [
  { name: 'an election extends a lease by one TTL', run: () => reconnect(10) },
  { name: 'a reconnecting fleet extends the leases not yet renewed', run: () => reconnect(160) },
  { name: 'an overloaded follower extends its own leases', run: () => overload('follower') },
  { name: 'an overloaded leader extends all leases', run: () => overload('leader') },
].map((scenario) => ({ ...scenario, seenIn: 'Rollcall' }));
