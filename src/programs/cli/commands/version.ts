// `rollcall version`: the version of this program, and of each node that responds.
import type { Command } from 'commander';
import { mergeErrors } from '../../../client/index.ts';
import { printable } from '../../../shared/text/printable.ts';
import type { CliContext } from '../context.ts';
import { type NodeResponse, queryCluster } from '../node-responses.ts';
import { addClientOptions, type ClientFlags, withClient } from '../options/client-options.ts';
import { jsonLine } from '../output/json-output.ts';

interface VersionFlags extends ClientFlags {
  readonly client?: true;
}

export function addVersion(program: Command, context: CliContext): void {
  const command = program
    .command('version')
    .summary('show the versions of the client and the nodes')
    .description(
      'Show the version of this program, and of each node that responds. An unreachable node ' +
        'causes a warning, not a failure.',
    )
    .option('--client', 'do not contact the cluster');
  addClientOptions(command, { namespace: false }).action(async (flags: VersionFlags) => {
    const responses =
      flags.client === true ? [] : await withClient(flags, context, 'idempotent', queryCluster);
    printVersions(program.version() ?? '', responses, flags, context);
  });
}

function printVersions(
  version: string,
  responses: readonly NodeResponse[],
  flags: VersionFlags,
  context: CliContext,
): void {
  const servers = responses.flatMap(({ endpoint, status }) =>
    status === undefined ? [] : { node_id: status.node_id, endpoint, version: status.version },
  );
  const failed = responses.filter(({ status }) => status === undefined);
  if (flags.json === true) {
    const unreachable = failed.map(({ endpoint, problem }) => ({ endpoint, error: problem }));
    return context.print(jsonLine({ client: { version }, servers, unreachable }));
  }
  context.print(`client: ${version}`);
  for (const server of servers) {
    context.print(printable(`server ${server.node_id} (${server.endpoint}): ${server.version}`));
  }
  if (failed.length > 0) context.warn(printable(`rollcall: warning: ${mergeErrors(failed)}`));
}
