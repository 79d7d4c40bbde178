// Runs membership commands as an operator would, retrying while other faults get them rejected.
import type { ExecException } from 'node:child_process';
import { runCommands } from '../runbook.ts';
import { pollUntil } from '../../poll.ts';
import type { TestbedNode } from '../environments/testbed.ts';
import { type FaultContext, NoEffect } from './fault.ts';

const timeoutMs = 60_000;

type Cluster = Pick<FaultContext, 'testbed' | 'leader'>;

export type MemberState = 'absent' | 'learner' | 'voter';

/** The member's state as reported by the leader. */
async function memberState(ctx: Cluster, id: string): Promise<MemberState> {
  const { members } = await (await ctx.leader()).status();
  const member = members.find(({ node_id: nodeId }) => nodeId === id);
  if (member === undefined) return 'absent';
  return member.learner ? 'learner' : 'voter';
}

/** Retries `rollcall <command>` until the leader reports the expected member state. */
export async function commandUntil(
  ctx: Cluster,
  command: string,
  id: string,
  expected: MemberState,
): Promise<void> {
  let rejection = '';
  await pollUntil(
    async () => {
      const endpoints = ctx.testbed.nodes
        .filter((node) => node.running && node.id !== id)
        .map(({ clientAddress }) => clientAddress);
      rejection = await runCommands(`rollcall ${command}\n`, endpoints).then(
        () => '',
        (error: ExecException) => String(error.stderr ?? '').trim(),
      );
      return (await memberState(ctx, id)) === expected;
    },
    {
      what: `${id} to be ${expected} after "rollcall ${command}"`,
      timeoutMs,
      everyMs: 100,
      explain: () => rejection,
    },
  ).catch((cause: unknown) => {
    throw new NoEffect(cause instanceof Error ? cause.message : command, { cause });
  });
}

/** Adds the node as a member, starts it, and promotes it to voter once it has caught up. */
export async function addVoter(ctx: Cluster, node: TestbedNode): Promise<void> {
  const { id, peerAddress, clientAddress } = node;
  await commandUntil(ctx, `member add ${id} ${peerAddress} ${clientAddress}`, id, 'learner');
  node.start();
  await commandUntil(ctx, `member promote ${id} --wait 20`, id, 'voter');
}
