// `rollcall history`: shows the audit log of changes to instances and service definitions.
import type { Command } from 'commander';
import { ConfigError } from '../../config/config-error.ts';
import type { RegistryClient } from '../../client/index.ts';
import { printable } from '../../lib/printable.ts';
import type { DefinitionChange__Output } from '../../schema/gen/rollcall/v1/DefinitionChange.ts';
import type { HistoryEntry__Output } from '../../schema/gen/rollcall/v1/HistoryEntry.ts';
import type { Instance__Output } from '../../schema/gen/rollcall/v1/Instance.ts';
import { addClientOptions, normalizeName } from '../options/client-options.ts';
import type { CliContext } from '../context.ts';
import { warnOfEmptyList } from '../output/empty-list-hint.ts';
import { jsonLine } from '../output/json-output.ts';
import {
  addHistoryOptions,
  fetchHistory,
  type PagingFlags,
  timeText,
  warnIfIncomplete,
} from '../history-pages.ts';
import {
  consistencyOption,
  type ReadFlags,
  readOptions,
  withReadClient,
} from '../options/read-options.ts';
import { formatTable } from '../output/table.ts';

interface HistoryFlags extends ReadFlags, PagingFlags {
  readonly service?: string;
  readonly id?: string;
}

export function addHistory(program: Command, context: CliContext): void {
  const command = program
    .command('history')
    .summary('show the audit log of instances and definitions')
    .argument('[id]', 'only this instance', normalizeName)
    .option('--service <name>', 'only instances of this service', normalizeName)
    .option('--id <id>', 'same as the id argument', normalizeName);
  addHistoryOptions(command).addOption(consistencyOption());
  addClientOptions(command, { namespace: true }).action(
    async (idArg: string | undefined, flags: HistoryFlags) => {
      await withReadClient(flags, context, async (client) => {
        const { namespace = '', service = '', id = idArg ?? '' } = flags;
        if (idArg !== undefined && idArg !== id)
          throw new ConfigError('--id: conflicts with the id argument');
        const target = { namespace, service_name: service, instance_id: id };
        const read = readOptions(flags);
        const redefined: DefinitionChange__Output[] = [];
        let newer = 0;
        const result = await fetchHistory(flags, context, async (request) => {
          const page = await client.history({ ...target, ...request, read });
          for (const change of page.definition_changes) {
            redefined.push({ ...change, newer_entries: newer + change.newer_entries });
          }
          newer += page.entries.length;
          return page;
        });
        if (flags.json === true)
          return context.print(jsonLine({ ...result.page, definition_changes: redefined }));
        const entries = withDefinitions(result.page.entries, redefined);
        if (entries.length > 0) context.print(historyTable(entries, namespace === '*'));
        warnIfIncomplete({ ...result, page: { ...result.page, entries } }, flags, context);
        if (entries.length > 0 || result.isFuture) return;
        if (service === '' && id !== '') await suggestName(client, target, context);
        if (service !== '' && id === '') {
          await warnOfEmptyList(client, { namespace, service, read: {} }, context);
        }
      });
    },
  );
}

/** An empty history may mean a mistyped id, so warn if the id is unknown. */
async function suggestName(
  client: RegistryClient,
  { namespace, instance_id }: { readonly namespace: string; readonly instance_id: string },
  context: CliContext,
): Promise<void> {
  if (namespace === '*') return;
  const { summary, reasons } = await client.explain({ namespace, instance_id });
  if (reasons.length === 0) context.warn(printable(summary));
}

interface Row extends Omit<HistoryEntry__Output, 'change'> {
  readonly change: {
    readonly instance: Pick<Instance__Output, 'namespace' | 'service_name' | 'instance_id'> | null;
  } | null;
}

/** Merges both lists, newest first. */
function withDefinitions(
  entries: readonly Row[],
  redefined: readonly DefinitionChange__Output[],
): readonly Row[] {
  const rows = [...entries];
  for (const change of redefined.toReversed()) {
    const instance = { ...change, instance_id: '' };
    rows.splice(change.newer_entries, 0, { ...change, reason: '', change: { instance } });
  }
  return rows;
}

function historyTable(entries: readonly Row[], showScope: boolean): string {
  return formatTable(
    ['time', 'who', 'from', ...(showScope ? ['namespace'] : []), 'service', 'id', 'what', 'why'],
    entries.map(({ at_ms: at, actor, from, reason, change, what }) => {
      const instance = change?.instance;
      return [
        timeText(at),
        actor,
        from,
        ...(showScope ? [instance?.namespace ?? ''] : []),
        instance?.service_name ?? '',
        instance?.instance_id ?? '',
        what,
        reason,
      ];
    }),
  );
}
