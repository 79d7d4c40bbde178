// `rollcall status`: shows the status that each node reports, and the problems of mirrors,
// protected services and elections.
import { overloadWarnings } from '../../../shared/model/routing/split-traffic.ts';
import type { Command } from 'commander';
import {
  allGrants,
  expiringSoon,
  fetchAllPages,
  type RegistryClient,
} from '../../../client/index.ts';
import type { GetProtectionResponse__Output as Protection } from '../../../shared/schema/gen/rollcall/v1/GetProtectionResponse.ts';
import type { StatusResponse__Output as StatusResponse } from '../../../shared/schema/gen/rollcall/v1/StatusResponse.ts';
import {
  addClientOptions,
  type ClientFlags,
  endpointsOf,
  durationArg,
  tokenOption,
  withClient,
} from '../options/client-options.ts';
import { plural } from '../../../shared/text/plural.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { jsonLine } from '../output/json-output.ts';
import { mirrorProblems, type MirrorSummary } from '../output/mirror-report.ts';
import { protectionReport } from '../output/protection-report.ts';
import { warnOfAnonymousAdmins } from '../admin-grants.ts';
import { bestEffort } from '../best-effort.ts';
import {
  noResponseError,
  queryNodes,
  queryOtherMembers,
  type NodeResponse,
} from '../node-responses.ts';
import { formatBytes } from '../../../shared/text/format-bytes.ts';
import { formatTable } from '../output/table.ts';
import { printable } from '../../../shared/text/printable.ts';
import { waitUntilWritable } from '../writable.ts';
import { utcMinute } from '../../../shared/model/access/grant-expiry.ts';

interface StatusFlags extends ClientFlags {
  readonly wait?: number;
}

const ATTEMPT_TIMEOUT_MS = 1000;
/** The node scans all services, and may be busy with the outage that it is asked about. */
const DIAGNOSIS_TIMEOUT_MS = 3000;
const MAX_WAIT_SECONDS = 3600;
/**
 * How long unreachable nodes are retried after --wait. Longer than the client's reconnect backoff
 * after a refused connection.
 */
const RETRY_WINDOW_MS = 1500;

export function addStatus(program: Command, context: CliContext): void {
  const command = program
    .command('status')
    .summary('show the status that each node reports')
    .description(
      'Show the status that each node reports. With several endpoints, also query the other members ' +
        '(other_nodes in JSON). With one endpoint, query only that node.',
    )
    .option(
      '--wait <seconds>',
      'first wait until the cluster accepts writes',
      durationArg('seconds', 1, MAX_WAIT_SECONDS),
    );
  addClientOptions(command, { namespace: false }).action((flags: StatusFlags) =>
    showStatus(flags, context),
  );
}

async function showStatus(flags: StatusFlags, context: CliContext): Promise<void> {
  // With --wait, keep each attempt short so that the overall deadline is met.
  const timeoutMs = Math.min(
    flags.timeoutMs,
    flags.wait === undefined ? Infinity : ATTEMPT_TIMEOUT_MS,
  );
  await withClient({ ...flags, timeoutMs }, context, 'idempotent', async (client) => {
    if (flags.wait !== undefined) await waitForWrites(client, flags.wait);
    // During --wait, nodes that were still starting may have refused connections.
    const retryMs = flags.wait === undefined ? 0 : RETRY_WINDOW_MS;
    const endpoints = endpointsOf(flags, context);
    const given = await queryNodes(client, endpoints, flags.timeoutMs, retryMs);
    // A health check names one node, and must not wait for the others.
    const others = endpoints.length > 1 ? await queryOtherMembers(client, given) : [];
    const responses = [...given, ...others];
    const nodes = responses.flatMap((response) => response.status ?? []);
    if (nodes.length === 0) throw noResponseError(responses);
    const { mirrors = [], protection } = await findProblems(
      given,
      { ...flags, timeoutMs },
      context,
    );
    context.print(
      flags.json === true
        ? jsonLine({
            nodes: nodesJson(given),
            other_nodes: nodesJson(others),
            mirror_problems: mirrors,
            ...(protection && { protection }),
          })
        : statusTable(responses, flags),
    );
    if (flags.json === true) return;
    for (const line of [commandLevelLine(nodes), expiryBrakeLine(nodes), certificateLine(nodes)]) {
      if (line !== undefined) context.print(line);
    }
    if (nodes.some(isRedacted)) {
      context.warn('Cluster problems and counts are hidden without the read:* permission.');
    }
    for (const { endpoint, problem } of responses) {
      if (problem === '') continue;
      context.warn(printable(problem.includes(endpoint) ? problem : `${endpoint}: ${problem}`));
    }
    for (const node of nodes) {
      for (const problem of new Set(node.problems))
        context.warn(printable(`${node.node_id}: ${problem}`));
    }
    for (const line of protection ? protectionReport(protection, context.command) : [])
      context.warn(line);
    for (const { sentence } of mirrors) context.warn(printable(sentence));
    if (nodes.every(({ leader_id: leader }) => leader === '')) return;
    await Promise.all([warnOfGrants(client, flags, context), warnOfSplits(client, context)]);
  });
}

async function warnOfSplits(client: RegistryClient, context: CliContext): Promise<void> {
  const list = await bestEffort(() =>
    fetchAllPages((page_token) =>
      client.definitions.list({ namespace: '*', page_token }, { timeoutMs: ATTEMPT_TIMEOUT_MS }),
    ),
  );
  for (const definition of list?.pages.flatMap(({ definitions }) => definitions) ?? []) {
    for (const warning of overloadWarnings(definition))
      context.warn(printable(`${definition.namespace}/${definition.name}: ${warning}`));
  }
}

async function warnOfGrants(
  client: RegistryClient,
  flags: ClientFlags,
  context: CliContext,
): Promise<void> {
  const list = await bestEffort(() => allGrants(client, { timeoutMs: ATTEMPT_TIMEOUT_MS }));
  if (list === undefined) return;
  if (!list.closed && tokenOption(flags, context) !== undefined) {
    context.warn(
      `a token is set, but access control is off: enable it with ${context.command} token bootstrap`,
    );
  }
  // Every command already warns of the expiry of its own grant.
  const others = list.grants.filter(({ name }) => name !== list.caller);
  for (const { sentence } of expiringSoon(others, context.runtime.unixNow()))
    context.warn(printable(sentence));
  warnOfAnonymousAdmins(list.grants, context);
}

/** Uses only nodes that have responded and know a leader, so that an outage causes no more delay. */
async function findProblems(
  responses: readonly NodeResponse[],
  flags: ClientFlags,
  context: CliContext,
): Promise<{
  readonly mirrors?: readonly MirrorSummary[] | undefined;
  readonly protection?: Protection | undefined;
}> {
  const usable = responses.filter(({ status }) => status?.leader_id);
  if (usable.length === 0) return {};
  const nodes = usable.flatMap(({ status }) => status ?? []);
  const endpoints = usable.map(({ endpoint }) => endpoint).join(',');
  // The command's first client already warns of expiring credentials.
  const [mirrors, protection] = await withClient(
    { ...flags, endpoints },
    context,
    'idempotent',
    (client) =>
      Promise.all([
        nodes.every(isRedacted) ? undefined : bestEffort(() => mirrorProblems(client)),
        bestEffort(() =>
          client.definitions.getProtection(
            { diagnose: true },
            { timeoutMs: Math.min(flags.timeoutMs, DIAGNOSIS_TIMEOUT_MS) },
          ),
        ),
      ]),
    () => undefined,
  );
  return { mirrors, protection };
}

async function waitForWrites(client: RegistryClient, seconds: number): Promise<void> {
  const problem = await waitUntilWritable(client, seconds * 1000);
  if (problem === undefined) return;
  const message = `the cluster did not accept writes within ${seconds} s: ${problem}`;
  throw new CommandFailed(message, EXIT.failed);
}

/**
 * Prefers the leader's report, because the leader raises the command level. Falls back to any node.
 */
function commandLevelLine(nodes: readonly StatusResponse[]): string | undefined {
  const source = nodes.find(({ role }) => role === 'LEADER') ?? nodes[0];
  if (source === undefined || source.command_level_awaits.length === 0) return undefined;
  const reasons = source.command_level_awaits.join('; ');
  return `command level ${source.command_level}; upgrade pending: ${reasons}`;
}

function certificateLine(nodes: readonly StatusResponse[]): string | undefined {
  const first = (field: 'certificate_expires_at_ms' | 'ca_expires_at_ms'): number =>
    Math.min(...nodes.map((node) => Number(node[field]) || Infinity));
  const [nodeMs, caMs] = [first('certificate_expires_at_ms'), first('ca_expires_at_ms')];
  if (nodeMs === Infinity || caMs === Infinity) return undefined;
  return `node certificates are valid until ${utcMinute(nodeMs)} UTC, and the CA until ${utcMinute(caMs)} UTC`;
}

/** Only the leader reports the expiry brake. */
function expiryBrakeLine(nodes: readonly StatusResponse[]): string | undefined {
  const held = nodes.find((node) => node.held !== null)?.held;
  if (held === undefined || held === null) return undefined;
  const services = held.services.map(({ namespace, service_name: name, count }) =>
    namespace === 'default' ? `${name} ${count}` : `${namespace}/${name} ${count}`,
  );
  const more = held.more_services > 0 ? [plural(held.more_services, 'more service')] : [];
  const until = new Date(Number(held.until_ms)).toISOString();
  const list = `${plural(held.count, 'instance')} with missed heartbeats (${[...services, ...more].join(', ')})`;
  return printable(
    `the expiry brake keeps ${list} as unhealthy, and removes those that send no heartbeat by ${until}`,
  );
}

/**
 * True if the node omitted its `problems` list and cluster-wide counts, because the client lacks
 * the `read:*` permission.
 */
const isRedacted = ({ withheld }: StatusResponse): boolean => withheld.length > 0;

const nodesJson = (responses: readonly NodeResponse[]): readonly object[] =>
  responses.flatMap(({ status }) => status ?? []).map(nullWithheldCounts);

/** Withheld counts become null, so that scripts do not mistake them for 0. */
function nullWithheldCounts(status: StatusResponse): object {
  const counts = ['instances', 'watches', 'checked_instances'] as const;
  const hidden = counts.filter((name) => status.withheld.includes(name));
  return { ...status, ...Object.fromEntries(hidden.map((name) => [name, null])) };
}

function statusTable(responses: readonly NodeResponse[], { wide }: ClientFlags): string {
  return formatTable(
    [
      'node',
      'address',
      'role',
      'leader',
      'term',
      'commit',
      'applied',
      'revision',
      'instances',
      'watches',
      'checks',
      'log from',
      'log',
      'state',
      ...(wide ? ['disk free', 'command level', 'version'] : []),
    ],
    responses.map(({ endpoint, status }) => {
      if (status === undefined) return ['-', endpoint, '-'];
      const cell = (count: string): string => (isRedacted(status) ? '-' : count);
      return [
        status.node_id,
        endpoint,
        status.role.toLowerCase(),
        status.leader_id === '' ? '-' : status.leader_id,
        status.term,
        status.commit_index,
        status.applied_index,
        status.revision,
        cell(status.instances),
        cell(status.watches),
        cell(status.checked_instances),
        status.first_index,
        formatBytes(Number(status.log_bytes)),
        formatBytes(Number(status.state_bytes)),
        ...(wide
          ? [formatBytes(Number(status.disk_free_bytes)), status.command_level, status.version]
          : []),
      ];
    }),
  );
}
