// Faults: membership changes. A node joins as a learner, is promoted and is removed; a member that
// lost its disk is replaced using the runbook in docs/operations/membership.md.
import { monotonicMs } from '../../monotonic-clock.ts';
import type { TestbedNode } from '../environments/testbed.ts';
import { type FaultContext, ViolationError, type Fault, affectsAll, affectsOne } from './fault.ts';
import { commandUntil, addVoter } from './member-command.ts';
import { expectEffect, idsOf, restartNode, pickFollower, tryStatus } from './node-state.ts';
import { expectNoQuorum } from './write-probe.ts';

/** Adds, promotes and removes the node. */
async function addAndRemove(ctx: FaultContext, node: TestbedNode): Promise<string> {
  const beganAtMs = monotonicMs();
  try {
    await addVoter(ctx, node);
    const view = await tryStatus(node);
    await commandUntil(ctx, `member remove ${node.id}`, node.id, 'absent');
    const tookMs = monotonicMs() - beganAtMs;
    return `learner, voter with ${view?.applied_index ?? 'no'} entries applied, removed; in ${tookMs.toFixed(0)} ms`;
  } finally {
    await ctx.testbed.removeNode(node);
  }
}

export const changeMembers: Fault = {
  kind: 'changeMembers',
  needs: ['members'],
  exclusive: false,
  nodesDown: () => 0,
  durationMs: (random) => random.integer(1000, 3000),
  inject: async (ctx) => {
    const numbers = ctx.testbed.nodes.map(({ id }) => Number(id.slice(1)));
    const node = await ctx.testbed.addNode(`n${Math.max(...numbers) + 1}`);
    const atMs = monotonicMs();
    const done = addAndRemove(ctx, node);
    done.catch(() => undefined);
    return {
      what: `${node.id} is added, promoted and removed`,
      nodes: [node],
      atMs,
      heal: () => done,
    };
  },
};

/**
 * Matches a node's report of an incarnation mismatch (see src/core/node/peers/admission.ts). A node
 * that an earlier fault replaced starts with --join, and reports the rejection of that request
 * instead.
 */
const MISMATCH = /incarnation|another data.dir|requesting to join.*rejected/;

/** G14: the node reports the problem and does not participate. */
async function expectFenced(node: TestbedNode): Promise<string> {
  await restartNode(node);
  let problem = '';
  let violation = '';
  await expectEffect(`${node.id} to report an incarnation mismatch`, 20_000, async () => {
    const { role, applied_index: applied, problems } = await node.status(1000);
    problem = problems.find((line) => MISMATCH.test(line)) ?? '';
    const participates = role === 'LEADER' || role === 'CANDIDATE' || applied !== '0';
    if (participates)
      violation = `${node.id} without its disk is ${role} and has applied ${applied}`;
    return participates || problem !== '';
  });
  if (violation !== '') throw new ViolationError('G14', violation);
  return problem;
}

async function replace(ctx: FaultContext, node: TestbedNode): Promise<string> {
  // A node that runs with --join would take its name again as soon as the member is removed.
  await node.kill('SIGKILL');
  await commandUntil(ctx, `member remove ${node.id}`, node.id, 'absent');
  await addVoter(ctx, await ctx.testbed.replaceNode(node));
  return 'and is a voter again with a new disk';
}

export const wipe: Fault = {
  kind: 'wipe',
  needs: ['members'],
  ...affectsOne,
  durationMs: (random) => random.integer(1000, 3000),
  inject: async (ctx) => {
    const node = await pickFollower(ctx);
    const { id } = node;
    const atMs = monotonicMs();
    await node.kill('SIGKILL');
    await node.disk.wipe();
    node.start();
    return {
      what: `${id} comes back with an empty disk under its old name, and is replaced`,
      nodes: [node],
      atMs,
      heal: async () => {
        const problem = expectFenced(node);
        await problem.catch(() => undefined);
        const replaced = await replace(ctx, node);
        return `it reported "${await problem}", ${replaced}`;
      },
    };
  },
};

/** Stops enough nodes that a majority would need the vote of the wiped node (G14). */
export const amnesia: Fault = {
  kind: 'amnesia',
  needs: ['members', 'absence'],
  ...affectsAll,
  durationMs: (random) => random.integer(300, 1500),
  inject: async (ctx) => {
    const node = await pickFollower(ctx);
    const nodes = ctx.free();
    const others = nodes.filter((other) => other !== node);
    const majority = Math.floor(ctx.testbed.nodes.length / 2) + 1;
    const up = others.slice(0, majority - 1);
    const down = others.slice(majority - 1);
    const atMs = monotonicMs();
    await Promise.all(nodes.map((one) => one.kill('SIGKILL')));
    await node.disk.wipe();
    for (const one of [node, ...up]) one.start();
    return {
      what: `${node.id} comes back with an empty disk while ${idsOf(down).join(', ')} is down`,
      nodes,
      atMs,
      heal: async () => {
        const seen = expectFenced(node).then(async (problem) => {
          await Promise.all(up.map(restartNode));
          const rejections = [node, ...up].map((one) => expectNoQuorum(one, 'G14'));
          return `it reported "${problem}", ${(await Promise.all(rejections)).join(', ')}`;
        });
        await seen.catch(() => undefined);
        await Promise.all(down.map(restartNode));
        const replaced = await replace(ctx, node);
        return `${await seen}, ${replaced}`;
      },
    };
  },
};
