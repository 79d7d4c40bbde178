// `rollcall explain`: reports why an instance or service does or does not get traffic.
import { namesService } from '../names-service.ts';
import { type Command, Option } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { addClientOptions, normalizeName } from '../options/client-options.ts';
import { ID_HELP } from '../options/qualified-id.ts';
import type { CliContext } from '../context.ts';
import { warnIfHidden } from '../output/empty-list-hint.ts';
import { responseLines, serviceLines } from '../output/explanation-lines.ts';
import { jsonLine } from '../output/json-output.ts';
import { printable } from '../../../shared/text/printable.ts';
import {
  consistencyOption,
  type ReadFlags,
  readOptions,
  withReadClient,
} from '../options/read-options.ts';

interface ExplainFlags extends ReadFlags {
  readonly service?: string;
  readonly id?: string;
}

export function addExplain(program: Command, context: CliContext): void {
  const command = program
    .command('explain')
    .summary('explain why an instance or service does or does not get traffic')
    .description('If no instance has the id, it is taken as a service name.')
    .argument('[id]', ID_HELP, normalizeName)
    .option('--service <name>', 'explain all instances of this service', normalizeName)
    // Accepted for consistency with `rollcall history`.
    .addOption(new Option('--id <id>').argParser(normalizeName).hideHelp())
    .addOption(consistencyOption());
  addClientOptions(command, { namespace: true }).action(
    async (idArg: string | undefined, flags: ExplainFlags) => {
      const { service, id = idArg } = flags;
      if (idArg !== undefined && idArg !== id)
        throw new ConfigError('--id: conflicts with the id argument');
      if (id !== undefined && service !== undefined)
        throw new ConfigError('specify an instance id or --service, not both');
      if (id === undefined && service === undefined) {
        throw new ConfigError(
          'specify an instance id or --service, for example: rollcall explain payment-1',
        );
      }
      await withReadClient(flags, context, async (client) => {
        const query = { namespace: flags.namespace ?? '', read: readOptions(flags) };
        let response = await client.explain({
          ...query,
          instance_id: id ?? '',
          service_name: service ?? '',
        });
        const isService =
          idArg !== undefined &&
          response.reasons.length === 0 &&
          (await namesService(client, { ...query, name: idArg }));
        if (isService) response = await client.explain({ ...query, service_name: idArg });
        if (flags.json === true) return context.print(jsonLine(response));
        const name = service ?? idArg;
        const instanceId = response.reasons[0]?.instance_id ?? '';
        const lines =
          name !== undefined && (service !== undefined || isService)
            ? await serviceLines(client, query, name, response)
            : [response.summary, ...(await responseLines(client, query, instanceId))];
        for (const line of lines) context.print(printable(line));
        if (name !== undefined && response.reasons.length === 0)
          await warnIfHidden(client, { ...query, name }, context);
      });
    },
  );
}
