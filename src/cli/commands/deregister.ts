// `rollcall deregister`: removes an instance, optionally only if its generation matches.
import type { Command } from 'commander';
import {
  addClientOptions,
  type ClientFlags,
  endpointsOf,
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
import { generationOption } from '../options/generation-option.ts';
import { jsonLine } from '../output/json-output.ts';
import { printable } from '../../lib/printable.ts';

interface DeregisterFlags extends ClientFlags, DrainFlags {
  readonly generation?: string;
  readonly reason?: string;
}

export function addDeregister(program: Command, context: CliContext): void {
  const command = program
    .command('deregister')
    .summary('remove an instance')
    .argument('<id>', 'instance id', normalizeName)
    .addOption(generationOption())
    .option('--reason <text>', 'reason reported to watchers')
    .addOption(drainOption());
  addClientOptions(command, { namespace: true }).action((id: string, flags: DeregisterFlags) =>
    deregister(id, flags, context),
  );
}

async function deregister(id: string, flags: DeregisterFlags, context: CliContext): Promise<void> {
  await withClient(flags, context, 'write', async (client) => {
    const request = {
      namespace: flags.namespace ?? '',
      instance_id: id,
      generation: flags.generation ?? '0',
      reason: flags.reason ?? '',
      request_id: newRequestId(context),
    };
    const response = await callWithDrain(client, flags, (drain, call) =>
      client.deregister({ ...request, ...drain }, call),
    );
    if (flags.json === true) return context.print(jsonLine(response));
    const summary = response.existed
      ? `deregistered ${printable(id)}, revision ${response.revision}`
      : `${printable(id)} was not registered`;
    context.print(withDrainResult(summary, flags, response));
    if (response.existed) context.warn(reregisterWarning(id, flags, context));
  });
}

/** Returns the warning that an instance re-registers if its process still sends heartbeats. */
function reregisterWarning(id: string, flags: ClientFlags, context: CliContext): string {
  const { endpoints, namespace = '' } = flags;
  const cluster =
    endpoints === undefined ? '' : ` --endpoints ${endpointsOf(flags, context).join(',')}`;
  const where = namespace === '' ? '' : ` --namespace ${namespace}`;
  const alternative = `${context.command} maintenance on ${id}${where}${cluster}`;
  return printable(
    `If the instance is still running, it re-registers ${id} within seconds. To keep it out of rotation, run: ${alternative}`,
  );
}
