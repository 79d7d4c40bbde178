// Commitment and read scenarios, reproduced from known bugs in other Raft implementations.
import type { Packet } from '../../support/raft/network.ts';
import { coreScenario } from './core-scenario.ts';
import type { Cores } from './cores.ts';
import { converge } from './converge.ts';
import type { Scenario } from './scenario.ts';

const isAcknowledgement = ({ message }: Packet): boolean =>
  message.kind === 'appendEntriesResponse';

/** Followers acknowledge one at a time. Two of five nodes must never count as a majority. */
const twoOfFive = coreScenario('no two of five nodes are a quorum', 'openraft#1802', (cores) => {
  cores.cluster('n1', 'n2', 'n3', 'n4', 'n5');
  cores.elect('n1');
  cores.run(10);
  const { commitIndex: before } = cores.view('n1');
  for (const follower of ['n2', 'n3', 'n4', 'n5']) {
    cores.proposeAt('n1', `for ${follower}`);
    cores.deliver(({ from, to }) => from === 'n1' && to === follower);
    cores.deliver((packet) => packet.from === follower && isAcknowledgement(packet));
    if (follower === 'n2') {
      const { commitIndex } = cores.view('n1');
      cores.demand(commitIndex === before, 'G1', 'n1 and n2 alone have committed an entry');
    }
    checkDurable(cores);
  }
  converge(cores);
});

/** Asserts that every committed entry is on at least three of the five disks. */
function checkDurable(cores: Cores): void {
  const { commitIndex } = cores.view('n1');
  const holders = cores.ids.filter(
    (id) => (cores.node(id).disk.log.at(-1)?.index ?? 0) >= commitIndex,
  );
  cores.demand(
    holders.length >= 3,
    'G1',
    `${commitIndex} is committed and only on ${holders.join(', ')}`,
  );
}

/** The leader is paused and replaced, and then receives responses to its earlier request. */
const pausedLeader = coreScenario(
  'a response to an earlier round confirms no later read',
  'etcd#20418, etcd-io/raft#397',
  (cores) => {
    cores.startThree('n1', 10);
    const first = cores.readAt('n1');
    cores.deliver(({ from }) => from === 'n1');
    const late = cores.network.take(({ to }) => to === 'n1');
    cores.expect(
      late.some(({ message }) => message.kind === 'heartbeatResponse'),
      'responses are late',
    );
    // n1 is paused.
    cores.run(100, ['n2', 'n3']);
    const successor = cores.leaderOf('n2') ?? '';
    cores.expect(successor === 'n2' || successor === 'n3', 'another one leads');
    cores.proposeAt(successor, 'unseen by n1');
    cores.run(5, ['n2', 'n3']);
    cores.network.take(({ to }) => to === 'n1');
    cores.step('n1', { kind: 'clockGap', ticks: 100 });
    const second = cores.readAt('n1');
    for (const packet of late) cores.arrive(packet);
    const { commitIndex } = cores.view(successor);
    const served = cores.node('n1').reads;
    cores.demand(
      (served.get(second) ?? commitIndex) >= commitIndex,
      'G2',
      `a read that began after ${commitIndex} was committed is served at ${served.get(second)}`,
    );
    cores.expect(first !== second, 'two reads were requested');
    converge(cores);
  },
);

/**
 * n3 sends a request, restarts and sends another. The first response must not satisfy the second.
 */
const restartedReader = coreScenario(
  'a response from before a restart confirms no read',
  'etcd#20418, etcd-io/raft#397',
  (cores) => {
    cores.startThree('n1', 20);
    cores.readAt('n3');
    cores.deliver(({ to, message }) => !(to === 'n3' && message.kind === 'readIndexResponse'));
    const late = cores.network.take(({ to }) => to === 'n3');
    cores.expect(late.length > 0, 'the response to n3 is late');
    cores.restart('n3');
    cores.tick('n1', 5);
    cores.deliver();
    cores.proposeAt('n1', 'acknowledged');
    cores.run(5, ['n1', 'n2']);
    const { commitIndex } = cores.view('n1');
    cores.network.take(({ to }) => to === 'n3');
    const token = cores.readAt('n3');
    for (const packet of late) cores.arrive(packet);
    const served = cores.node('n3').reads.get(token) ?? commitIndex;
    cores.demand(served >= commitIndex, 'G2', `a read after ${commitIndex} is served at ${served}`);
    converge(cores);
  },
);

const unsavedEntries = coreScenario(
  'nothing is acknowledged or committed before it is durable',
  'etcd#14370, etcd#10508',
  (cores) => {
    cores.startThree('n1', 10);
    const { commitIndex: before } = cores.view('n1');
    for (const id of cores.ids) cores.node(id).diskMode = 'stalled';
    cores.proposeAt('n1', 'in memory');
    cores.deliver();
    const { commitIndex } = cores.view('n1');
    cores.demand(commitIndex === before, 'G1', `${commitIndex} is committed and on no disk`);
    cores.node('n2').persist();
    cores.deliver();
    const after = cores.view('n1').commitIndex;
    cores.demand(after === before, 'G1', `${after} is committed and on the disk of n2 alone`);
    // After a power failure, the acknowledged write must still exist.
    for (const id of cores.ids) cores.restart(id);
    converge(cores);
  },
);

const singleNode = coreScenario(
  'a single node commits only after it persists',
  'etcd#14370',
  (cores) => {
    cores.cluster('n1');
    cores.elect('n1');
    const { commitIndex: before } = cores.view('n1');
    cores.node('n1').diskMode = 'stalled';
    cores.proposeAt('n1', 'in memory');
    const { commitIndex } = cores.view('n1');
    cores.demand(commitIndex === before, 'G1', `${commitIndex} is committed and on no disk`);
    cores.node('n1').persist();
    converge(cores);
  },
);

export const commitScenarios: readonly Scenario[] = [
  twoOfFive,
  pausedLeader,
  restartedReader,
  unsavedEntries,
  singleNode,
];
