// Flow control scenarios: a follower with a slow disk or link, but no message loss, must receive
// each entry only once.
import type { Packet } from '../../support/raft/network.ts';
import { coreScenario } from './core-scenario.ts';
import type { Cores } from './cores.ts';
import { converge } from './converge.ts';
import type { Scenario } from './scenario.ts';

/** Counts how often each entry is sent to a node. */
class Deliveries {
  readonly #times = new Map<number, number>();

  add({ message }: Packet): void {
    if (message.kind !== 'appendEntries') return;
    for (const { index } of message.entries) {
      this.#times.set(index, (this.#times.get(index) ?? 0) + 1);
    }
  }

  get max(): number {
    return Math.max(0, ...this.#times.values());
  }
}

const bytesOf = ({ message }: Packet): number =>
  message.kind === 'appendEntries'
    ? message.entries.reduce((sum, { payload }) => sum + payload.length + 32, 96)
    : 0;

const lag = (cores: Cores): number => cores.view('n1').lastIndex - cores.view('n3').lastIndex;

const slowDisk = coreScenario(
  'a follower whose disk takes a second for each write is sent each entry once',
  'etcd#7617, hashicorp/raft#503',
  (cores) => {
    cores.startThree('n1', 20);
    const sent = new Deliveries();
    cores.node('n3').diskMode = 'stalled';
    for (let tick = 0; tick < 600; tick++) {
      if (tick % 5 === 0) cores.proposeAt('n1', `entry ${tick}`);
      for (const id of cores.ids) cores.tick(id);
      cores.deliver((packet) => {
        if (packet.to === 'n3') sent.add(packet);
        return true;
      });
      if (tick % 90 === 89) cores.node('n3').persist();
    }
    cores.demand(sent.max === 1, 'flow', `an entry went out ${sent.max} times`);
    cores.expect(lag(cores) < 10, 'n3 follows');
    converge(cores);
  },
);

const BYTES_PER_TICK = 15_000;
const ENTRY = 'x'.repeat(20_000);

/** Small messages overtake large ones, as in the real transport. */
const slowLink = coreScenario(
  'a follower on a slow link catches up with few retransmissions',
  'consul#9609',
  (cores) => {
    cores.startThree('n1', 20);
    cores.network.isolated.add('n3');
    for (let entry = 0; entry < 250; entry++) cores.proposeAt('n1', ENTRY);
    cores.run(5, ['n1', 'n2']);
    cores.network.heal();
    cores.network.take(({ to }) => to === 'n3');
    const link: Packet[] = [];
    let budget = 0;
    let bytes = 0;
    let ticks = 0;
    // Keep writing at a third of the link's bandwidth.
    for (; ticks < 1500 && (ticks < 100 || lag(cores) > 5); ticks++) {
      if (ticks % 4 === 0) cores.proposeAt('n1', ENTRY);
      const bulk = cores.network.take(
        ({ to, message }) => to === 'n3' && message.kind === 'appendEntries',
      );
      link.push(...bulk);
      bytes += bulk.reduce((sum, packet) => sum + bytesOf(packet), 0);
      budget = Math.min(budget, 0) + BYTES_PER_TICK;
      for (let next = link[0]; next !== undefined && budget > 0; next = link[0]) {
        budget -= bytesOf(next);
        link.shift();
        cores.arrive(next);
      }
      for (const id of cores.ids) cores.tick(id);
      cores.deliver(({ to, message }) => to !== 'n3' || message.kind !== 'appendEntries');
    }
    const lacked = 250 * ENTRY.length + (ticks / 4) * ENTRY.length;
    const seconds = (ticks / 100).toFixed(1);
    cores.demand(lag(cores) <= 5, 'flow', `n3 is ${lag(cores)} entries behind after ${seconds} s`);
    cores.demand(
      bytes < 1.1 * lacked,
      'flow',
      `${(bytes / 1e6).toFixed(1)} MB went out for ${(lacked / 1e6).toFixed(1)} MB`,
    );
    converge(cores);
  },
);

const isResponse = ({ to, message }: Packet): boolean =>
  to === 'n3' && message.kind === 'readIndexResponse';

/** n3 is distant or its link is busy: heartbeats keep arriving, but the response takes a second. */
const lateResponse = coreScenario(
  'a delayed response confirms its own read and no later one',
  'etcd#20418',
  (cores) => {
    cores.startThree('n1', 20);
    const first = cores.readAt('n3');
    cores.deliver((packet) => !isResponse(packet));
    const late = cores.network.take(isResponse);
    cores.expect(late.length === 1, 'n1 has responded');
    cores.run(100);
    cores.proposeAt('n1', 'meanwhile');
    cores.run(5);
    const second = cores.readAt('n3');
    cores.network.take(({ message }) => message.kind === 'readIndexRequest');
    for (const packet of late) cores.arrive(packet);
    const { reads } = cores.node('n3');
    cores.demand(reads.has(first), 'G2', 'the read timed out with its response in flight');
    cores.demand(!reads.has(second), 'G2', 'a read is confirmed by an earlier response');
    converge(cores);
  },
);

export const flowScenarios: readonly Scenario[] = [slowDisk, slowLink, lateResponse];
