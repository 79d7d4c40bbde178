// Checks each membership change of an autopilot leader against the real state of the machines and
// links, which the leader cannot see (docs/design/consensus.md).
import type { Member } from '../../../src/core/ports/peer-protocol.ts';
import type { AutopilotOptions } from '../../../src/core/ports/registry-node.ts';
import type { Machine } from '../machines/machine.ts';
import type { Simulation } from '../simulation.ts';

/** A leader is certain to notice an outage or a recovery that lasts this long. */
export const NOTICED_MS = 1400;
/** Covers the intervals at which the leader and this ledger observe. */
const MARGIN_MS = 300;
/** A voter keeps its vote until it has been unreachable for this long. */
const DOWN_MS = 2000;

/** The history of one machine as another machine could experience it. */
interface Link {
  isUp: boolean;
  sinceMs: number;
  lastLongUpMs: number;
  lastLongDownMs: number;
}

const toleranceOf = (members: readonly Member[], isAlive: (member: Member) => boolean): number => {
  const voters = members.filter(({ learner }) => !learner);
  return voters.filter(isAlive).length - (Math.floor(voters.length / 2) + 1);
};

export class AutopilotLedger {
  removals = 0;
  readonly #sim: Simulation;
  readonly #options: AutopilotOptions;
  readonly #links = new Map<string, Link>();
  /** The members that each leader had in its term at the previous poll. */
  readonly #configurations = new Map<string, readonly Member[]>();

  constructor(sim: Simulation, options: AutopilotOptions) {
    this.#sim = sim;
    this.#options = options;
  }

  poll(): void {
    const { machines } = this.#sim;
    for (const from of machines) for (const to of machines) this.#update(from, to);
    for (const machine of machines) {
      const status = machine.node?.status();
      if (status?.role !== 'leader') continue;
      const key = `${machine.id} ${status.term}`;
      this.#check(machine, this.#configurations.get(key) ?? status.members, status.members);
      this.#configurations.set(key, status.members);
    }
  }

  #update(from: Machine, to: Machine): void {
    const { network, timeline } = this.#sim;
    const { nowMs } = timeline;
    const isUp = to.node !== undefined && network.isConnected(from.id, to.id);
    const link = this.#link(from, { nodeId: to.id, incarnation: to.incarnation });
    if (link.isUp !== isUp) Object.assign(link, { isUp, sinceMs: nowMs });
    if (nowMs - link.sinceMs >= NOTICED_MS) link[isUp ? 'lastLongUpMs' : 'lastLongDownMs'] = nowMs;
  }

  #link(from: Machine, to: Pick<Member, 'nodeId' | 'incarnation'>): Link {
    const key = `${from.id} ${to.nodeId} ${to.incarnation}`;
    const link = this.#links.get(key) ?? {
      isUp: false,
      sinceMs: this.#sim.timeline.nowMs,
      lastLongUpMs: Number.NEGATIVE_INFINITY,
      lastLongDownMs: Number.NEGATIVE_INFINITY,
    };
    this.#links.set(key, link);
    return link;
  }

  #check(leader: Machine, before: readonly Member[], after: readonly Member[]): void {
    const { nowMs } = this.#sim.timeline;
    const { deadMs, stableMs } = this.#options;
    const isDead = (member: Member): boolean =>
      nowMs - this.#link(leader, member).lastLongUpMs >= deadMs - MARGIN_MS;
    const isDown = (member: Member): boolean =>
      nowMs - this.#link(leader, member).lastLongUpMs >= DOWN_MS - MARGIN_MS;
    const isStable = (member: Member): boolean =>
      nowMs - this.#link(leader, member).lastLongDownMs >= stableMs - MARGIN_MS;
    const voters = before.filter(({ learner }) => !learner);
    const isOdd = voters.length % 2 === 1;
    for (const member of before) {
      const next = after.find(({ nodeId }) => nodeId === member.nodeId);
      if (next === undefined) {
        this.removals++;
        if (!isDead(member)) this.#fail(`${leader.id} removed ${member.nodeId}, which was alive`);
      }
      if (!member.learner && next?.learner !== false) {
        if (!isDown(member)) this.#fail(`${leader.id} unseated ${member.nodeId}, which was up`);
        const isReplaced = before.some((one) => one.learner && isStable(one));
        const isSurplus = voters.length > this.#sim.plan.parameters.nodes.length;
        const raisesTolerance = next !== undefined && voters.filter(isDead).length >= 2;
        if (isOdd && !isSurplus && !isReplaced && !raisesTolerance && !this.#isWiped(member))
          this.#fail(`${leader.id} unseated ${member.nodeId} without a replacement`);
        if (toleranceOf(after, (one) => !isDown(one)) < toleranceOf(before, (one) => !isDown(one)))
          this.#fail(`unseating ${member.nodeId} lowered the failure tolerance`);
      } else if (member.learner && next?.learner === false) {
        if (!isStable(member)) this.#fail(`${leader.id} promoted ${member.nodeId} too early`);
        if (isOdd && voters.some((one) => !isStable(one) || this.#isWiped(one)))
          this.#fail(`${leader.id} enlarged the quorum while a voter was down`);
      }
    }
  }

  #isWiped({ nodeId, incarnation }: Member): boolean {
    return this.#sim.machines.some((one) => one.id === nodeId && one.incarnation !== incarnation);
  }

  #fail(evidence: string): void {
    this.#sim.violations.push({ guarantee: 'G23', evidence });
  }
}
