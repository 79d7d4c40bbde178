// The simulated operator. During client traffic and faults it adds, promotes and removes members,
// replaces nodes that lost their disk, and transfers leadership. It retries until the outcome is
// known.
import type { NodeId } from '../../../src/shared/lib/ids.ts';
import type { Random } from '../../../src/shared/lib/random.ts';
import type { Member, MemberChange } from '../../../src/core/ports/peer-protocol.ts';
import type { Machine } from '../machines/machine.ts';
import type { Operation } from '../plan/plan.ts';
import { anyMachine, type ClientContext } from './session.ts';

export interface OperatorContext extends ClientContext {
  readonly machine: (name: string) => Machine | undefined;
  readonly all: readonly Machine[];
  /** The members of the latest committed configuration. */
  readonly configured: () => readonly Member[];
}

const ATTEMPT_MS = 2500;
const RETRY_MS = 150;
const MAX_TRIES = 60;

export class Operator {
  readonly #env: OperatorContext;
  #busy = 0;

  constructor(env: OperatorContext) {
    this.#env = env;
  }

  /** Whether a change is in flight or its outcome is unknown. */
  get busy(): boolean {
    return this.#busy > 0;
  }

  async perform(random: Random, operation: Operation): Promise<void> {
    const { env, machine } = this.#of(operation);
    if (operation.kind === 'transfer') {
      const nodeId = operation.node === '' ? '' : (machine?.id ?? '');
      const done = await this.#change(random, { kind: 'transfer', nodeId }, 1);
      if (done) env.coverage.count('transfers');
      return;
    }
    // One change at a time, as the runbook says: a second would be rejected.
    if (machine === undefined || this.busy) return;
    this.#busy++;
    try {
      await this.#changeMembers(random, operation, machine);
    } finally {
      this.#busy--;
    }
  }

  #of({ node }: Operation) {
    return { env: this.#env, machine: this.#env.machine(node) };
  }

  async #changeMembers(random: Random, operation: Operation, machine: Machine): Promise<void> {
    switch (operation.kind) {
      case 'join':
        return this.#join(random, machine);
      case 'promote': {
        const learner = this.#env.configured().find((member) => member.learner);
        if (learner !== undefined) await this.#promote(random, learner.nodeId);
        return;
      }
      case 'remove':
        return this.#remove(random, machine, operation.lingersMs);
      case 'replace':
        return this.#replace(random, machine);
      case 'transfer':
    }
  }

  async #join(random: Random, machine: Machine): Promise<void> {
    const { coverage, trace } = this.#env;
    if (!machine.off || this.#isMember(machine.id)) return;
    trace('oper', `${machine.id} starts with --join`);
    coverage.count('joins');
    machine.startJoining();
    await this.#untilMember(machine);
    if (random.next() < 0.7) await this.#promote(random, machine.id);
  }

  async #promote(random: Random, nodeId: NodeId): Promise<void> {
    const { coverage } = this.#env;
    if (await this.#change(random, { kind: 'promote', nodeId }, MAX_TRIES)) {
      coverage.count('promotions');
    }
  }

  /** Never removes a member that the others need for a quorum. */
  async #remove(random: Random, machine: Machine, lingersMs: number | undefined): Promise<void> {
    const { coverage, timeline } = this.#env;
    if (!this.#mayRemove(machine)) return;
    const wasLeader = this.#env.leader() === machine;
    if (!(await this.#change(random, { kind: 'remove', nodeId: machine.id }, MAX_TRIES))) return;
    coverage.count('removals');
    if (wasLeader) coverage.count('leadersRemoved');
    if (lingersMs === undefined) return;
    await timeline.sleep(lingersMs, undefined, 'removed node lingers');
    if (!this.#isMember(machine.id)) machine.retire();
  }

  /** Follows the runbook for a dead node in docs/operations/membership.md. */
  async #replace(random: Random, wanted: Machine): Promise<void> {
    const { coverage, all } = this.#env;
    const machine = all.find(({ lost, id }) => lost && this.#isMember(id)) ?? wanted;
    if (!machine.lost || !this.#isMember(machine.id)) return;
    machine.retire();
    if (!(await this.#change(random, { kind: 'remove', nodeId: machine.id }, MAX_TRIES))) return;
    machine.startJoining();
    await this.#untilMember(machine);
    coverage.count('replacements');
    await this.#promote(random, machine.id);
  }

  async #untilMember(machine: Machine): Promise<void> {
    const { timeline, stopping } = this.#env;
    while (!this.#isMember(machine.id) && !stopping()) {
      await timeline.sleep(RETRY_MS, undefined, 'operator waits');
    }
  }

  #isMember(id: string): boolean {
    return this.#env.configured().some(({ nodeId }) => nodeId === id);
  }

  #mayRemove(machine: Machine): boolean {
    const { all, configured } = this.#env;
    if (!this.#isMember(machine.id)) return false;
    const voters = configured().filter(({ learner }) => !learner);
    const remaining = voters.filter(({ nodeId }) => nodeId !== machine.id);
    const intact = remaining.filter(({ nodeId }) => {
      const one = all.find(({ id }) => id === nodeId);
      if (one === undefined || one.lost || one.corrupt || one.needsSnapshot) return false;
      // It may temporarily lose its vote, like any node that lost its log.
      return !one.lostWrites && !one.rejoining;
    });
    return remaining.length >= 2 && intact.length === remaining.length;
  }

  /** Returns true once the change is known to have been made. */
  async #change(random: Random, change: MemberChange, tries: number): Promise<boolean> {
    const { api, timeline, coverage, trace, stopping } = this.#env;
    for (let attempt = 0; attempt < tries; attempt++) {
      const machine = anyMachine(this.#env, random);
      const reply = await api.call(machine, ATTEMPT_MS, (node) => node.changeMembers(change, {}));
      const detail = reply.kind === 'refused' ? `${reply.error.code}: ${reply.error.message}` : '';
      trace('oper', `${JSON.stringify(change)} at ${machine.id}: ${reply.kind} ${detail}`);
      if (reply.kind === 'value') return true;
      if (reply.kind === 'refused') {
        coverage.count('changesRefused');
        // An earlier attempt may have succeeded.
        if (reply.error.code === 'notFound' && change.kind === 'remove') return true;
      }
      if (change.kind === 'transfer' || stopping()) return false;
      await timeline.sleep(RETRY_MS, undefined, 'operator waits');
    }
    return false;
  }
}
