// Faults: under load, a follower is down or paused until compaction forces it to use a snapshot.
import { monotonicMs } from '../../monotonic-clock.ts';
import type { TestbedNode } from '../environments/testbed.ts';
import { type Fault, affectsOne } from './fault.ts';
import {
  statusOf,
  expectCatchUp,
  expectEffect,
  logEnd,
  logSince,
  restartNode,
  pickFollower,
} from './node-state.ts';

const compactTimeoutMs = 60_000;
const installTimeoutMs = 30_000;
/** The most entries that a node can gain between the status call and its death. */
const marginEntries = 200;
/** The socket of a paused node buffers up to 256 AppendEntries messages, with several entries each. */
const pausedMarginEntries = 1500;

async function untilCompactedPast(
  leader: () => Promise<TestbedNode>,
  entry: number,
): Promise<void> {
  await expectEffect(
    `the leader's log to begin after entry ${entry}`,
    compactTimeoutMs,
    async () => {
      const { first_index: first } = await (await leader()).status();
      return Number(first) > entry;
    },
  );
}

async function expectSnapshot(node: TestbedNode, from: number): Promise<string> {
  await expectCatchUp(node, `${node.id} to install a snapshot`, installTimeoutMs, async () =>
    (await logSince(node, from)).includes('"snapshot_installed"'),
  );
  const installed = (await logSince(node, from)).split('"snapshot_installed"').length - 1;
  const { first_index: first } = await statusOf(node);
  return `${installed} snapshot installed, its log begins at ${first}`;
}

export const leaveBehind: Fault = {
  kind: 'leaveBehind',
  needs: ['absence'],
  ...affectsOne,
  durationMs: (random) => random.integer(1000, 2000),
  inject: async (ctx) => {
    const node = await pickFollower(ctx);
    const { last_index: last } = await statusOf(node);
    const atMs = monotonicMs();
    const from = logEnd(node);
    await node.kill('SIGKILL');
    return {
      what: `${node.id} is down until it needs a snapshot`,
      nodes: [node],
      atMs,
      heal: async () => {
        const behind = untilCompactedPast(ctx.leader, Number(last) + marginEntries);
        await behind.catch(() => undefined);
        await restartNode(node);
        await behind;
        return `had entry ${last}; ${await expectSnapshot(node, from)}`;
      },
    };
  },
};

/** The paused node keeps its streams, so its watchers must receive the snapshot's state (G5). */
export const overtake: Fault = {
  kind: 'overtake',
  needs: [],
  ...affectsOne,
  durationMs: (random) => random.integer(500, 1500),
  inject: async (ctx) => {
    const node = await pickFollower(ctx);
    const { last_index: last } = await statusOf(node);
    const atMs = monotonicMs();
    const from = logEnd(node);
    node.signal('SIGSTOP');
    return {
      what: `SIGSTOP of ${node.id}, a follower, until it needs a snapshot`,
      nodes: [node],
      atMs,
      heal: async () => {
        try {
          await untilCompactedPast(ctx.leader, Number(last) + pausedMarginEntries);
        } finally {
          node.signal('SIGCONT');
        }
        return `had entry ${last}; ${await expectSnapshot(node, from)}`;
      },
    };
  },
};
