// `rollcall members`, `rollcall member …` and `rollcall transfer-leader`: cluster membership and
// leadership.
import type { Command } from 'commander';
import type { RegistryClient } from '../../../client/index.ts';
import type { Member__Output } from '../../../shared/schema/gen/rollcall/v1/Member.ts';
import type { MembersResponse__Output } from '../../../shared/schema/gen/rollcall/v1/MembersResponse.ts';
import type { StatusResponse__Output } from '../../../shared/schema/gen/rollcall/v1/StatusResponse.ts';
import {
  addClientOptions,
  type ClientFlags,
  endpointsOf,
  normalizeName,
  durationArg,
  withClient,
} from '../options/client-options.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { promoteWithRetry, replaceVoter } from '../member-changes.ts';
import { jsonLine } from '../output/json-output.ts';
import {
  noResponseError,
  type NodeResponse,
  queryNodes,
  queryOtherMembers,
} from '../node-responses.ts';
import { formatTable } from '../output/table.ts';
import { printable } from '../../../shared/text/printable.ts';

interface PromoteFlags extends ClientFlags {
  readonly wait?: number;
}

const MAX_WAIT_SECONDS = 3600;
const REPLACE_WAIT_SECONDS = 600;

export function addMembers(program: Command, context: CliContext): void {
  addMemberList(program.command('members'), context);
}

function addMemberList(command: Command, context: CliContext): void {
  command
    .summary('list the members of the cluster')
    .description(
      'List the members of the cluster. STATUS shows whether this client can reach each one.',
    );
  addClientOptions(command, { namespace: false }).action((flags: ClientFlags) =>
    showMembers(flags, context),
  );
}

export function addMember(program: Command, context: CliContext): void {
  const member = program
    .command('member')
    .summary('list, add, promote, remove or replace members')
    .description(
      'Change the cluster membership, one member at a time.\n' +
        'With access control enabled, ' +
        'changes require the operate:* permission and may come from any host.\n' +
        'Without it, they ' +
        "are accepted only from the receiving node's own host, unless the nodes run with --allow-remote-admin.",
    );
  addMemberList(member.command('list'), context);
  const add = member
    .command('add')
    .summary('add a node as a learner')
    .argument('<id>', 'node id of the new member', normalizeName)
    .argument('<peer_addr>', 'peer address of the node, host:port')
    .argument('<client_addr>', 'client address of the node, host:port');
  addClientOptions(add, { namespace: false }).action(
    (id: string, peer: string, client: string, flags: ClientFlags) =>
      addLearner({ id, peer, client }, flags, context),
  );
  const promote = member
    .command('promote')
    .summary('promote a caught-up learner to voter')
    .argument('<id>', 'node id', normalizeName)
    .option(
      '--wait <seconds>',
      'keep retrying for this long if the learner cannot be promoted yet',
      durationArg('seconds', 1, MAX_WAIT_SECONDS),
    );
  addClientOptions(promote, { namespace: false }).action((id: string, flags: PromoteFlags) =>
    changeMembership(
      () => `${id} is now a voter`,
      flags,
      context,
      (client) => promoteWithRetry(client, id, flags.wait ?? 0),
    ),
  );
  const remove = member
    .command('remove')
    .summary('permanently remove a node from the cluster')
    .argument('<id>', 'node id', normalizeName);
  addClientOptions(remove, { namespace: false }).action((id: string, flags: ClientFlags) =>
    changeMembership(
      () => `${id} is removed`,
      flags,
      context,
      (client) => client.removeMember(id),
    ),
  );
  addMemberReplace(member.command('replace'), context);
}

function addMemberReplace(command: Command, context: CliContext): void {
  command
    .summary('readmit a voter that has lost its data')
    .description(
      'Remove a voter that has lost its data, add it again, and promote it.\n' +
        'First start the node at its old addresses, with an empty data directory and --join. ' +
        'Nothing changes if the node has data or does not respond.',
    )
    .argument('<id>', 'node id', normalizeName)
    .option(
      '--wait <seconds>',
      'time allowed for the node to catch up',
      durationArg('seconds', 1, MAX_WAIT_SECONDS),
      REPLACE_WAIT_SECONDS,
    );
  addClientOptions(command, { namespace: false }).action(
    (id: string, flags: ClientFlags & { readonly wait: number }) =>
      changeMembership(
        () => `${id} is now a voter`,
        flags,
        context,
        async (client) => {
          const responses = await queryNodes(client, endpointsOf(flags, context), flags.timeoutMs);
          return replaceVoter(client, await newestMembers(client, responses), id, flags.wait);
        },
      ),
  );
}

export function addTransferLeader(program: Command, context: CliContext): void {
  const command = program
    .command('transfer-leader')
    .summary('transfer leadership to another node')
    .description('Transfer leadership to the given node, or to the most up-to-date follower.')
    .argument('[id]', 'node id');
  addClientOptions(command, { namespace: false }).action(
    (id: string | undefined, flags: ClientFlags) => transferLeader(id ?? '', flags, context),
  );
}

async function showMembers(flags: ClientFlags, context: CliContext): Promise<void> {
  await withClient(flags, context, 'idempotent', async (client) => {
    const responses = await queryNodes(client, endpointsOf(flags, context), flags.timeoutMs);
    const members = await newestMembers(client, responses);
    if (flags.json === true) {
      context.print(jsonLine({ members }));
      return;
    }
    const others = await queryOtherMembers(client, responses);
    context.print(membersTable(members, flags, [...responses, ...others]));
  });
}

async function newestMembers(
  client: RegistryClient,
  responses: readonly NodeResponse[],
): Promise<readonly Member__Output[]> {
  const withMembers = responses.flatMap(({ status }) =>
    status === undefined || status.members.length === 0 ? [] : status,
  );
  const [newest] = withMembers.toSorted(newestFirst);
  if (newest === undefined) {
    // A status omits the members without a reason. A call that needs a token fails with it.
    if (responses.some(({ status }) => status?.withheld.includes('members'))) {
      await client.listServices({ page_size: 1 });
    }
    if (responses.every(({ status }) => status === undefined)) throw noResponseError(responses);
    const problems = responses.map((response) => response.problem).filter((text) => text !== '');
    const hasLeader = responses.some(({ status }) => (status?.leader_id ?? '') !== '');
    const fallback = hasLeader ? TOKEN_REQUIRED : 'the cluster has not formed yet';
    const reason = problems.length > 0 ? problems.join(', ') : fallback;
    throw new CommandFailed(reason, EXIT.failed);
  }
  return newest.members;
}

const TOKEN_REQUIRED = 'listing members requires a token: set ROLLCALL_TOKEN';

const leaderRank = (status: StatusResponse__Output): number => (status.role === 'LEADER' ? 1 : 0);

/**
 * Sorts the leader with the highest term first: a removed or lagging node may report stale
 * membership.
 */
function newestFirst(a: StatusResponse__Output, b: StatusResponse__Output): number {
  return (
    leaderRank(b) - leaderRank(a) ||
    Number(b.term) - Number(a.term) ||
    Number(b.commit_index) - Number(a.commit_index)
  );
}

/** With `responses`, the last column shows which members have responded. */
function membersTable(
  members: readonly Member__Output[],
  { wide }: ClientFlags,
  responses?: readonly NodeResponse[],
): string {
  return formatTable(
    [
      'node',
      'client address',
      'peer address',
      'votes',
      'incarnation',
      ...(wide ? ['http address'] : []),
      ...(responses ? ['status'] : []),
    ],
    members.map((member) => [
      member.node_id,
      member.client_address,
      member.peer_address,
      `${member.learner ? 'no' : 'yes'}${member.replica ? ' (replica)' : ''}`,
      member.incarnation === '' ? 'not joined yet' : member.incarnation,
      ...(wide ? [member.http_address] : []),
      ...(responses ? [reachabilityOf(member, responses)] : []),
    ]),
  );
}

/** A node that has lost its data responds under the member's name, but cannot vote as it. */
function reachabilityOf(member: Member__Output, responses: readonly NodeResponse[]): string {
  const status = responses.find((one) => one.status?.node_id === member.node_id)?.status;
  if (status === undefined) return 'unreachable';
  const isMember =
    status.withheld.includes('members') ||
    status.members.some(({ incarnation }) => incarnation === member.incarnation);
  return isMember ? 'reachable' : 'has not joined';
}

interface NewMember {
  readonly id: string;
  readonly peer: string;
  readonly client: string;
}

async function addLearner(
  { id, peer, client: address }: NewMember,
  flags: ClientFlags,
  context: CliContext,
): Promise<void> {
  // The suggested --join list has the members' advertised addresses, because this command's
  // endpoints may not be valid on the new node's host.
  const describe = ({ members }: MembersResponse__Output): string => {
    const joined = members.filter((member) => member.node_id !== id && member.incarnation !== '');
    const joinList = joined.map((member) => member.client_address).join(',');
    return `${id} is added: start it with an empty data directory and --join ${joinList} (and --replica for a read replica); without --autopilot, once it has caught up: rollcall member promote ${id}`;
  };
  await changeMembership(describe, flags, context, (client) =>
    client.addMember({ node_id: id, peer_address: peer, client_address: address }),
  );
}

async function changeMembership(
  describe: (response: MembersResponse__Output) => string,
  flags: ClientFlags,
  context: CliContext,
  start: (client: RegistryClient) => Promise<MembersResponse__Output>,
): Promise<void> {
  await withClient(flags, context, 'write', async (client) => {
    const response = await start(client);
    if (flags.json === true) context.print(jsonLine(response));
    else
      context.print(`${printable(describe(response))}\n${membersTable(response.members, flags)}`);
  });
}

async function transferLeader(id: string, flags: ClientFlags, context: CliContext): Promise<void> {
  await withClient(flags, context, 'write', async (client) => {
    const response = await client.transferLeadership(id);
    if (flags.json === true) {
      context.print(jsonLine(response));
      return;
    }
    const leader = response.leader_id === '' ? 'another node' : response.leader_id;
    context.print(`${printable(leader)} is the leader, term ${response.term}`);
  });
}
