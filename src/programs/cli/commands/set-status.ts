// `rollcall set-status`, `report-check` and `maintenance`: set an instance's self-reported status,
// the status of one of its reported checks, and the operator's override of both.
import { Argument, type Command, Option } from 'commander';
import type { SetStatusRequest } from '../../../shared/schema/gen/rollcall/v1/SetStatusRequest.ts';
import { ClientError } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import {
  addClientOptions,
  type ClientFlags,
  normalizeName,
  newRequestId,
  withClient,
} from '../options/client-options.ts';
import { ID_HELP } from '../options/qualified-id.ts';
import {
  electedService,
  isActiveLease,
  successors,
} from '../../../shared/model/election/election.ts';
import { bestEffort } from '../best-effort.ts';
import { listAllInstances } from '../list-instances.ts';
import type { CliContext } from '../context.ts';
import { drainAndReport } from '../drain-one.ts';
import { type DrainFlags, drainOption } from '../options/drain-option.ts';
import { printAgentFlags } from '../maintenance/agent-flags.ts';
import {
  addHostOptions,
  type HostFlags,
  maintainHost,
  rejectHostFlags,
} from '../maintenance/host-command.ts';
import { explainNotFound } from '../output/empty-list-hint.ts';
import { checkRemoval, FORCE_HELP, warnOfLastDrain } from '../options/force-option.ts';
import { generationOption } from '../options/generation-option.ts';
import { jsonLine } from '../output/json-output.ts';
import { printable } from '../../../shared/text/printable.ts';

interface StatusFlags extends ClientFlags, DrainFlags {
  readonly generation?: string;
  readonly reason?: string;
  readonly force?: true;
}

interface ReportFlags extends ClientFlags {
  readonly checkName?: string;
  readonly message?: string;
  readonly output?: string;
  readonly generation?: string;
}

const CHECK_STATUSES = { passing: 'PASSING', warning: 'WARNING', critical: 'CRITICAL' } as const;
const STATUSES = { starting: 'STARTING', healthy: 'HEALTHY', draining: 'DRAINING' } as const;
const SWITCHES = { on: 'ON', off: 'OFF' } as const;

/** The choices are for help and completion only; `keywordAndId` validates the input. */
const choice = (name: string, help: string, words: object): Argument =>
  new Argument(name, help).choices(Object.keys(words)).argParser((text) => text);

/**
 * Accepts the keyword and the id in either order, because the two commands order them differently.
 */
function keywordAndId<Keyword extends string>(
  name: string,
  words: Readonly<Record<Keyword, string>>,
  keyword: string,
  id: string,
): readonly [word: Keyword, id: string] {
  const known = Object.keys(words) as Keyword[];
  const findKeyword = (text: string): Keyword | undefined =>
    known.find((word) => word === text.trim().toLowerCase());
  const word = findKeyword(keyword);
  if (word !== undefined) return [word, id];
  const other = findKeyword(id);
  if (other !== undefined) return [other, keyword];
  throw new ConfigError(
    `${name}: invalid value "${keyword}". Allowed choices are ${known.join(', ')}.`,
  );
}

export function addSetStatus(program: Command, context: CliContext): void {
  const command = program
    .command('set-status')
    .summary("set an instance's status to starting, healthy or draining")
    .description(
      "Set an instance's status. draining waits until no watcher uses the instance, and exits " +
        'with 1 if one still does after --drain-ms.',
    )
    .argument('<id>', ID_HELP, normalizeName)
    .addArgument(choice('<status>', 'new status', STATUSES));
  command
    .addOption(generationOption())
    .option('--reason <text>', 'reason reported to watchers')
    .option('--force', FORCE_HELP)
    .addOption(drainOption());
  addClientOptions(command, { namespace: true }).action(
    (first: string, second: string, flags: StatusFlags) => {
      const [status, id] = keywordAndId('status', STATUSES, second, first);
      return setStatus({ status: STATUSES[status] }, id, `${id} is ${status}`, flags, context);
    },
  );
}

export function addReportCheck(program: Command, context: CliContext): void {
  const command = program
    .command('report-check')
    .summary('report the status of a check as passing, warning or critical')
    .description(
      'Report the status of a check that was registered with --check reported, and restart its TTL.',
    )
    .argument('<id>', ID_HELP, normalizeName)
    .addArgument(choice('<status>', 'status of the check', CHECK_STATUSES))
    .option('--check-name <name>', 'name of the check (default: reported)', normalizeName)
    .option('--message <text>', 'short reason, stored if the status changes')
    .addOption(new Option('--output <text>', 'same as --message').conflicts('message'))
    .addOption(generationOption());
  addClientOptions(command, { namespace: true }).action(
    (first: string, second: string, flags: ReportFlags) => {
      const [status, id] = keywordAndId('status', CHECK_STATUSES, second, first);
      return reportCheck(id, status, flags, context);
    },
  );
}

async function reportCheck(
  id: string,
  status: keyof typeof CHECK_STATUSES,
  flags: ReportFlags,
  context: CliContext,
): Promise<void> {
  const { namespace = '', checkName: check = 'reported', generation = '0' } = flags;
  const output = flags.message ?? flags.output ?? '';
  if (/^(?:json|yaml|wide)$/i.test(flags.output ?? '')) {
    context.warn(
      `rollcall: warning: --output is the message of the check here: use -o ${output} for the format`,
    );
  }
  await withClient(flags, context, 'write', async (client) => {
    const target = { namespace, instance_id: id };
    const request = { ...target, check, status: CHECK_STATUSES[status], output, generation };
    const response = await client.reportCheck(request).catch((error: unknown) => {
      // The hints for NOT_FOUND assume that the instance is missing.
      if (error instanceof ClientError && error.condition === 'no_such_check') throw error;
      return explainNotFound(client, target, Promise.reject(error));
    });
    const summary = `check ${check} of ${id} is ${status}, revision ${response.revision}`;
    context.print(flags.json === true ? jsonLine(response) : printable(summary));
  });
}

export function addMaintenance(program: Command, context: CliContext): void {
  const command = program
    .command('maintenance')
    .summary('take an instance or a machine out of rotation, or put it back')
    .description(
      'Take an instance out of rotation, or put it back. on exits with 0 only once no watcher ' +
        'uses it, and waits for at most --drain-ms.\n' +
        'With --host, do so for all instances on a machine, in all namespaces unless --namespace ' +
        'is set. off then ends only the maintenance that on --host started.\n' +
        'list shows the agents that are in maintenance mode through the Consul API; ' +
        'off --host AGENT --force ends it.',
    )
    .addArgument(choice('<switch>', 'on, off or list', { ...SWITCHES, list: '' }))
    .argument('[id]', ID_HELP, normalizeName)
    .option('--reason <text>', 'reason reported to watchers')
    .addOption(drainOption());
  addClientOptions(addHostOptions(command), { namespace: 'all' }).action(
    (first: string, second: string | undefined, flags: HostFlags) => {
      if (first === 'list' && second === undefined) {
        if (flags.host !== undefined) throw new ConfigError('--host: applies only to on and off');
        return printAgentFlags(flags, context);
      }
      const [mode, id] = keywordAndId('switch', SWITCHES, first, second ?? '');
      if (flags.host !== undefined) {
        if (id !== '') throw new ConfigError(`${id}: cannot be combined with --host`);
        return maintainHost(mode, flags, context);
      }
      if (id === '') throw new ConfigError("missing required argument 'id', or --host");
      rejectHostFlags(mode, flags);
      const message = `maintenance of ${id} is ${mode}`;
      return setStatus({ maintenance: SWITCHES[mode] }, id, message, flags, context);
    },
  );
}

async function setStatus(
  change: Pick<SetStatusRequest, 'status' | 'maintenance'>,
  id: string,
  message: string,
  flags: StatusFlags,
  context: CliContext,
): Promise<void> {
  const drains = change.maintenance === 'ON' || change.status === 'DRAINING';
  const leaves = drains || change.status === 'STARTING';
  if (flags.drainMs && !leaves)
    throw new ConfigError('--drain-ms: requires a change that takes the instance out of rotation');
  const drainFlags = drains ? flags : { ...flags, drainMs: flags.drainMs ?? 0 };
  await withClient(flags, context, 'write', async (client) => {
    const target = { namespace: flags.namespace ?? '', instance_id: id };
    const force = flags.force === true;
    const service = leaves ? electedService(id) : undefined;
    const members = service
      ? await bestEffort(() =>
          listAllInstances(client, { namespace: target.namespace, services: [service] }),
        )
      : [];
    const isHeld = members?.some(isActiveLease) === true;
    const resigns = isHeld && change.maintenance === 'ON';
    if (force && change.status === 'DRAINING') await warnOfLastDrain(client, target, context);
    else if (leaves && !(isHeld && successors(members).length > 0))
      await checkRemoval(client, [target], force, context);
    const request = {
      ...change,
      force,
      keep_last: leaves && change.status !== undefined,
      ...target,
      generation: flags.generation ?? '0',
      reason: flags.reason ?? '',
      request_id: newRequestId(context),
    };
    const response = await explainNotFound(client, target, client.setStatus(request));
    const summary = `${printable(resigns ? `the holder of ${id} resigns` : message)}, revision ${response.revision}`;
    await drainAndReport(
      client,
      {
        target,
        response,
        summary,
        repeat: (drain, call) => client.setStatus({ ...request, drain }, call),
      },
      drainFlags,
      context,
    );
  });
}
