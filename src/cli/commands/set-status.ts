// `rollcall set-status` and `rollcall maintenance`: set an instance's self-reported status, and the
// operator's override of that status.
import { Argument, type Command } from 'commander';
import type { SetStatusRequest } from '../../schema/gen/rollcall/v1/SetStatusRequest.ts';
import { ConfigError } from '../../config/config-error.ts';
import {
  addClientOptions,
  type ClientFlags,
  normalizeName,
  newRequestId,
  withClient,
} from '../options/client-options.ts';
import type { CliContext } from '../context.ts';
import {
  callWithDrain,
  type DrainFlags,
  drainOption,
  withDrainResult,
} from '../options/drain-option.ts';
import { explainNotFound } from '../output/empty-list-hint.ts';
import { generationOption } from '../options/generation-option.ts';
import { jsonLine } from '../output/json-output.ts';
import { printable } from '../../lib/printable.ts';

interface StatusFlags extends ClientFlags, DrainFlags {
  readonly generation?: string;
  readonly reason?: string;
}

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
    .argument('<id>', 'instance id', normalizeName)
    .addArgument(choice('<status>', 'new status', STATUSES));
  command
    .addOption(generationOption())
    .option('--reason <text>', 'reason reported to watchers')
    .addOption(drainOption());
  addClientOptions(command, { namespace: true }).action(
    (first: string, second: string, flags: StatusFlags) => {
      const [status, id] = keywordAndId('status', STATUSES, second, first);
      return setStatus({ status: STATUSES[status] }, id, `${id} is ${status}`, flags, context);
    },
  );
}

export function addMaintenance(program: Command, context: CliContext): void {
  const command = program
    .command('maintenance')
    .summary('take an instance out of rotation, or put it back')
    .addArgument(choice('<switch>', 'on or off', SWITCHES))
    .argument('<id>', 'instance id', normalizeName)
    .option('--reason <text>', 'reason reported to watchers')
    .addOption(drainOption());
  addClientOptions(command, { namespace: true }).action(
    (first: string, second: string, flags: StatusFlags) => {
      const [mode, id] = keywordAndId('switch', SWITCHES, first, second);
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
  await withClient(flags, context, 'write', async (client) => {
    const target = { namespace: flags.namespace ?? '', instance_id: id };
    const request = {
      ...change,
      ...target,
      generation: flags.generation ?? '0',
      reason: flags.reason ?? '',
      request_id: newRequestId(context),
    };
    const pending = callWithDrain(client, flags, (drain, call) =>
      client.setStatus({ ...request, ...drain }, call),
    );
    const response = await explainNotFound(client, target, pending);
    if (flags.json === true) return context.print(jsonLine(response));
    const summary = `${printable(message)}, revision ${response.revision}`;
    context.print(withDrainResult(summary, flags, response));
  });
}
