// Testbed self-test: one-way partitions, packet loss and healing.
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { pollUntil } from '../../../poll.ts';
import type { Testbed, TestbedNode } from '../testbed.ts';
import { countDelivered } from './datagrams.ts';
import { type Check, expect, leaderOf } from './environment.ts';

function threeOf(testbed: Testbed): readonly [TestbedNode, TestbedNode, TestbedNode] {
  const [one, two, three] = testbed.nodes;
  const why = 'the testbed has three nodes';
  return [defined(one, why), defined(two, why), defined(three, why)];
}

const oneWay: Check = {
  title: 'a one-way partition drops packets on that path only',
  needs: ['network'],
  run: async (testbed) => {
    const [one, two, three] = threeOf(testbed);
    const before = await Promise.all(testbed.nodes.map((node) => node.network.dropped()));
    await one.network.block(two);
    const lost = await countDelivered(two, one, 50);
    const others = [await countDelivered(one, two, 50), await countDelivered(three, one, 50)];
    await one.status();
    const after = await Promise.all(testbed.nodes.map((node) => node.network.dropped()));
    const dropped = after.map((count, position) => count - (before[position] ?? 0));
    await one.network.unblock(two);
    const again = await countDelivered(two, one, 50);
    const seen = `${lost} of 50 arrived on the cut path, ${others.join(' and ')} on others, ${again} when healed; dropped ${dropped.join(', ')}`;
    expect(lost === 0, `the partition leaks: ${seen}`);
    expect(
      others.every((count) => count === 50) && again === 50,
      `other paths are affected: ${seen}`,
    );
    const [atOne = 0, atTwo, atThree] = dropped;
    expect(atOne >= 50 && atTwo === 0 && atThree === 0, `the counters are wrong: ${seen}`);
    return seen;
  },
};

const both: Check = {
  title: 'a partitioned leader is replaced, and follows after healing',
  needs: ['network'],
  run: async (testbed) => {
    const leader = await leaderOf(testbed);
    const others = testbed.nodes.filter((node) => node !== leader);
    await Promise.all(
      others.flatMap((node) => [node.network.block(leader), leader.network.block(node)]),
    );
    let next = await leaderOf(testbed);
    const deadline = performance.now() + 20_000;
    while (next === leader && performance.now() < deadline) next = await leaderOf(testbed);
    expect(next !== leader, `${leader.id} is partitioned but still leads`);
    await Promise.all(testbed.nodes.map((node) => node.network.heal()));
    const now = await leaderOf(testbed);
    return `${leader.id} was cut off, ${next.id} took over, ${now.id} leads the healed cluster`;
  },
};

const loss: Check = {
  title: '30% of the packets from peers are dropped',
  needs: ['network'],
  run: async (testbed) => {
    const [one, two] = threeOf(testbed);
    const before = await one.network.dropped();
    await one.network.setLoss(0.3);
    const sent = 1000;
    const arrived = await countDelivered(two, one, sent);
    const back = await countDelivered(one, two, sent);
    const dropped = (await one.network.dropped()) - before;
    await one.network.heal();
    const seen = `${arrived} of ${sent} arrived, ${back} the other way; ${dropped} dropped`;
    // Six standard deviations around 700.
    expect(arrived > 613 && arrived < 787 && back === sent && dropped >= sent - arrived, seen);
    expect((await countDelivered(two, one, sent)) === sent, 'packets are lost after healing');
    return seen;
  },
};

const distance: Check = {
  title: 'latency delays packets from peers, and a partition still drops them',
  needs: ['distance'],
  run: async (testbed) => {
    const [one, two, three] = threeOf(testbed);
    const delayMs = 200;
    const trip = async (): Promise<number | undefined> =>
      (await two.network.roundTrips([one])).get(one);
    const before = await trip();
    await one.network.delay(delayMs);
    const late = await trip();
    await one.network.block(two);
    const cut = await trip();
    const other = (await three.network.roundTrips([one])).get(one);
    await one.network.heal();
    // A busy host may cause the same delay once.
    const isNear = async (): Promise<boolean> => ((await trip()) ?? delayMs) < delayMs;
    await pollUntil(isNear, { what: `${one.id} to be near again`, timeoutMs: 10_000 });
    const times = [before, late, cut, other].map((ms) => ms?.toFixed(1) ?? 'no response');
    const seen = `round trips in ms: ${times.join(', ')}`;
    expect(late !== undefined && late >= delayMs && cut === undefined, seen);
    expect(other !== undefined && other >= delayMs, seen);
    expect(before !== undefined && before < delayMs, seen);
    return `${seen}: baseline, delayed, partitioned, from the third node; then restored`;
  },
};

export const networkChecks: readonly Check[] = [oneWay, both, loss, distance];
