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
    context.warn(hint(id, response.existed, flags, context));
  });
}

/** The response does not include the TTL, so the hint must also hold for an instance without one. */
function hint(id: string, existed: boolean, flags: ClientFlags, context: CliContext): string {
  const { endpoints, namespace = '' } = flags;
  const cluster =
    endpoints === undefined ? '' : ` --endpoints ${endpointsOf(flags, context).join(',')}`;
  const where = namespace === '' ? '' : ` --namespace ${namespace}`;
  if (!existed) {
    return printable(
      `To find a similar id or an earlier removal, run: ${context.command} explain ${id}${where}${cluster}`,
    );
  }
  const alternative = `${context.command} maintenance on ${id}${where}${cluster}`;
  return printable(
    `If the instance has a TTL and its process still sends heartbeats, it re-registers ${id} within seconds. In that case, keep it out of rotation with: ${alternative}`,
  );
}
