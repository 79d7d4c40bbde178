// A fake node for the leases. Its rounds and proposals stay pending until a test resolves them.
import { Slicer } from '../../../../../src/shared/scheduling/time-slicing.ts';
import { pino } from 'pino';
import { Leases } from '../../../../../src/core/node/leases/lease-table.ts';
import type { LeaseLimits } from '../../../../../src/core/node/leases/heartbeat-rounds.ts';
import type { Beat, HeartbeatOutcome } from '../../../../../src/core/ports/peer-protocol.ts';
import { logIndex, nodeId, revision } from '../../../../../src/shared/lib/ids.ts';
import type { ProposalOutcome } from '../../../../../src/core/node/requests/proposals.ts';
import type {
  ApplyOutcome,
  CommandBody,
  Expire,
  MarkMissedTtl,
} from '../../../../../src/core/registry/index.ts';
import { type Catalogue, createCatalogue } from '../catalogue.ts';
import { SyncClock } from '../loop/sync-clock.ts';
import { nodeOf } from '../node-of.ts';

export interface Proposal {
  readonly body: Expire | MarkMissedTtl;
  /**
   * Applies the proposal, then reports the changes and the outcome to the leases, in that order.
   */
  readonly apply: () => ApplyOutcome;
  readonly lose: () => void;
}

export class LeaseFixture {
  readonly clock = new SyncClock();
  readonly catalogue: Catalogue = createCatalogue();
  readonly leases: Leases;
  rounds: ((confirmed: boolean) => void)[] = [];
  proposals: Proposal[] = [];
  /** Totals of all rounds and proposals so far. */
  roundCount = 0;
  isListening = true;

  constructor(limits?: LeaseLimits, expiryBrake = false) {
    const node = nodeOf({
      clock: this.clock,
      registry: this.catalogue.registry,
      log: pino({ enabled: false }),
      self: { nodeId: nodeId('n1') },
      options: { expiryBrake, isListening: () => this.isListening },
      rounds: {
        confirmLeadership: (decide) => {
          this.roundCount++;
          this.rounds.push(decide);
        },
      },
      registryTime: { now: () => this.clock.now() },
      quorumMs: 2000,
      slicer: new Slicer(this.clock),
      applier: { index: logIndex(0) },
      core: {
        raftStatus: undefined,
      },
      proposals: { propose: (body, done) => this.#propose(body, done) },
    });
    this.leases = new Leases(node, limits);
  }

  #propose(body: CommandBody, done: (outcome: ProposalOutcome) => void): void {
    if (body.kind !== 'expire' && body.kind !== 'markMissedTtl') {
      throw new Error('unexpected proposal from the leases');
    }
    this.proposals.push({
      body,
      apply: () => {
        const applied = this.publish(this.catalogue.apply(body));
        done({ kind: 'applied' });
        return applied;
      },
      lose: () => done({ kind: 'lost' }),
    });
  }

  /** Reports applied changes to the leases, as the node's loop does. */
  publish(applied: ApplyOutcome): ApplyOutcome {
    for (const change of applied.group?.changes ?? []) this.leases.applied(change);
    return applied;
  }

  lead(): void {
    this.leases.onElected(this.clock.now());
  }

  decideRounds(confirmed = true): void {
    for (const decide of this.rounds.splice(0)) decide(confirmed);
  }

  /** Runs a loop iteration and confirms the round that it begins. */
  confirmRound(): void {
    this.clock.flush();
    this.decideRounds();
  }

  applyProposals(): void {
    for (const proposal of this.proposals.splice(0)) proposal.apply();
  }

  /**
   * Advances time at the node's tick interval. Rounds and proposals stay pending unless `healthy`.
   */
  advance(totalMs: number, healthy = false): void {
    for (let elapsedMs = 0; elapsedMs < totalMs; elapsedMs += 50) {
      this.clock.advance(Math.min(50, totalMs - elapsedMs));
      this.leases.tick(this.clock.now());
      this.clock.flush();
      if (!healthy) continue;
      this.decideRounds();
      this.applyProposals();
    }
  }

  /** Responses are added to the returned list. Does not run a loop iteration. */
  beat(...ids: readonly (string | Beat)[]): HeartbeatOutcome[] {
    const results: HeartbeatOutcome[] = [];
    const beats = ids.map((id) => (typeof id === 'string' ? beatOf(id) : id));
    this.leases.heartbeat(beats, (outcome) => results.push(outcome));
    return results;
  }

  confirmedBeat(...ids: readonly (string | Beat)[]): HeartbeatOutcome[] {
    const results = this.beat(...ids);
    this.confirmRound();
    return results;
  }

  has(id: string): boolean {
    return this.catalogue.registry.get('default', id) !== undefined;
  }
}

export function beatOf(id: string, generation = 0): Beat {
  return { namespace: 'default', instanceId: id, generation: revision(generation) };
}

export function leaderWith(
  ...instances: readonly (string | { id: string; ttlMs: number })[]
): LeaseFixture {
  const env = new LeaseFixture();
  for (const one of instances)
    env.catalogue.register(typeof one === 'string' ? { id: one, ttlMs: 3000 } : one);
  env.lead();
  return env;
}

/** A heartbeat of `a` waits for a round that has begun. */
export function beatInRound() {
  const env = leaderWith('a');
  const results = env.beat('a');
  env.clock.flush();
  return { env, results };
}
