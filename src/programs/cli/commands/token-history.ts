// `rollcall token history`: shows the audit log of token, certificate and network grants.
import type { Command } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { allGrants, type RegistryClient } from '../../../client/index.ts';
import { nearestWord } from '../../../shared/text/nearest-word.ts';
import { printable } from '../../../shared/text/printable.ts';
import {
  addClientOptions,
  type ClientFlags,
  normalizeName,
  withClient,
} from '../options/client-options.ts';
import type { CliContext } from '../context.ts';
import { jsonLine } from '../output/json-output.ts';
import {
  addHistoryOptions,
  fetchHistory,
  type PagingFlags,
  timeText,
  warnIfIncomplete,
} from '../history-pages.ts';
import { formatTable } from '../output/table.ts';

interface HistoryFlags extends ClientFlags, PagingFlags {
  readonly name?: string;
}

export function addTokenHistory(token: Command, context: CliContext): void {
  const command = token
    .command('history')
    .summary('show the audit log of grant changes')
    .argument('[name]', 'only this grant and those that it issued', normalizeName)
    .option('--name <name>', 'same as the name argument', normalizeName);
  addClientOptions(addHistoryOptions(command), { namespace: false }).action(
    async (nameArg: string | undefined, flags: HistoryFlags) => {
      const { name = nameArg ?? '' } = flags;
      if (nameArg !== undefined && nameArg !== name) {
        throw new ConfigError(`--name: conflicts with the name argument: ${nameArg}`);
      }
      await withClient(flags, context, 'idempotent', async (client) => {
        const result = await fetchHistory(flags, context, (page) =>
          client.access.history({ name, ...page }),
        );
        if (flags.json === true) return context.print(jsonLine(result.page));
        const { entries } = result.page;
        if (entries.length > 0) {
          const rows = entries.map((one) => [
            timeText(one.at_ms),
            one.by_previous_token ? `${one.actor} (previous token)` : one.actor,
            one.from,
            one.name,
            one.what,
          ]);
          context.print(formatTable(['time', 'who', 'from', 'name', 'what'], rows));
        }
        warnIfIncomplete(result, flags, context);
        if (entries.length === 0 && !result.isFuture) await suggestGrantName(client, name, context);
      });
    },
  );
}

/** An empty history may mean a mistyped name, so suggest a similar one. */
async function suggestGrantName(
  client: RegistryClient,
  name: string,
  context: CliContext,
): Promise<void> {
  const { entries } = await client.access.history({ page_size: 1000 });
  // An existing grant also has no entries if it predates the retained history or --since.
  const { grants } = await allGrants(client);
  const known = [...entries, ...grants].map((one) => one.name);
  const suggestion = known.includes(name) ? undefined : nearestWord(name, known);
  if (suggestion !== undefined) context.warn(printable(`Did you mean ${suggestion}?`));
}
