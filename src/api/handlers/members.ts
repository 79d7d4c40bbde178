// Handlers for membership changes and leadership transfer.
import type { MemberChange } from '../../core/ports/peer-protocol.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import { authorizeMemberChange } from '../auth/cluster-access.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { memberMessage, type StatusContext, statusFor, type VisibleStatus } from './node-status.ts';
import type { InputOf } from '../validation/request-types.ts';
import { parseAddMember, parseMemberId } from '../validation/cluster.ts';

/** Each membership change resolves with the resulting member list. */
export const addMember = (
  context: CallContext,
  { member }: InputOf<'AddMemberRequest'>,
  caller: Caller,
): Promise<MessageOf<'MembersResponse'>> =>
  changeMembers(context, { kind: 'add', member: parseAddMember(member) }, caller);

export const promoteMember = (
  context: CallContext,
  { nodeId }: InputOf<'MemberRequest'>,
  caller: Caller,
): Promise<MessageOf<'MembersResponse'>> =>
  changeMembers(context, { kind: 'promote', nodeId: parseMemberId(nodeId) }, caller);

export const removeMember = (
  context: CallContext,
  { nodeId }: InputOf<'MemberRequest'>,
  caller: Caller,
): Promise<MessageOf<'MembersResponse'>> =>
  changeMembers(context, { kind: 'remove', nodeId: parseMemberId(nodeId) }, caller);

/**
 * An empty node id selects the most up-to-date follower. Resolves once this node knows the new
 * leader, or after one second.
 */
export async function transferLeadership(
  context: StatusContext,
  input: InputOf<'MemberRequest'>,
  caller: Caller,
): Promise<VisibleStatus> {
  const nodeId = input.nodeId === '' ? '' : parseMemberId(input.nodeId);
  const { leaderId: oldLeader } = context.node.status();
  await changeMembers(context, { kind: 'transfer', nodeId }, caller);
  if (nodeId !== oldLeader) await waitForLeader(context, oldLeader);
  return statusFor(context, caller);
}

async function changeMembers(
  context: CallContext,
  request: MemberChange,
  caller: Caller,
): Promise<MessageOf<'MembersResponse'>> {
  await authorizeMemberChange(context, caller, request);
  const members = await context.node.changeMembers(request, caller.cancellable());
  return { members: members.map(memberMessage) };
}

/**
 * Timeout for the new leader's first heartbeat. After it, the response reports whichever leader
 * this node knows.
 */
const LEADER_WAIT_MS = 1000;

/**
 * Resolves once this node knows a leader other than `oldLeader`, or after one second. A node that
 * forwarded the request learns of the new leader slightly later than the old leader does.
 */
function waitForLeader({ node, clock }: CallContext, oldLeader: string): Promise<void> {
  const hasNewLeader = (): boolean => !['', oldLeader].includes(node.status().leaderId);
  if (hasNewLeader()) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      cancel();
      unsubscribe();
      resolve();
    };
    const cancel = clock.after(LEADER_WAIT_MS, end);
    const unsubscribe = node.onHealthChange(() => {
      if (hasNewLeader()) end();
    });
  });
}
