// `rollcall retire`: stops reporting a service without instances as down.
import type { Command } from 'commander';
import { ClientError, findDefinition } from '../../../client/index.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { printable } from '../../../shared/text/printable.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import {
  addClientOptions,
  type ClientFlags,
  newRequestId,
  normalizeName,
  withClient,
} from '../options/client-options.ts';
import { qualifiedName } from '../output/definition-text.ts';
import { jsonLine } from '../output/json-output.ts';

interface RetireFlags extends ClientFlags {
  readonly undefine?: true;
}

export function addRetire(program: Command, context: CliContext): void {
  const command = program
    .command('retire')
    .summary('stop reporting a service without instances as down')
    .argument('<name>', 'service name', normalizeName)
    .option('--undefine', "also remove the service's definition");
  addClientOptions(command, { namespace: true }).action((name: string, flags: RetireFlags) =>
    withClient(flags, context, 'write', async (client) => {
      const { namespace = '', undefine = false } = flags;
      const service = printable(qualifiedName({ namespace, name }));
      const found = undefine ? await findDefinition(client, namespace, name) : undefined;
      const response = await client
        .retireService({
          namespace,
          service_name: name,
          definition_version: found?.definition?.version ?? '0',
          request_id: newRequestId(context),
        })
        .catch((error: unknown) => {
          if (!(error instanceof ClientError) || error.condition !== 'version_mismatch')
            throw error;
          const problem = undefine
            ? 'was changed meanwhile: repeat the command'
            : 'would be lost: see rollcall definitions, and add --undefine to remove it';
          throw new CommandFailed(
            `failed_precondition: the definition of ${service} ${problem}`,
            EXIT.failed,
          );
        });
      context.print(
        flags.json === true
          ? jsonLine(response)
          : `${service}: retired${found ? ', and its definition removed' : ''}`,
      );
    }),
  );
}
