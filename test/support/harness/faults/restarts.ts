// Faults: rolling restart (SIGTERM) and rolling upgrade, with the leader last. Each node hands
// over, finishes its work and exits with 0.
import { monotonicMs } from '../../monotonic-clock.ts';
import type { TestbedNode } from '../environments/testbed.ts';
import { type FaultContext, ViolationError, type Fault, NoEffect } from './fault.ts';
import { expectCatchUp, statusOf, idsOf, logEnd, logSince, restartNode } from './node-state.ts';

/** Waits for the condition that docs/operations/troubleshooting.md gives to operators. */
async function untilCaughtUp(ctx: FaultContext, node: TestbedNode): Promise<void> {
  const expected = Number((await statusOf(await ctx.leader())).commit_index);
  await expectCatchUp(
    node,
    `${node.id} to catch up after its restart`,
    30_000,
    ({ applied_index: applied, leader_id: leader }) => leader !== '' && Number(applied) >= expected,
  );
}

/**
 * Restarts a node. Returns its exit code (undefined if a signal ended it) and other observations.
 */
type Restart = (
  node: TestbedNode,
) => Promise<{ readonly exitCode: number | undefined; readonly seen: string }>;

async function restart(node: TestbedNode): ReturnType<Restart> {
  const { pid } = node;
  const leads = (await statusOf(node)).role === 'LEADER';
  const from = logEnd(node);
  const beganAtMs = monotonicMs();
  await node.kill('SIGTERM');
  const { exitCode } = node;
  const tookMs = Math.round(monotonicMs() - beganAtMs);
  const handedOver = (await logSince(node, from)).includes('"transferStarted"');
  await restartNode(node);
  if (leads && !handedOver)
    throw new ViolationError('G15', `${node.id} led, and did not hand over`);
  return { exitCode, seen: `(${pid}) ended with 0 in ${tookMs} ms` };
}

async function upgrade(node: TestbedNode): ReturnType<Restart> {
  const { pid } = node;
  const before = await node.release.name();
  const exitCode = await node.release.upgrade();
  await restartNode(node);
  const after = await node.release.name();
  if (after === before || node.pid === pid) {
    throw new NoEffect(`${node.id} ran ${before} as ${pid}, and now ${after} as ${node.pid}`);
  }
  return { exitCode, seen: `from ${before} to ${after}` };
}

async function restartEach(
  ctx: FaultContext,
  nodes: readonly TestbedNode[],
  step: Restart,
): Promise<string> {
  const results: string[] = [];
  for (const node of nodes) {
    if (ctx.signal.aborted) break;
    const { exitCode, seen } = await step(node);
    if (exitCode !== 0) {
      throw new ViolationError(
        'G15',
        `${node.id} ended with ${exitCode ?? 'a signal'} after SIGTERM`,
      );
    }
    await untilCaughtUp(ctx, node);
    results.push(`${node.id} ${seen}`);
  }
  return results.join(', ');
}

const rolling = (
  name: string,
  step: Restart,
): Pick<Fault, 'exclusive' | 'nodesDown' | 'durationMs' | 'inject'> => ({
  exclusive: true,
  nodesDown: () => 1,
  durationMs: (random) => random.integer(500, 1500),
  inject: async (ctx) => {
    const leader = await ctx.leader();
    const nodes = [...ctx.free().filter((node) => node !== leader), leader];
    const atMs = monotonicMs();
    const done = restartEach(ctx, nodes, step);
    done.catch(() => undefined);
    return {
      what: `${name}: ${idsOf(nodes).join(', ')}`,
      nodes,
      atMs,
      heal: () => done,
    };
  },
});

export const rollingRestart: Fault = {
  kind: 'rollingRestart',
  needs: [],
  ...rolling('rolling restart', restart),
};

export const rollingUpgrade: Fault = {
  kind: 'rollingUpgrade',
  needs: ['release'],
  ...rolling('rolling upgrade', upgrade),
};
