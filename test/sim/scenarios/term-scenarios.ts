// Scenarios about terms, elections and pre-vote, reproduced from known bugs in other Raft
// implementations.
import { coreScenario } from './core-scenario.ts';
import { converge } from './converge.ts';
import type { Scenario } from './scenario.ts';

/** n1 is a stale leader: n3 has voted for n2 in a later term. */
const staleLeader = coreScenario(
  'a leader appends only in the term in which it was elected',
  'hashicorp/raft#695',
  (cores) => {
    cores.startThree('n1', 10);
    const { term: own } = cores.view('n1');
    cores.network.isolated.add('n1');
    cores.run(100, ['n2', 'n3']);
    cores.expect(cores.leaderOf('n2') !== 'n1', 'another node was elected meanwhile');
    cores.network.heal();
    // n1 receives nothing from the new leader, only a response to its own heartbeat, along with a
    // proposal.
    cores.network.take(({ to }) => to === 'n1');
    cores.tick('n1', 5);
    cores.deliver(({ from, message }) => from === 'n1' && message.kind === 'heartbeat');
    cores.deliver(({ to, message }) => to === 'n1' && message.kind === 'heartbeatResponse');
    cores.proposeAt('n1', 'late');
    const newest = cores.node('n1').disk.log.at(-1);
    cores.demand(
      (newest?.term ?? 0) <= own,
      'raft',
      `n1 was elected in term ${own} and appended in term ${newest?.term}`,
    );
    converge(cores);
  },
);

/** Only n1 can win, and only if it learns the current term from the others. */
const leftBehind = coreScenario(
  'a lagging node learns the term from a rejected pre-vote',
  'etcd#8243, etcd#8501, openraft#1796, hashicorp/raft#605, #609',
  (cores) => {
    const voters = ['n1', 'n2', 'n3'];
    cores.bootstrap('n1', { voters, log: [1, 2, 2], term: 2 });
    cores.bootstrap('n2', { voters, log: [1], term: 7 });
    cores.bootstrap('n3', { voters, log: [1], term: 9 });
    cores.network.isolated.add('n3');
    converge(cores, ['n1', 'n2']);
    cores.demand(cores.leaderOf('n1') === 'n1', 'raft', 'a node that lacks entries was elected');
  },
);

const harmlessPreVote = coreScenario(
  'repeated pre-votes do not disrupt the leader',
  'hashicorp/raft#605, #609',
  (cores) => {
    cores.startThree('n1', 10);
    const { term: before } = cores.view('n1');
    // n3 can send to all nodes but receives nothing.
    cores.network.cut(['n1', 'n2'], ['n3']);
    cores.run(400);
    converge(cores);
    const { term: after, leader } = cores.view('n1');
    cores.demand(
      leader === 'n1' && after === before,
      'G16',
      `n1 led in term ${before}, and now ${leader} leads in term ${after}`,
    );
  },
);

const stuckDisk = coreScenario(
  'a leader with a stalled disk steps down',
  'hashicorp/raft#503, #522, etcd#3068, vault#14372, dqlite#589',
  (cores) => {
    cores.startThree('n1', 10);
    cores.node('n1').diskMode = 'stalled';
    cores.proposeAt('n1', 'stuck');
    cores.run(250);
    const successor = cores.leaderOf('n2') ?? '';
    cores.demand(
      successor !== '' && successor !== 'n1',
      'G15',
      `after 2.5 s without a write to the disk of n1, "${successor}" leads`,
    );
    if (successor === 'n2' || successor === 'n3') cores.proposeAt(successor, 'goes on');
    cores.run(20);
    converge(cores);
  },
);

const slowDisk = coreScenario(
  'heartbeats do not wait for the disk of a leader, nor of a follower',
  'etcd#7617, etcd#7312',
  (cores) => {
    cores.startThree('n1', 10);
    const { term: before } = cores.view('n1');
    for (let write = 0; write < 10; write++) {
      for (const id of cores.ids) cores.node(id).diskMode = 'stalled';
      cores.proposeAt('n1', `slow ${write}`);
      cores.run(80);
      for (const id of cores.ids) {
        cores.node(id).diskMode = 'prompt';
        cores.node(id).persist();
      }
    }
    converge(cores);
    const { term: after } = cores.view('n1');
    cores.demand(after === before, 'G16', `slow disks cost ${after - before} elections`);
  },
);

/** n3 votes, restarts, and gets a request from the other candidate of the same term. */
const oneVote = coreScenario(
  'a vote survives a restart of the voter',
  'the paper, section 5.2',
  (cores) => {
    cores.cluster('n1', 'n2', 'n3');
    const campaign = (id: string): void => {
      for (let ticks = 0; ticks < 100; ticks++) {
        cores.tick(id);
        cores.deliver(({ from, to, message }) => {
          return message.kind.startsWith('preVote') && (from === 'n3' || to === 'n3');
        });
        if (cores.view(id).role === 'candidate') return;
      }
    };
    // n3 grants both pre-votes before either candidate requests the real vote.
    campaign('n1');
    campaign('n2');
    const terms = ['n1', 'n2'].map((id) => cores.view(id).term);
    cores.expect(terms[0] === terms[1], `both campaign in one term: ${terms.join()}`);
    cores.deliver(({ from, to }) => from === 'n1' && to === 'n3');
    cores.deliver(({ from, to }) => from === 'n3' && to === 'n1');
    cores.restart('n3');
    cores.deliver(({ from, to }) => from === 'n2' && to === 'n3');
    cores.deliver(({ from, to }) => from === 'n3' && to === 'n2');
    converge(cores);
  },
);

/** n1 has the longer log, but n2 and n3 have committed an entry of a later term. */
const laterTerm = coreScenario(
  'a longer log of an earlier term wins no election',
  'the paper, section 5.4.1',
  (cores) => {
    const voters = ['n1', 'n2', 'n3'];
    cores.bootstrap('n1', { voters, log: [1, 2, 2, 2, 2], term: 3 });
    for (const id of ['n2', 'n3']) cores.bootstrap(id, { voters, log: [1, 3], term: 3 });
    cores.network.isolated.add('n2');
    cores.run(200, ['n1', 'n3']);
    cores.demand(cores.leaderOf('n3') === 'n3', 'raft', `${cores.leaderOf('n3')} was elected`);
    converge(cores);
  },
);

export const termScenarios: readonly Scenario[] = [
  laterTerm,
  oneVote,
  staleLeader,
  leftBehind,
  harmlessPreVote,
  stuckDisk,
  slowDisk,
];
