// Seeded fault injection: membership changes, compaction, lost state machines, and dropped, delayed
// or duplicate messages. Applied entries must always agree, and all members must converge once the
// faults stop.
import { describe, expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../../../src/shared/lib/ids.ts';
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import type { Membership } from '../../../../src/core/raft/index.ts';
import type { Packet } from '../../../support/raft/network.ts';
import { Cluster } from './cluster.ts';

const SEEDS = 80;
const ROUNDS = 120;
const ids = ['n1', 'n2', 'n3', 'n4', 'n5'].map(nodeId);

interface ChaosRun {
  readonly cluster: Cluster;
  readonly random: Random;
  readonly running: Set<NodeId>;
  readonly leaders: Map<number, NodeId>;
  late: Packet[];
  faulty: boolean;
  written: number;
}

function pick<T>(random: Random, from: readonly T[]): T | undefined {
  return from[random.integer(0, from.length)];
}

function begin(seed: number): ChaosRun {
  const random = seededRandom(seed);
  const voters = ids.slice(0, 1 + random.integer(0, 3));
  const limits = { maxCachedBytes: 200, maxAppendBytes: 100, maxInflightMessages: 2 };
  const cluster = new Cluster({ voters, learners: [] }, { ...limits, maxPromotionLag: 4 });
  for (const id of ids) if (!voters.includes(id)) cluster.add(id);
  const chaos: ChaosRun = {
    cluster,
    random,
    running: new Set(ids),
    leaders: new Map(),
    late: [],
    faulty: true,
    written: 0,
  };
  cluster.filter = (packet) => {
    if (!chaos.faulty) return true;
    const roll = random.integer(0, 20);
    if (roll < 3) chaos.late.push(packet);
    return roll > 1;
  };
  return chaos;
}

/** Changes the role of one node at random. The change may be invalid. */
function anotherMembership(random: Random, { voters, learners }: Membership): Membership {
  const id = pick(random, ids) ?? nodeId('n1');
  const without = (list: readonly NodeId[]): readonly NodeId[] => list.filter((one) => one !== id);
  const role = random.integer(0, 3);
  return {
    voters: role === 0 ? [...without(voters), id].toSorted() : without(voters),
    learners: role === 1 ? [...without(learners), id].toSorted() : without(learners),
  };
}

function injectFault(chaos: ChaosRun): void {
  const { cluster, random, running } = chaos;
  const id = pick(random, ids) ?? nodeId('n1');
  const leader = cluster.someLeader();
  switch (random.integer(0, 11)) {
    case 0:
      if (running.delete(id)) cluster.node(id).stop();
      return;
    case 1:
      if (!running.has(id)) {
        if (random.integer(0, 3) === 0 && mayLoseState(chaos)) cluster.node(id).rollBack(0);
        running.add(id);
        cluster.start(id);
      }
      return;
    case 2:
      if (running.has(id)) cluster.compact(id);
      return;
    case 3:
    case 4:
    case 5:
      if (leader) cluster.change(anotherMembership(random, cluster.view(leader).membership));
      return;
    case 6:
      if (leader) cluster.step(leader, { kind: 'transferLeadership', target: undefined });
      return;
    case 7:
      if (leader) cluster.step(leader, { kind: 'peerUnreachable', peer: id });
      return;
    case 8:
      if (running.has(id)) cluster.network.isolated.add(id);
      return;
    case 9:
      cluster.network.isolated.delete(id);
      return;
    default:
      if (leader) cluster.propose(`w${++chaos.written}`);
  }
}

/** A majority without its state cannot elect a leader and would need a restore, so avoid that. */
function mayLoseState({ cluster, running }: ChaosRun): boolean {
  const leader = cluster.someLeader();
  const voters = leader === undefined ? [] : cluster.view(leader).membership.voters;
  const intact = [...running].every((id) => !cluster.view(id).awaitsSnapshot);
  return running.size === ids.length - 1 && intact && voters.length > 2;
}

function deliverLate({ cluster, running, late, random }: ChaosRun): void {
  for (const { from, to, message } of late.splice(0, random.integer(0, 4))) {
    if (running.has(to)) cluster.step(to, { kind: 'message', from, message });
  }
}

function check({ cluster, running, leaders }: ChaosRun): void {
  let longest: readonly string[] = [];
  for (const id of ids) {
    const applied = cluster.applied(id);
    const shared = Math.min(applied.length, longest.length);
    for (let at = 0; at < shared; at++) {
      if (applied[at] !== longest[at]) expect(applied).toEqual(longest);
    }
    if (applied.length > longest.length) longest = applied;
    if (!running.has(id)) continue;
    const { role, term } = cluster.view(id);
    if (role !== 'leader') continue;
    expect(leaders.get(term) ?? id).toBe(id);
    leaders.set(term, id);
  }
}

function heal(chaos: ChaosRun): void {
  const { cluster, running } = chaos;
  chaos.faulty = false;
  chaos.late = [];
  for (const id of ids) {
    cluster.network.isolated.delete(id);
    if (!running.has(id)) cluster.start(id);
    running.add(id);
  }
}

describe('fault injection', () => {
  test(`G1, G2: ${SEEDS} seeds of it end in agreement`, () => {
    const seen = { changes: 0, pulls: 0, terms: 0 };
    for (let seed = 1; seed <= SEEDS; seed++) {
      const chaos = begin(seed);
      const { cluster } = chaos;
      for (let round = 0; round < ROUNDS; round++) {
        injectFault(chaos);
        deliverLate(chaos);
        cluster.run(chaos.random.integer(0, 12));
        check(chaos);
      }
      heal(chaos);
      cluster.run(400);
      const leader = cluster.someLeader();
      if (leader === undefined) throw new Error(`seed ${seed}: no leader`);
      cluster.propose('final');
      cluster.run(100);
      check(chaos);
      const { membership, configurationIndex, term } = cluster.view(cluster.leader());
      for (const id of [...membership.voters, ...membership.learners]) {
        const view = cluster.view(id);
        expect([seed, id, cluster.applied(id).at(-1)]).toEqual([seed, id, 'final']);
        expect([seed, id, view.membership, view.awaitsSnapshot]).toEqual([
          seed,
          id,
          membership,
          false,
        ]);
      }
      if (configurationIndex > 0) seen.changes += 1;
      seen.pulls += cluster.pulls.length;
      seen.terms += term;
    }
    expect(seen.changes).toBeGreaterThan(SEEDS / 2);
    expect(seen.pulls).toBeGreaterThan(SEEDS / 2);
  });
});
