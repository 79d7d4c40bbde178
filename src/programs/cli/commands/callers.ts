// `rollcall callers`: lists the clients that have looked services up.
import type { Command } from 'commander';
import type { RegistryClient } from '../../../client/index.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import {
  callerName,
  observationText,
  partialText,
} from '../../../shared/model/callers/caller-text.ts';
import type { Caller__Output as Caller } from '../../../shared/schema/gen/rollcall/v1/Caller.ts';
import type { ListCallersRequest } from '../../../shared/schema/gen/rollcall/v1/ListCallersRequest.ts';
import type { ListCallersResponse__Output as Callers } from '../../../shared/schema/gen/rollcall/v1/ListCallersResponse.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import {
  addClientOptions,
  type ClientFlags,
  normalizeName,
  withClient,
} from '../options/client-options.ts';
import { callerGraph } from '../output/caller-graph.ts';
import { warnOfEmptyList } from '../output/empty-list-hint.ts';
import { jsonLine } from '../output/json-output.ts';
import { formatColumns } from '../output/table.ts';

interface CallersFlags extends ClientFlags {
  readonly of?: string;
}

export function addCallers(program: Command, context: CliContext): void {
  const command = program
    .command('callers')
    .summary('list the clients that look a service up')
    .description(
      'Asks every node, and exits with 1 if the result is partial. -o dot prints a graph.',
    )
    .argument('[service]', 'service name (default: all)', normalizeName)
    .option('--of <caller>', 'only the lookups of this name, grant or address');
  addClientOptions(command, { namespace: 'all' }).action(
    (service: string | undefined, flags: CallersFlags) =>
      withClient(flags, context, 'idempotent', async (client) => {
        const { namespace = '', of: caller = '' } = flags;
        const result = await fetchAll(client, { namespace, service_name: service ?? '', caller });
        const partial = partialText(result);
        const observation = observationText(result, context.runtime.unixNow());
        if (flags.output === 'dot')
          context.print(callerGraph(result.callers, [observation, partial].filter(Boolean)));
        else if (flags.json === true) context.print(jsonLine(result));
        else {
          if (result.callers.length > 0) context.print(table(result.callers, service, flags));
          context.warn(observation);
          if (result.callers.length === 0 && partial === '')
            await warnOfEmptyList(client, { namespace, service, read: {} }, context);
        }
        if (partial !== '') throw new CommandFailed(partial, EXIT.failed);
      }),
  );
}

/** The result is as incomplete as any of its pages. */
async function fetchAll(client: RegistryClient, request: ListCallersRequest): Promise<Callers> {
  const pages: Callers[] = [];
  let token = '';
  do {
    const page = await client.listCallers({ ...request, page_token: token });
    pages.push(page);
    token = page.next_page_token;
  } while (token !== '');
  return {
    callers: pages.flatMap((page) => page.callers),
    next_page_token: '',
    observed_since_ms: String(Math.max(...pages.map((page) => Number(page.observed_since_ms)))),
    evicted: pages.some((page) => page.evicted),
    unavailable_nodes: [...new Set(pages.flatMap((page) => page.unavailable_nodes))],
  };
}

const table = (rows: readonly Caller[], service: string | undefined, flags: CallersFlags): string =>
  formatColumns(rows, [
    ['namespace', (row) => row.namespace, flags.namespace === '*'],
    ['service', (row) => row.service_name, service === undefined],
    ['caller', callerName],
    ['principal', (row) => row.principal || '-', rows.some((row) => row.principal !== '')],
    ['from', (row) => row.address],
    ['via', (row) => row.api],
    ['client', (row) => row.software || '-'],
    ['count', (row) => row.streams || '-'],
    ['state', (row) => row.state],
  ]);
