// Helpers for faults: observe a node's process, log and status, restart it, and choose targets.
import { statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import { type PollOptions, pollUntil } from '../../poll.ts';
import { isGone } from '../../process-state.ts';
import type { TestbedNode } from '../environments/testbed.ts';
import { type FaultContext, ViolationError, NoEffect } from './fault.ts';

type NodeStatus = Awaited<ReturnType<TestbedNode['status']>>;

/** Rejects with NoEffect unless the process exits soon. A zombie counts as exited. */
export async function expectGone(node: TestbedNode, pid: number): Promise<void> {
  await expectEffect(`process ${pid} of ${node.id} to be gone`, 2000, () => isGone(pid));
}

/** Waits for a fault's effect; rejects with NoEffect on timeout. */
export async function expectEffect(
  what: string,
  timeoutMs: number,
  condition: () => boolean | Promise<boolean>,
  options: Pick<PollOptions, 'everyMs' | 'progress'> = {},
): Promise<void> {
  try {
    await pollUntil(condition, { what, timeoutMs, everyMs: 20, ...options });
  } catch (cause) {
    throw new NoEffect(cause instanceof Error ? cause.message : what, { cause });
  }
}

/**
 * Waits for the status of a node that may need a snapshot first. The timeout restarts while the
 * transfer advances, because its duration depends on the speed of the host and the age of the run.
 */
export async function expectCatchUp(
  node: TestbedNode,
  what: string,
  timeoutMs: number,
  condition: (status: NodeStatus) => boolean | Promise<boolean>,
): Promise<void> {
  let receivedMiB = 0;
  const isMet = async (): Promise<boolean> => {
    const status = await node.status(timeoutMs);
    receivedMiB = Number(/([\d.]+) MiB so far/.exec(status.problems.join())?.[1] ?? 0);
    return condition(status);
  };
  // Each poll opens a connection, which takes CPU time from the transfer.
  await expectEffect(what, timeoutMs, isMet, { everyMs: 100, progress: () => receivedMiB });
}

/** The current size of a node's log output; 0 if it is empty. */
export function logEnd(node: TestbedNode): number {
  return statSync(node.logFile, { throwIfNoEntry: false })?.size ?? 0;
}

/** A node's log output from offset `from`. */
export async function logSince(node: TestbedNode, from: number): Promise<string> {
  const file = await open(node.logFile);
  try {
    const { size } = await file.stat();
    const text = Buffer.alloc(Math.max(0, size - from));
    const { bytesRead } = await file.read(text, 0, text.length, from);
    return text.toString('utf8', 0, bytesRead);
  } finally {
    await file.close();
  }
}

/** The node's status; undefined if it does not respond within a second. */
export async function tryStatus(node: TestbedNode): Promise<NodeStatus | undefined> {
  try {
    return await node.status(1000);
  } catch {
    return undefined;
  }
}

/** On a very busy host, a running node may miss the one-second timeout of a single call. */
const statusTimeoutMs = 30_000;

/** Polls until the node returns its status; rejects with NoEffect on timeout. */
export async function statusOf(node: TestbedNode): Promise<NodeStatus> {
  let status = await tryStatus(node);
  await expectEffect(`${node.id} to respond`, statusTimeoutMs, async () => {
    status ??= await tryStatus(node);
    return status !== undefined;
  });
  return defined(status, 'the poll ended with a status');
}

/** Describes the leader as this node sees it. */
export async function leaderSeenBy(node: TestbedNode): Promise<string> {
  const status = await tryStatus(node);
  if (status === undefined) return 'no response';
  return `${status.leader_id === '' ? 'none' : status.leader_id} in term ${status.term}`;
}

/** Waits until the other nodes follow a different leader. */
export async function expectNewLeader(ctx: FaultContext, node: TestbedNode): Promise<string> {
  let summary = '';
  const others = ctx.testbed.nodes.filter((other) => other !== node && other.running);
  await expectEffect(`another leader than ${node.id}`, 10_000, async () => {
    const statuses = await Promise.all(others.map(tryStatus));
    const leader = statuses.map((status) => status?.leader_id ?? '').find((id) => id !== '');
    summary = `led by ${leader ?? 'none'} meanwhile`;
    return leader !== undefined && leader !== node.id;
  });
  return summary;
}

/** A node restarts within a second; a very busy host takes a hundred times as long. */
const restartTimeoutMs = 120_000;

/** Starts the node and resolves with the milliseconds until it responded. */
export async function restartNode(node: TestbedNode): Promise<number> {
  const from = logEnd(node);
  const beganAtMs = monotonicMs();
  node.start();
  try {
    await pollUntil(async () => !node.running || (await tryStatus(node)) !== undefined, {
      what: `${node.id} to respond after its start`,
      timeoutMs: restartTimeoutMs,
      everyMs: 30,
    });
  } catch (cause) {
    const tail = (await logSince(node, from)).trimEnd().split('\n').slice(-5).join('\n');
    throw new ViolationError(
      'G1',
      `${cause instanceof Error ? cause.message : ''}\n${tail}`,
      beganAtMs,
    );
  }
  if (!node.running) {
    const tail = (await logSince(node, from)).trimEnd().split('\n').slice(-5).join('\n');
    const ended = `${node.id} ended with exit code ${node.exitCode ?? 'none'} on restart`;
    throw new ViolationError('G13', `${ended}\n${tail}`);
  }
  return Math.round(monotonicMs() - beganAtMs);
}

/** The leader, or any free node if another fault has reserved it. */
export async function pickLeader(ctx: FaultContext): Promise<TestbedNode> {
  const leader = await ctx.leader();
  const free = ctx.free();
  if (free.includes(leader)) return leader;
  return defined(free[ctx.random.integer(0, free.length)], 'a node is free for the fault');
}

/** A free follower, or any free node if there is none. */
export async function pickFollower(ctx: FaultContext): Promise<TestbedNode> {
  const leader = await ctx.leader();
  const free = ctx.free();
  const followers = free.filter((node) => node !== leader);
  const some = followers.length > 0 ? followers : free;
  return defined(some[ctx.random.integer(0, some.length)], 'a node is free for the fault');
}

/** The leader with probability `chance`, else a follower, with the matching description and gap. */
export async function pickEither(ctx: FaultContext, chance: number) {
  const leads = ctx.random.next() < chance;
  const node = leads ? await pickLeader(ctx) : await pickFollower(ctx);
  const name = `${node.id}, ${leads ? 'the leader' : 'a follower'}`;
  return { node, leads, name, gap: leads ? ('kill' as const) : undefined };
}

/** Any node, preferably one that no other fault has reserved. */
export function pickAny(ctx: FaultContext): TestbedNode {
  const free = ctx.free();
  const some = free.length > 0 ? free : ctx.testbed.nodes.filter((node) => node.running);
  return defined(some[ctx.random.integer(0, some.length)], 'a node runs');
}

export const idsOf = (nodes: readonly TestbedNode[]): readonly string[] =>
  nodes.map(({ id }) => id);
