// Scenarios about snapshots, log compaction and stuck flags, reproduced from known bugs in other
// Raft implementations.
import type { Packet } from '../../support/raft/network.ts';
import { coreScenario } from './core-scenario.ts';
import type { Cores } from './cores.ts';
import { converge } from './converge.ts';
import type { Scenario } from './scenario.ts';

function compactAll(cores: Cores, ids: readonly string[]): void {
  for (const id of ids) cores.compact(id);
}

/** n3's log is longer than the snapshot that it receives, and conflicts with it. */
const conflict = coreScenario(
  'a log that conflicts with a snapshot is dropped whole',
  'hashicorp/raft#697',
  (cores) => {
    cores.startThree('n3', 10);
    cores.network.isolated.add('n3');
    for (let entry = 0; entry < 30; entry++) cores.proposeAt('n3', `lost ${entry}`);
    cores.run(150, ['n1', 'n2']);
    const successor = cores.leaderOf('n1') ?? '';
    for (let entry = 0; entry < 8; entry++) cores.proposeAt(successor, `kept ${entry}`);
    cores.run(10, ['n1', 'n2']);
    compactAll(cores, ['n1', 'n2']);
    cores.expect(
      cores.view('n3').lastIndex > cores.view(successor).lastIndex,
      'the log of n3 reaches beyond the snapshot',
    );
    // Drop the messages sent to n3 in the meantime.
    cores.network.take(({ to }) => to === 'n3');
    converge(cores);
    const compacted = cores.node('n3').disk.compacted.index;
    cores.expect(compacted > 0, 'n3 got a snapshot');
  },
);

/** The log is compacted past the entries that are being sent to n3. */
const throttled = coreScenario(
  'a slow follower whose entries were compacted gets a snapshot',
  'etcd-io/raft#31',
  (cores) => {
    cores.startThree('n1', 20);
    for (let entry = 0; entry < 20; entry++) {
      cores.proposeAt('n1', `entry ${entry}`);
      cores.deliver(({ from, to }) => from !== 'n3' && to !== 'n3');
    }
    compactAll(cores, ['n1', 'n2']);
    cores.network.take(({ to }) => to === 'n3');
    converge(cores);
    cores.expect(cores.node('n3').disk.compacted.index > 0, 'n3 got a snapshot');
  },
  { maxInflightMessages: 2, maxCachedBytes: 1 },
);

/** Twice, the log advances beyond its retention while the snapshot is in transit. */
const overtaken = coreScenario(
  'a snapshot that is out of date when it arrives is followed by another',
  'consul#9609, hashicorp/raft#212',
  (cores) => {
    cores.startThree('n1', 20);
    const others = ['n1', 'n2'];
    const writeAndCompact = (what: string): void => {
      for (let entry = 0; entry < 10; entry++) cores.proposeAt('n1', `${what} ${entry}`);
      cores.run(5, others);
      compactAll(cores, others);
    };
    cores.network.isolated.add('n3');
    writeAndCompact('before');
    cores.network.take(({ to }) => to === 'n3');
    cores.network.heal();
    for (let round = 0; round < 3; round++) {
      cores.run(60);
      const { pullFrom } = cores.node('n3');
      cores.expect(pullFrom !== undefined, 'n3 is told to pull a snapshot');
      const snapshot = cores.node(pullFrom ?? 'n1').state;
      writeAndCompact(`during ${round}`);
      cores.network.take(({ to }) => to === 'n3');
      cores.node('n3').receiveSnapshot(snapshot);
    }
    converge(cores);
  },
);

/** n3's new compaction point is not durable yet, so the leader must not rely on it. */
const earlyAck = coreScenario(
  'a snapshot is acknowledged only after the log reset is durable',
  'etcd#10219, etcd#11888, etcd#5664',
  (cores) => {
    cores.startThree('n1', 20);
    cores.network.isolated.add('n3');
    for (let entry = 0; entry < 10; entry++) cores.proposeAt('n1', `entry ${entry}`);
    cores.run(5, ['n1', 'n2']);
    compactAll(cores, ['n1', 'n2']);
    cores.network.take(({ to }) => to === 'n3');
    cores.network.heal();
    cores.run(60);
    cores.expect(cores.node('n3').pullFrom !== undefined, 'n3 is told to pull a snapshot');
    cores.node('n3').diskMode = 'stalled';
    cores.node('n3').receiveSnapshot(cores.node('n1').state);
    cores.deliver();
    const known =
      cores
        .node('n1')
        .core.peers()
        .find(({ peer }) => peer === 'n3')?.matchIndex ?? 0;
    const held = cores.node('n3').disk.lastIndex;
    cores.demand(known <= held, 'G1', `n1 counts on ${known} at n3, whose disk reaches to ${held}`);
    cores.restart('n3');
    converge(cores);
  },
);

/** The process crashes after receiving the snapshot but before installing it. */
const lostState = coreScenario(
  'a node that lost its state asks for it, and does not lead before it has it',
  'etcd#10219, etcd#11888, etcd#8935',
  (cores) => {
    cores.startThree('n1', 20);
    for (let entry = 0; entry < 10; entry++) cores.proposeAt('n1', `entry ${entry}`);
    cores.run(5);
    compactAll(cores, cores.ids);
    cores.restart('n3', { lostState: true });
    cores.network.isolated.add('n3');
    cores.run(200);
    cores.demand(cores.view('n3').role === 'follower', 'raft', 'n3 campaigns without its state');
    converge(cores);
  },
);

/** Each time n1 compacts its log, all earlier responses from n3 are replayed. */
const replayedResponses = coreScenario(
  'responses replayed after a compaction change nothing',
  'etcd-io/raft#31, etcd-io/raft#349',
  (cores) => {
    cores.startThree('n1', 20);
    const write = (what: string, ids: readonly string[]): void => {
      for (let entry = 0; entry < 5; entry++) cores.proposeAt('n1', `${what} ${entry}`);
      cores.run(5, ids);
    };
    const sent: Packet[] = [];
    const listen = (ticks: number): void => {
      for (let done = 0; done < ticks; done++) {
        for (const id of cores.ids) cores.tick(id);
        cores.deliver(({ from, to }) => from !== 'n3' || to !== 'n1');
        const now = cores.network.take(() => true);
        sent.push(...now);
        for (const packet of now) cores.arrive(packet);
      }
    };
    const replay = (): void => {
      for (const packet of sent) cores.arrive(packet);
    };
    cores.network.isolated.add('n3');
    write('before', ['n1', 'n2']);
    compactAll(cores, ['n1', 'n2']);
    cores.network.take(({ to }) => to === 'n3');
    cores.network.heal();
    listen(60);
    const { pullFrom } = cores.node('n3');
    cores.expect(pullFrom !== undefined, 'n3 is told to pull a snapshot');
    cores.node('n3').receiveSnapshot(cores.node('n1').state);
    const response = cores.network.take(
      ({ message }) => message.kind === 'installSnapshotResponse',
    );
    cores.expect(response.length > 0, 'n3 responds to the offer');
    sent.push(...response);
    for (const packet of response) cores.arrive(packet);
    // The leader's next request is in flight during the compaction, and the response is duplicated.
    cores.network.take(({ to }) => to === 'n3');
    write('during', ['n1', 'n2']);
    cores.network.take(({ to }) => to === 'n3');
    compactAll(cores, ['n1', 'n2']);
    replay();
    listen(60);
    write('after', cores.ids);
    compactAll(cores, cores.ids);
    replay();
    converge(cores);
  },
);

const failedTransfer = coreScenario(
  'a failed transfer blocks no writes afterwards, nor in a later term',
  'hashicorp/raft#696',
  (cores) => {
    cores.startThree('n1', 20);
    cores.network.isolated.add('n3');
    cores.step('n1', { kind: 'transferLeadership', target: cores.node('n3').id });
    const rejected = cores.proposeAt('n1', 'meanwhile');
    cores.expect(
      cores.node('n1').rejected.get(rejected) === 'transferring',
      'a transfer is in flight',
    );
    cores.run(45, ['n1', 'n2']);
    const again = cores.proposeAt('n1', 'afterwards');
    const reason = cores.node('n1').rejected.get(again);
    cores.demand(
      reason === undefined,
      'G15',
      `writes are rejected as ${reason} after the transfer failed`,
    );
    // The next transfer is aborted because the term ends.
    cores.step('n1', { kind: 'transferLeadership', target: cores.node('n3').id });
    cores.network.isolated.add('n1');
    cores.run(200);
    converge(cores);
    cores.handOver('n1');
    const later = cores.proposeAt('n1', 'in a later term');
    const why = cores.node('n1').rejected.get(later);
    cores.demand(why === undefined, 'G15', `writes of a later term are rejected as ${why}`);
  },
);

/** n3 lags when leadership is transferred to it. It must campaign only once caught up, and win. */
const laggingTransferee = coreScenario(
  'the transferee gets TimeoutNow only after it has caught up',
  'dissertation 3.10, etcd#10201',
  (cores) => {
    cores.startThree('n1', 20);
    for (let entry = 0; entry < 5; entry++) cores.proposeAt('n1', `entry ${entry}`);
    cores.step('n1', { kind: 'transferLeadership', target: cores.node('n3').id });
    cores.deliver(({ to }) => to !== 'n3');
    const tooEarly = cores.network.packets.some(({ message }) => message.kind === 'timeoutNow');
    cores.demand(!tooEarly, 'G16', 'n3 is told to campaign without the newest entries');
    cores.run(5);
    const { role } = cores.view('n3');
    cores.demand(role === 'leader', 'G15', `leadership was handed to n3, which is ${role}`);
    converge(cores);
  },
);

const countedOnce = coreScenario(
  'committed entries do not count against the uncommitted limit',
  'etcd#10167, cockroach#31689, etcd-io/raft#11',
  (cores) => {
    cores.cluster('n1', 'n2', 'n3');
    cores.elect('n1');
    for (const leader of ['n2', 'n3', 'n1']) {
      cores.handOver(leader);
      for (let entry = 0; entry < 40; entry++) {
        const token = cores.proposeAt(leader, `a text of some length ${entry}`);
        cores.run(1);
        const reason = cores.node(leader).rejected.get(token);
        cores.demand(
          reason === undefined,
          'G15',
          `entry ${entry} of ${leader} is rejected as ${reason}`,
        );
      }
    }
    converge(cores);
  },
  { maxUncommittedBytes: 1024, maxInflightBytes: 512 },
);

export const snapshotScenarios: readonly Scenario[] = [
  conflict,
  throttled,
  overtaken,
  earlyAck,
  lostState,
  replayedResponses,
  failedTransfer,
  laggingTransferee,
  countedOnce,
];
