// Faults: full disks. Essential work continues, writes that need space get a specific error while
// no majority has any, and service recovers without a restart (docs/operations/troubleshooting.md, "The
// disk is full").
import { RESERVE_SETTING } from '../../../../src/core/node/disk/disk-reserve.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { TestbedNode } from '../environments/testbed.ts';
import { type FaultContext, type Fault, affectsAll, affectsOne } from './fault.ts';
import { expectEffect, idsOf, leaderSeenBy, pickAny, tryStatus } from './node-state.ts';
import { expectResponse } from './write-probe.ts';

const mebibyte = 2 ** 20;
/** A node checks its free disk space once per second. */
const noticeTimeoutMs = 20_000;

const lowSpace = new RegExp(`${RESERVE_SETTING}|disk space`);

/** The disk space problem that the node reports; '' if it has none. */
async function spaceProblemOf(node: TestbedNode): Promise<string> {
  const view = await tryStatus(node);
  return view?.problems.find((problem) => lowSpace.test(problem)) ?? '';
}

async function expectDiskFull(node: TestbedNode): Promise<string> {
  let problem = '';
  await expectEffect(`${node.id} to report a full disk`, noticeTimeoutMs, async () => {
    problem = await spaceProblemOf(node);
    return problem !== '';
  });
  return problem;
}

async function expectFreeSpace(node: TestbedNode): Promise<void> {
  await expectEffect(`${node.id} to have free space again`, noticeTimeoutMs, async () => {
    const view = await tryStatus(node);
    return view !== undefined && !view.problems.some((problem) => lowSpace.test(problem));
  });
}

export const fullDisk: Fault = {
  kind: 'fullDisk',
  needs: ['power'],
  ...affectsOne,
  durationMs: (random) => random.integer(2000, 6000),
  inject: async (ctx) => {
    const node = pickAny(ctx);
    // Leave either no space or less than the reserve.
    const leftBytes = ctx.random.next() < 0.5 ? 0 : ctx.random.integer(16, 96) * mebibyte;
    const atMs = monotonicMs();
    await node.disk.fill(leftBytes);
    return {
      what: `the disk of ${node.id} is full except for ${leftBytes / mebibyte} MiB`,
      nodes: [node],
      atMs,
      heal: async () => {
        try {
          const problem = await expectDiskFull(node);
          return `"${problem}"; it sees ${await leaderSeenBy(node)}`;
        } finally {
          await node.disk.clear();
          await expectFreeSpace(node);
        }
      },
    };
  },
};

export const fullDisks: Fault = {
  kind: 'fullDisks',
  needs: ['power'],
  ...affectsAll,
  durationMs: (random) => random.integer(2000, 6000),
  inject: async (ctx) => {
    const nodes = someMajority(ctx);
    const leftBytes = ctx.random.integer(16, 96) * mebibyte;
    const atMs = monotonicMs();
    await Promise.all(nodes.map((node) => node.disk.fill(leftBytes)));
    const pids = nodes.map((node) => node.pid);
    return {
      what: `the disks of ${idsOf(nodes).join(', ')} are full except for ${leftBytes / mebibyte} MiB`,
      nodes,
      atMs,
      heal: async () => {
        const [witness] = nodes;
        let rejection = '';
        try {
          await Promise.all(nodes.map(expectDiskFull));
          if (witness !== undefined) {
            rejection = await expectResponse(
              witness,
              new RegExp(`^RESOURCE_EXHAUSTED: .*${RESERVE_SETTING}`),
            );
          }
        } finally {
          await Promise.all(nodes.map((node) => node.disk.clear()));
        }
        await Promise.all(nodes.map(expectFreeSpace));
        if (witness !== undefined) await expectResponse(witness, /^NOT_FOUND/);
        const same = nodes.every((node, position) => node.pid === pids[position]);
        return `"${rejection}"; writes again, ${same ? 'the same processes' : 'another process'}`;
      },
    };
  },
};

/** Picks enough nodes that the rest cannot form a majority. */
function someMajority({ free, testbed, random }: FaultContext): readonly TestbedNode[] {
  const left = [...free()];
  const spared = testbed.nodes.length - (Math.floor(testbed.nodes.length / 2) + 1);
  for (let count = 0; count < spared; count++) left.splice(random.integer(0, left.length), 1);
  return left;
}
