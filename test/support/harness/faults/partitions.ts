// Faults: network partitions that silently drop packets between nodes. Clients are unaffected.
import { setTimeout as delay } from 'node:timers/promises';
import type { Random } from '../../../../src/shared/lib/random.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { TestbedNode } from '../environments/testbed.ts';
import { type FaultContext, type Fault, type Injection, affectsOne } from './fault.ts';
import { expectEffect, idsOf, leaderSeenBy, pickFollower, pickLeader } from './node-state.ts';
import { between, type Path } from './path-cuts.ts';

interface Partition {
  readonly paths: readonly Path[];
  readonly what: string;
  /** The target nodes, which no other fault may use. */
  readonly targets: readonly TestbedNode[];
  readonly gap?: Injection['gap'];
  /** One node of each side, if the two sides must end up seeing different leaders. */
  readonly sides?: readonly [TestbedNode, TestbedNode];
}

const minority = (nodes: number): number => Math.floor((nodes - 1) / 2);

const partitionDefaults = {
  needs: ['network'],
  durationMs: (random: Random) => random.integer(1500, 6000),
  ...affectsOne,
} as const satisfies Partial<Fault>;

/** The number of packets that each node has dropped so far. */
type Drops = ReadonlyMap<TestbedNode, number>;

/**
 * Reads the drop counters of the receivers that must drop packets. Nodes reserved by another fault
 * are skipped, because they may be down or not yet members.
 */
async function dropsBefore(ctx: FaultContext, paths: readonly Path[]): Promise<Drops> {
  const ends = [...new Set(paths.map(({ at }) => at))];
  const free = ctx.free().filter((node) => ends.includes(node));
  return dropsOf(free.length > 0 ? free : ends);
}

async function dropsOf(nodes: Iterable<TestbedNode>): Promise<Drops> {
  const drops = [...nodes].map(async (node) => [node, await node.network.dropped()] as const);
  return new Map(await Promise.all(drops));
}

/** Verifies that each node has dropped packets since `before`, and reports how many. */
async function expectDrops(before: Drops): Promise<string> {
  let summary = '';
  await expectEffect('packets to be dropped at every blocked receiver', 3000, async () => {
    const now = await dropsOf(before.keys());
    const deltas = [...now].map(
      ([node, count]) => [node.id, count - (before.get(node) ?? 0)] as const,
    );
    summary = deltas.map(([id, delta]) => `${delta} at ${id}`).join(', ');
    return deltas.every(([, delta]) => delta > 0);
  });
  return `dropped ${summary}`;
}

async function expectDifferentViews([one, two]: readonly [
  TestbedNode,
  TestbedNode,
]): Promise<string> {
  let summary = '';
  await expectEffect(`${one.id} and ${two.id} to see different leaders`, 4000, async () => {
    const [first, second] = await Promise.all([leaderSeenBy(one), leaderSeenBy(two)]);
    summary = `${one.id} sees ${first}, ${two.id} sees ${second}`;
    return first !== second;
  });
  return summary;
}

async function injectCut(ctx: FaultContext, cut: Partition): Promise<Injection> {
  const { paths, what, targets, gap, sides } = cut;
  const before = await dropsBefore(ctx, paths);
  const atMs = monotonicMs();
  await ctx.cuts.cut(paths);
  return {
    what,
    nodes: targets,
    atMs,
    gap,
    heal: async () => {
      try {
        const dropped = await expectDrops(before);
        if (sides === undefined) return dropped;
        return `${dropped}; ${await expectDifferentViews(sides)}`;
      } finally {
        await ctx.cuts.heal(paths);
      }
    },
  };
}

const without = (
  nodes: readonly TestbedNode[],
  left: readonly TestbedNode[],
): readonly TestbedNode[] => nodes.filter((node) => !left.includes(node));

/** Picks `count` distinct nodes at random. */
function sample(random: Random, nodes: readonly TestbedNode[], count: number): TestbedNode[] {
  const left = [...nodes];
  const picked: TestbedNode[] = [];
  while (picked.length < count && left.length > 0) {
    picked.push(...left.splice(random.integer(0, left.length), 1));
  }
  return picked;
}

export const isolateLeader: Fault = {
  kind: 'isolateLeader',
  ...partitionDefaults,
  inject: async (ctx) => {
    const leader = await pickLeader(ctx);
    const others = without(ctx.testbed.nodes, [leader]);
    const [witness = leader] = without(ctx.free(), [leader]);
    return injectCut(ctx, {
      paths: between([leader], others),
      what: `${leader.id}, the leader, cut off from all others`,
      targets: [leader],
      gap: 'partition',
      sides: [leader, witness],
    });
  },
};

export const split: Fault = {
  kind: 'split',
  ...partitionDefaults,
  nodesDown: minority,
  inject: async (ctx) => {
    const { random } = ctx;
    const leader = await pickLeader(ctx);
    const withLeader = random.next() < 0.5;
    const maxSize = Math.max(1, minority(ctx.testbed.nodes.length));
    const size = random.integer(1, maxSize + 1);
    const followers = sample(random, without(ctx.free(), [leader]), withLeader ? size - 1 : size);
    const side = withLeader ? [leader, ...followers] : followers;
    const other = without(ctx.testbed.nodes, side);
    const [one, two] = [side[0], without(ctx.free(), side)[0]];
    return injectCut(ctx, {
      paths: between(side, other),
      what: `${idsOf(side).join(' and ')} ${withLeader ? 'with' : 'without'} the leader on the one side, ${idsOf(other).join(', ')} on the other`,
      targets: side,
      gap: withLeader ? 'partition' : undefined,
      ...(one === undefined || two === undefined ? {} : { sides: [one, two] }),
    });
  },
};

export const partial: Fault = {
  kind: 'partial',
  ...partitionDefaults,
  inject: async (ctx) => {
    const one = ctx.random.next() < 0.5 ? await pickLeader(ctx) : await pickFollower(ctx);
    const [two = one] = sample(ctx.random, without(ctx.free(), [one]), 1);
    return injectCut(ctx, {
      paths: between([one], [two]),
      what: `${one.id} and ${two.id} cannot reach each other, both reach the rest`,
      targets: [one, two],
    });
  },
};

export const oneWay: Fault = {
  kind: 'oneWay',
  ...partitionDefaults,
  inject: async (ctx) => {
    const leader = await pickLeader(ctx);
    const others = without(ctx.testbed.nodes, [leader]);
    const inbound = ctx.random.next() < 0.5;
    return injectCut(ctx, {
      paths: others.map((other) =>
        inbound ? { from: other, at: leader } : { from: leader, at: other },
      ),
      what: inbound
        ? `${leader.id}, the leader, can send but not receive`
        : `${leader.id}, the leader, can receive but not send`,
      targets: [leader],
    });
  },
};

export const bridge: Fault = {
  kind: 'bridge',
  ...partitionDefaults,
  nodesDown: minority,
  inject: async (ctx) => {
    const { nodes } = ctx.testbed;
    const hub = ctx.random.next() < 0.5 ? await pickLeader(ctx) : await pickFollower(ctx);
    const others = without(nodes, [hub]);
    const side = sample(ctx.random, others, Math.floor(others.length / 2));
    const other = without(others, side);
    return injectCut(ctx, {
      paths: between(side, other),
      what: `${idsOf(side).join(' and ')} | ${idsOf(other).join(' and ')}, and ${hub.id} reaches both sides`,
      targets: others,
    });
  },
};

const MIN_FLAPS = 2;

/** A flapping link: alternately cut and restored until the fault is healed, at least twice. */
async function flapOf(
  ctx: FaultContext,
  paths: readonly Path[],
  everyMs: number,
  until: AbortSignal,
): Promise<number> {
  let flaps = 0;
  while (!ctx.signal.aborted && (flaps < MIN_FLAPS || !until.aborted)) {
    await ctx.cuts.cut(paths);
    try {
      await delay(everyMs);
    } finally {
      await ctx.cuts.heal(paths);
    }
    flaps++;
    await delay(everyMs);
  }
  return flaps;
}

export const flap: Fault = {
  kind: 'flap',
  needs: ['network'],
  ...affectsOne,
  durationMs: (random) => random.integer(3000, 8000),
  inject: async (ctx) => {
    const node = ctx.random.next() < 0.5 ? await pickLeader(ctx) : await pickFollower(ctx);
    const paths = between([node], without(ctx.testbed.nodes, [node]));
    const everyMs = ctx.random.integer(100, 900);
    const before = await dropsBefore(ctx, paths);
    const stop = new AbortController();
    const atMs = monotonicMs();
    const flapping = flapOf(ctx, paths, everyMs, stop.signal);
    flapping.catch(() => undefined);
    return {
      what: `${node.id} cut off and back every ${everyMs} ms`,
      nodes: [node],
      atMs,
      heal: async () => {
        stop.abort();
        const flaps = await flapping;
        return `cut off ${flaps} times, ${await expectDrops(before)}`;
      },
    };
  },
};

export const loss: Fault = {
  kind: 'loss',
  needs: ['network'],
  exclusive: false,
  nodesDown: () => 0,
  durationMs: (random) => random.integer(3000, 8000),
  inject: async (ctx) => {
    const free = ctx.free();
    const some = free.length > 0 ? free : ctx.testbed.nodes;
    const nodes = sample(ctx.random, some, ctx.random.integer(1, 3));
    const rate = ctx.random.integer(5, 31) / 100;
    const before = await dropsOf(nodes);
    const atMs = monotonicMs();
    await Promise.all(nodes.map((node) => node.network.setLoss(rate)));
    return {
      what: `${(rate * 100).toFixed(0)} % of the packets to ${idsOf(nodes).join(', ')} lost`,
      nodes,
      isShared: true,
      atMs,
      heal: async () => {
        try {
          return await expectDrops(before);
        } finally {
          await Promise.all(nodes.map((node) => node.network.setLoss(0)));
        }
      },
    };
  },
};
