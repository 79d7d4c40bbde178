// Faults: slow and failing disks. With slow synced writes, the leader hands over or writes wait for
// it. With failing writes, the node exits before acknowledging anything.
import { setTimeout as delay } from 'node:timers/promises';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { TestbedNode } from '../environments/testbed.ts';
import { ViolationError, type Fault, affectsAll, affectsOne } from './fault.ts';
import {
  expectEffect,
  expectNewLeader,
  leaderSeenBy,
  logEnd,
  logSince,
  restartNode,
  pickEither,
  pickLeader,
  tryStatus,
} from './node-state.ts';

/** A leader whose disk stalls for a second transfers leadership to a node with a working disk. */
const transferAfterMs = 1500;

export const slowDisk: Fault = {
  kind: 'slowDisk',
  needs: ['slowDisk'],
  ...affectsOne,
  durationMs: (random) => random.integer(2500, 7000),
  inject: async (ctx) => {
    const { node, leads, name } = await pickEither(ctx, 0.7);
    const delayMs = ctx.random.integer(200, 3000);
    const before = await node.disk.delayed();
    const atMs = monotonicMs();
    await node.disk.slow(delayMs);
    return {
      what: `each write to the disk of ${name}, takes ${delayMs} ms longer`,
      nodes: [node],
      atMs,
      heal: async () => {
        let delayed = 0;
        try {
          await expectEffect(`writes of ${node.id} to be slow`, 5000, async () => {
            delayed = (await node.disk.delayed()) - before;
            return delayed > 0;
          });
          const successor =
            leads && delayMs > transferAfterMs ? await expectNewLeader(ctx, node) : '';
          return `${delayed} writes were slow; ${successor || `${node.id} sees ${await leaderSeenBy(node)}`}`;
        } finally {
          await node.disk.restore();
        }
      },
    };
  },
};

/** Covers two votes and a first entry, each up to two writes long, plus repeated elections. */
const electedWithinMs = 15_000;

export const slowDisks: Fault = {
  kind: 'slowDisks',
  needs: ['slowDisk'],
  ...affectsAll,
  durationMs: (random) => random.integer(1000, 4000),
  inject: async (ctx) => {
    const nodes = ctx.free();
    const leader = await pickLeader(ctx);
    const others = nodes.filter((node) => node !== leader);
    const delayMs = ctx.random.integer(200, 600);
    const restore = async (): Promise<void> => {
      await Promise.all(nodes.map((node) => node.disk.restore()));
    };
    const atMs = monotonicMs();
    await Promise.all(nodes.map((node) => node.disk.slow(delayMs)));
    await leader.kill('SIGKILL');
    return {
      what: `each write takes ${delayMs} ms longer on all nodes, and kill -9 of ${leader.id}, the leader`,
      nodes,
      atMs,
      heal: async () => {
        try {
          const next = await nextLeader(others, leader.id, atMs);
          return `led by ${next} after ${Math.round(monotonicMs() - atMs)} ms at most`;
        } finally {
          await restore();
          await restartNode(leader);
        }
      },
    };
  },
};

/** Waits for the next leader. Failing to elect one is a violation, however slow the disks are. */
async function nextLeader(
  nodes: readonly TestbedNode[],
  previous: string,
  sinceMs: number,
): Promise<string> {
  const seen = async (): Promise<string | undefined> => {
    const views = await Promise.all(nodes.map(tryStatus));
    return views.map((view) => view?.leader_id ?? '').find((id) => id !== '' && id !== previous);
  };
  for (;;) {
    const leader = await seen();
    if (leader !== undefined) return leader;
    if (monotonicMs() - sinceMs > electedWithinMs) {
      throw new ViolationError(
        'G15',
        `with slow disks there was no leader for ${electedWithinMs} ms`,
        sinceMs,
      );
    }
    await delay(50);
  }
}

/** The exit code for a disk failure (docs/operations/troubleshooting.md). */
const diskFailedCode = 10;

/** If the disk still accepts a failure marker, the next start must act on it. */
async function expectVerified(node: TestbedNode, from: number): Promise<void> {
  const output = await logSince(node, from);
  const missing = ['disk_marked', 'disk_verified'].filter((event) => !output.includes(event));
  if (missing.length === 0) return;
  throw new ViolationError(
    'G13',
    `after a failed write ${node.id} did not log ${missing.join(', ')}`,
  );
}

export const diskError: Fault = {
  kind: 'diskError',
  needs: ['slowDisk'],
  ...affectsOne,
  durationMs: (random) => random.integer(300, 2000),
  inject: async (ctx) => {
    const { node, name, gap } = await pickEither(ctx, 0.6);
    const which = ctx.random.next() < 0.5 ? 'all' : 'next';
    const before = await node.disk.failed();
    const from = logEnd(node);
    ctx.expectExit(node, diskFailedCode);
    const atMs = monotonicMs();
    await node.disk.fail(which);
    return {
      what: `${which === 'all' ? 'writes' : 'one write'} to the disk of ${name}, fail with EIO`,
      nodes: [node],
      atMs,
      gap,
      heal: async () => {
        await expectEffect(`${node.id} to exit`, 20_000, () => !node.running);
        const failed = (await node.disk.failed()) - before;
        await node.disk.restore();
        const { exitCode } = node;
        if (exitCode !== diskFailedCode) {
          throw new ViolationError(
            'G13',
            `${node.id} ended with ${exitCode ?? 'a signal'} after ${failed} EIO`,
          );
        }
        const tookMs = await restartNode(node);
        if (which === 'next') await expectVerified(node, from);
        return `${failed} writes failed, exit ${exitCode}; responds again after ${tookMs} ms`;
      },
    };
  },
};
