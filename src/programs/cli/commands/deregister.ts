// `rollcall deregister`: removes instances. A single one may be fenced by its generation.
import type { Command } from 'commander';
import {
  addClientOptions,
  type ClientFlags,
  endpointsOf,
  normalizeNames,
  newRequestId,
  withClient,
} from '../options/client-options.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import type { CliContext } from '../context.ts';
import { type DeregisterFlags, deregisterMany } from '../deregister-many.ts';
import { drainAndReport } from '../drain-one.ts';
import { drainOption } from '../options/drain-option.ts';
import { FORCE_HELP, warnOfLastDrain } from '../options/force-option.ts';
import { generationOption } from '../options/generation-option.ts';
import { explainAbsence } from '../output/empty-list-hint.ts';
import { printable } from '../../../shared/text/printable.ts';

export function addDeregister(program: Command, context: CliContext): void {
  const command = program
    .command('deregister')
    .summary('remove instances')
    .description(
      'Remove instances, and wait until no watcher uses them. With several ids or --file, report ' +
        'the outcome for each. An instance that is not registered is not an error.\n' +
        'Exit codes: 1 if a removal failed or a drain is incomplete, 3 if the outcome of any is unknown.',
    )
    .argument('[id...]', 'instance ids, each optionally as NAMESPACE/ID', normalizeNames)
    .option(
      '-f, --file <file>',
      'file with one id per line, a file for register, or the output of instances; - reads standard input',
    )
    .addOption(generationOption())
    .option('--reason <text>', 'reason reported to watchers')
    .option('--force', `with several instances: ${FORCE_HELP}`)
    .addOption(drainOption());
  addClientOptions(command, { namespace: true }).action(
    (ids: readonly string[], flags: DeregisterFlags) => {
      const [id] = ids;
      if (flags.file !== undefined || ids.length > 1 || id?.includes('/') === true) {
        return deregisterMany(ids, flags, context);
      }
      if (id === undefined) throw new ConfigError("missing required argument 'id', or --file");
      return deregister(id, flags, context);
    },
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
    if (flags.drainMs !== 0) await warnOfLastDrain(client, request, context);
    const response = await client.deregister(request);
    const summary = response.existed
      ? `deregistered ${printable(id)}, revision ${response.revision}`
      : `${printable(id)} was not registered`;
    await drainAndReport(
      client,
      {
        target: request,
        response,
        summary,
        repeat: (drain, call) => client.deregister({ ...request, drain }, call),
      },
      flags,
      context,
    );
    if (flags.json === true) return;
    const absence = response.existed ? '' : await explainAbsence(client, request);
    context.warn(absence || hint(id, response.existed, flags, context));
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
