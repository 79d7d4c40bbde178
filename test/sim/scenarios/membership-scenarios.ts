// Membership scenarios, reproduced from known bugs in other Raft implementations.
import { members } from '../../support/raft/entries.ts';
import type { Packet } from '../../support/raft/network.ts';
import { coreScenario } from './core-scenario.ts';
import { converge } from './converge.ts';
import type { Scenario } from './scenario.ts';

/**
 * n3 led briefly and appended a configuration that no other node has. A snapshot then replaces its
 * log.
 */
const phantom = coreScenario(
  'a configuration that was never committed does not outlive a snapshot',
  'openraft#1808, openraft#1892, matrixone#23281',
  (cores) => {
    cores.startThree('n3', 10);
    cores.network.isolated.add('n3');
    for (let entry = 0; entry < 20; entry++) cores.proposeAt('n3', `lost ${entry}`);
    cores.changeAt('n3', members('n1 n2 n3', 'n9'));
    cores.expect(cores.view('n3').membership.learners.length === 1, 'n3 appended a change');
    cores.run(150, ['n1', 'n2']);
    const successor = cores.leaderOf('n1') ?? '';
    cores.expect(successor === 'n1' || successor === 'n2', 'another one leads');
    for (let entry = 0; entry < 6; entry++) cores.proposeAt(successor, `kept ${entry}`);
    cores.run(10, ['n1', 'n2']);
    const { appliedIndex } = cores.view(successor);
    for (const id of ['n1', 'n2']) cores.step(id, { kind: 'compact', index: appliedIndex });
    // Drop the messages sent to n3 in the meantime.
    cores.network.take(({ to }) => to === 'n3');
    converge(cores);
    const { learners } = cores.view('n3').membership;
    cores.demand(learners.length === 0, 'raft', `n3 still knows the learner ${learners.join()}`);
    cores.restart('n3');
    const after = cores.view('n3').membership.learners;
    cores.demand(
      after.length === 0,
      'raft',
      `after a restart, n3 knows the learner ${after.join()}`,
    );
  },
);

const among = ({ from, to }: Packet): boolean =>
  !['n1', 'n5'].some((id) => id === from || id === to);

const small = (packet: Packet): boolean => among(packet) && packet.message.kind !== 'appendEntries';

/**
 * Two leaders change the same configuration in ways whose majorities need not overlap (Ongaro
 * 2015).
 */
const twoLeaders = coreScenario(
  'a new leader changes no membership before it has committed in its term',
  'hashicorp/raft configurationChangeChIfStable, atomix/copycat#23, openraft#2051, hydro#3192',
  (cores) => {
    const all = { voters: ['n1', 'n2', 'n3', 'n4'], learners: ['n5'] };
    for (const id of [...all.voters, ...all.learners]) cores.bootstrap(id, all);
    cores.elect('n1');
    cores.run(20);
    // n1 promotes n5, and only n5 receives the entry.
    cores.changeAt('n1', members('n1 n2 n3 n4 n5'));
    cores.deliver(({ to }) => to === 'n5');
    cores.deliver(({ from }) => from === 'n5');
    cores.network.take(() => true);
    const { voters } = cores.view('n5').membership;
    cores.expect(voters.length === 5, 'n5 has the change');
    // n2 is elected under the old configuration and tries to remove n1.
    for (const id of ['n2', 'n3', 'n4']) {
      cores.step(id, { kind: 'peerDisconnected', peer: cores.node('n1').id });
    }
    for (let ticks = 0; ticks < 100 && cores.leaderOf('n2') !== 'n2'; ticks++) {
      cores.tick('n2');
      cores.deliver(small);
    }
    cores.expect(cores.view('n2').role === 'leader', 'n2 is elected');
    cores.tick('n2', 5);
    cores.deliver(small);
    cores.changeAt('n2', members('n2 n3 n4', 'n5'));
    // Only n3 receives that entry.
    cores.deliver((packet) => among(packet) && packet.from !== 'n4' && packet.to !== 'n4');
    cores.network.take(() => true);
    // n1 returns with a majority of the five.
    for (const id of ['n2', 'n3']) cores.network.isolated.add(id);
    cores.run(200);
    converge(cores);
  },
);

/**
 * Two concurrent removals: a majority of the remaining three need not overlap one of the original
 * five.
 */
const twoRemovals = coreScenario(
  'a second change waits until the first one is committed',
  'etcd#7625, etcd#12359, etcd-io/raft#80, #456, #469',
  (cores) => {
    cores.cluster('n1', 'n2', 'n3', 'n4', 'n5');
    cores.elect('n1');
    cores.run(20);
    const near = ['n1', 'n2'];
    const far = ['n3', 'n4', 'n5'];
    cores.network.cut(far, near);
    cores.network.cut(near, far);
    const first = cores.changeAt('n1', members('n1 n2 n3 n4'));
    cores.expect(cores.node('n1').appended.has(first), 'the first removal is in flight');
    cores.changeAt('n1', members('n1 n2 n3'));
    cores.run(5, near);
    cores.run(150, far);
    cores.expect(
      far.some((id) => cores.view(id).role === 'leader'),
      'the far side has a leader',
    );
    converge(cores);
  },
);

/**
 * An acknowledgement that n4 sent before its removal arrives after it has rejoined with an empty
 * disk.
 */
const rejoined = coreScenario(
  'a response from an earlier membership is ignored',
  'raft-rs#571, etcd-io/raft#349',
  (cores) => {
    const all = { voters: ['n1', 'n2', 'n3'], learners: ['n4'] };
    for (const id of [...all.voters, ...all.learners]) cores.bootstrap(id, all);
    cores.elect('n1');
    cores.run(20);
    cores.proposeAt('n1', 'held');
    cores.deliver(({ to }) => to !== 'n1');
    const late = cores.network.take(
      ({ from, message }) => from === 'n4' && message.kind === 'appendEntriesResponse',
    );
    cores.expect(late.length > 0, 'an acknowledgement of n4 is late');
    cores.run(5);
    cores.changeAt('n1', members('n1 n2 n3'));
    cores.run(5);
    cores.add('n4');
    cores.changeAt('n1', members('n1 n2 n3', 'n4'));
    cores.network.take(({ to }) => to === 'n4');
    for (const packet of late) cores.arrive(packet);
    const known = cores
      .node('n1')
      .core.peers()
      .find(({ peer }) => peer === 'n4')?.matchIndex;
    cores.demand(
      known === 0,
      'raft',
      `n1 believes that the empty n4 holds everything up to ${known}`,
    );
    cores.run(10);
    cores.changeAt('n1', members('n1 n2 n3 n4'));
    converge(cores);
  },
);

/** n1 removes itself. It must not count itself in that quorum, and must then step down. */
const leaderLeaves = coreScenario(
  'a leader that removes itself is not in the quorum, and steps down',
  'hashicorp/raft#481, etcd-io/raft#83',
  (cores) => {
    cores.cluster('n1', 'n2', 'n3', 'n4');
    cores.elect('n1');
    cores.run(20);
    const { commitIndex: before } = cores.view('n1');
    cores.changeAt('n1', members('n2 n3 n4'));
    cores.deliver(({ from, to }) => from === 'n1' && to === 'n2');
    cores.deliver(({ from, to }) => from === 'n2' && to === 'n1');
    const { commitIndex } = cores.view('n1');
    cores.demand(
      commitIndex === before,
      'G1',
      'one voter of three and the removed leader committed',
    );
    cores.run(100);
    cores.demand(cores.view('n1').role !== 'leader', 'raft', 'n1 leads although it is no member');
    converge(cores, ['n2', 'n3', 'n4']);
  },
);

/** A removed node that is unaware of its removal keeps requesting votes. */
const removedDisturbs = coreScenario(
  'a removed node does not disrupt the leader',
  'dissertation 4.2.3, etcd#8501',
  (cores) => {
    cores.cluster('n1', 'n2', 'n3', 'n4');
    cores.elect('n1');
    cores.run(20);
    cores.network.isolated.add('n4');
    cores.changeAt('n1', members('n1 n2 n3'));
    cores.run(20, ['n1', 'n2', 'n3']);
    const { term: before } = cores.view('n1');
    cores.network.heal();
    cores.run(600);
    const { term: after, role } = cores.view('n1');
    cores.demand(
      after === before && role === 'leader',
      'G16',
      `the term rose from ${before} to ${after}`,
    );
    converge(cores, ['n1', 'n2', 'n3']);
  },
);

/** n1 appended a configuration change that no other node has, and the next leader overwrites it. */
const rolledBack = coreScenario(
  'truncating a configuration entry rolls it back',
  'dissertation 4.1, hashicorp/raft, openraft',
  (cores) => {
    cores.startThree('n1', 20);
    cores.network.isolated.add('n1');
    cores.changeAt('n1', members('n1 n2 n3', 'n9'));
    cores.network.take(() => true);
    cores.run(150, ['n2', 'n3']);
    converge(cores);
    const { learners } = cores.view('n1').membership;
    cores.demand(learners.length === 0, 'raft', `n1 still knows the learner ${learners.join()}`);
  },
);

/** An isolated learner must wait. It is not a voter until it has the log. */
const isolatedLearner = coreScenario('a learner never campaigns', 'dissertation 4.2.1', (cores) => {
  const all = { voters: ['n1', 'n2', 'n3'], learners: ['n4'] };
  for (const id of [...all.voters, ...all.learners]) cores.bootstrap(id, all);
  cores.elect('n1');
  cores.run(20);
  const { term: before } = cores.view('n1');
  cores.network.isolated.add('n1');
  cores.run(40, ['n4']);
  cores.network.heal();
  for (const id of ['n2', 'n3', 'n4']) {
    cores.step(id, { kind: 'peerDisconnected', peer: cores.node('n1').id });
  }
  // Tick only the learner, although the others would grant it their votes.
  cores.run(200, ['n4']);
  cores.deliver();
  const { role, term: after } = cores.view('n4');
  const quiet = role === 'follower' && after === before;
  cores.demand(quiet, 'raft', `the learner n4 is ${role} in term ${after}, it was ${before}`);
  converge(cores);
});

const emptyLearner = coreScenario(
  'a learner becomes a voter once it holds the log, not before',
  'hashicorp/raft#481, raft-rs#352',
  (cores) => {
    const all = { voters: ['n1', 'n2'], learners: ['n3'] };
    for (const id of ['n1', 'n2']) cores.bootstrap(id, all);
    cores.add('n3');
    cores.elect('n1');
    for (let entry = 0; entry < 50; entry++) cores.proposeAt('n1', `entry ${entry}`);
    cores.network.isolated.add('n3');
    cores.run(20);
    const token = cores.changeAt('n1', members('n1 n2 n3'));
    const reason = cores.node('n1').rejected.get(token);
    cores.demand(reason === 'notCaughtUp', 'G15', `an empty learner becomes a voter: ${reason}`);
    cores.network.take(({ to }) => to === 'n3');
    converge(cores);
  },
  { maxPromotionLag: 4 },
);

export const membershipScenarios: readonly Scenario[] = [
  rolledBack,
  isolatedLearner,
  emptyLearner,
  phantom,
  twoLeaders,
  twoRemovals,
  rejoined,
  leaderLeaves,
  removedDisturbs,
];
