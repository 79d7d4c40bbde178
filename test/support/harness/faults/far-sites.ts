// Fault: intercontinental latency between nodes. Client latency is unaffected.
import type { Random } from '../../../../src/shared/lib/random.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { TestbedNode } from '../environments/testbed.ts';
import { type FaultContext, type Fault, NoEffect } from './fault.ts';
import { expectEffect } from './node-state.ts';

/** The delay of packets to each node, in milliseconds. */
export type Delays<Node = TestbedNode> = ReadonlyMap<Node, number>;

/** A round trip (two delays) must stay below the election timeout, which is 300 ms in a run. */
const randomDelay = (random: Random): number => random.integer(20, 101);

/** Describes the round-trip times from one node. Throws NoEffect if one was below the delay. */
export function describeTrips<Node extends { readonly id: string }>(
  from: Node,
  trips: ReadonlyMap<Node, number>,
  delays: Delays<Node>,
): string {
  const parts = [...trips].map(([to, tookMs]) => {
    const minMs = (delays.get(from) ?? 0) + (delays.get(to) ?? 0);
    const trip = `${from.id} to ${to.id} and back in ${tookMs.toFixed(0)} ms`;
    if (tookMs < minMs) throw new NoEffect(`${trip}, which takes ${minMs} ms at least`);
    return trip;
  });
  return parts.join(', ');
}

/** Measures from a node that no other fault has reserved, if there is one. */
async function expectLatency(ctx: FaultContext, delays: Delays): Promise<string> {
  const members = ctx.testbed.nodes.filter((node) => delays.has(node));
  const from = ctx.free().find((node) => delays.has(node)) ?? members[0];
  if (from === undefined) throw new NoEffect('none of the nodes is left');
  const others = members.filter((node) => node !== from);
  let trips: ReadonlyMap<TestbedNode, number> = new Map();
  await expectEffect(`${from.id} to reach another node`, 10_000, async () => {
    trips = await from.network.roundTrips(others);
    return trips.size > 0;
  });
  return describeTrips(from, trips, delays);
}

/** Waits for all updates to settle, so that no delay is applied after it was removed. */
async function setDelays(delays: Delays): Promise<void> {
  const updates = [...delays].map(([node, delayMs]) => node.network.delay(delayMs));
  await Promise.allSettled(updates);
  await Promise.all(updates);
}

const clearDelays = (delays: Delays): Promise<void> =>
  setDelays(new Map([...delays.keys()].map((node) => [node, 0])));

export const farSites: Fault = {
  kind: 'farSites',
  needs: ['distance'],
  exclusive: false,
  nodesDown: () => 0,
  durationMs: (random) => random.integer(5000, 10_000),
  inject: async (ctx) => {
    const { nodes } = ctx.testbed;
    const delays = new Map(nodes.map((node) => [node, randomDelay(ctx.random)]));
    const atMs = monotonicMs();
    try {
      await setDelays(delays);
    } catch (error) {
      await clearDelays(delays);
      throw error;
    }
    const parts = [...delays].map(([{ id }, delayMs]) => `${delayMs} ms to ${id}`);
    return {
      what: `added latency: ${parts.join(', ')}`,
      nodes: [...delays.keys()],
      isShared: true,
      atMs,
      heal: async () => {
        try {
          return await expectLatency(ctx, delays);
        } finally {
          await clearDelays(delays);
        }
      },
    };
  },
};
