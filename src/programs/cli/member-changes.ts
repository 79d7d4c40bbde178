// Membership changes that take several calls: promotion with retries, and replacement of a voter.
import { ClientError, type RegistryClient } from '../../client/index.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';
import type { Member__Output } from '../../shared/schema/gen/rollcall/v1/Member.ts';
import type { MembersResponse__Output } from '../../shared/schema/gen/rollcall/v1/MembersResponse.ts';
import { CommandFailed } from './context.ts';
import { queryNodes } from './node-responses.ts';

const RETRY_INTERVAL_MS = 250;

export async function promoteWithRetry(
  client: RegistryClient,
  id: string,
  waitSeconds: number,
): Promise<MembersResponse__Output> {
  const { runtime } = client;
  const deadline = runtime.now() + waitSeconds * 1000;
  for (;;) {
    try {
      return await client.promoteMember(id);
    } catch (error) {
      const notYet = error instanceof ClientError && error.status === 'FAILED_PRECONDITION';
      if (!notYet || runtime.now() >= deadline) throw error;
      await runtime.sleep(RETRY_INTERVAL_MS);
    }
  }
}

/** A learner is only promoted, so that a second run completes an interrupted replacement. */
export async function replaceVoter(
  client: RegistryClient,
  members: readonly Member__Output[],
  id: string,
  waitSeconds: number,
): Promise<MembersResponse__Output> {
  const member = members.find(({ node_id }) => node_id === id);
  if (member === undefined) {
    throw new CommandFailed(
      `${id} is not a member: run rollcall member add ${id} PEER_ADDRESS CLIENT_ADDRESS first`,
      EXIT.failed,
    );
  }
  if (member.replica) {
    throw new CommandFailed(
      `${id} is a read replica: use rollcall member remove and rollcall member add`,
      EXIT.failed,
    );
  }
  if (!member.learner) {
    await requireEmptyNode(client, member);
    await client.removeMember(id);
    const { peer_address, client_address } = member;
    try {
      await client.addMember({ node_id: id, peer_address, client_address });
    } catch (error) {
      // A node that may join without `member add` can do so first.
      if (!(error instanceof ClientError && error.status === 'ALREADY_EXISTS')) throw error;
    }
  }
  return promoteWithRetry(client, id, waitSeconds);
}

/** A removal is final, so a mistyped id must not remove a member that still has its data. */
async function requireEmptyNode(
  client: RegistryClient,
  { node_id: id, client_address: address }: Member__Output,
): Promise<void> {
  const [response] = await queryNodes(client, [address], client.timeoutMs, client.timeoutMs);
  const status = response?.status;
  if (response?.unreachable === false) {
    const problem = `${id} did not return its status, so it was not replaced: ${response.problem}`;
    throw new CommandFailed(problem, EXIT.failed);
  }
  if (status?.node_id !== id) {
    throw new CommandFailed(
      `${id} does not respond at ${address}, so it was not replaced: start it with an empty data directory and --join`,
      EXIT.failed,
    );
  }
  if (status.cluster_uuid !== '') {
    throw new CommandFailed(
      `${id} has data, so it was not replaced: rollcall members lists an empty node as "has not joined"`,
      EXIT.failed,
    );
  }
}
