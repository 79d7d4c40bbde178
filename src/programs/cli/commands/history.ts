// `rollcall history`: shows the audit log of changes to instances and service definitions.
import { namesService } from '../names-service.ts';
import type { Command } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import type { RegistryClient } from '../../../client/index.ts';
import { printable } from '../../../shared/text/printable.ts';
import type { DefinitionChange__Output } from '../../../shared/schema/gen/rollcall/v1/DefinitionChange.ts';
import type { HistoryEntry__Output } from '../../../shared/schema/gen/rollcall/v1/HistoryEntry.ts';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { ReadOptions } from '../../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import { bestEffort } from '../best-effort.ts';
import { addClientOptions, normalizeName } from '../options/client-options.ts';
import { ID_HELP } from '../options/qualified-id.ts';
import type { CliContext } from '../context.ts';
import { warnIfHidden, warnOfEmptyList } from '../output/empty-list-hint.ts';
import { type FailoverEvent, failoverEvents } from '../output/failover-events.ts';
import { jsonLine } from '../output/json-output.ts';
import { mirrorsOf } from '../output/mirror-report.ts';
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
    .description('If the id has no entries, it is taken as a service name.')
    .argument('[id]', ID_HELP, normalizeName)
    .option('--service <name>', 'only instances of this service', normalizeName)
    .option('--id <id>', 'same as the id argument', normalizeName);
  addHistoryOptions(command).addOption(consistencyOption());
  addClientOptions(command, { namespace: 'all' }).action(
    (idArg: string | undefined, flags: HistoryFlags) =>
      withReadClient(flags, context, async (client) => {
        const { namespace = '', service = '', id = idArg ?? '' } = flags;
        if (idArg !== undefined && idArg !== id)
          throw new ConfigError('--id: conflicts with the id argument');
        const target = { namespace, service_name: service, instance_id: id };
        await showHistory(client, target, flags, context);
      }),
  );
}

/** '' matches any service or id. */
interface Target {
  readonly namespace: string;
  readonly service_name: string;
  readonly instance_id: string;
}

async function showHistory(
  client: RegistryClient,
  target: Target,
  flags: HistoryFlags,
  context: CliContext,
): Promise<void> {
  const { namespace, service_name: service, instance_id: id } = target;
  const read = readOptions(flags);
  const definitionChanges: DefinitionChange__Output[] = [];
  let newer = 0;
  const result = await fetchHistory(flags, context, async (request) => {
    const page = await client.history({ ...target, ...request, read });
    for (const change of page.definition_changes) {
      definitionChanges.push({ ...change, newer_entries: newer + change.newer_entries });
    }
    newer += page.entries.length;
    return page;
  });
  const { page } = result;
  const mayBeService =
    page.entries.length === 0 && service === '' && id !== '' && flags.id === undefined;
  if (mayBeService && (await namesService(client, { namespace, name: id, read }))) {
    return showHistory(client, { namespace, service_name: id, instance_id: '' }, flags, context);
  }
  const isComplete = page.next_page_token === '' && flags.since === undefined;
  // The changes of one copy do not show whether others keep the failover active.
  const failovers =
    id === '' ? await failoverEvents(client, page.entries, { read, isComplete }) : [];
  const changed = page.entries.flatMap(({ change }) => change?.instance ?? []);
  const mirrors = await mirrorsOf(
    client,
    [...changed, ...(await currentInstances(client, target, read))],
    read,
  );
  if (flags.json === true) {
    return context.print(
      jsonLine({ ...page, definition_changes: definitionChanges, failovers, mirrors }),
    );
  }
  const rows = mergeRows(page.entries, definitionChanges, failovers);
  if (rows.length > 0) context.print(historyTable(rows, namespace === '*'));
  warnIfIncomplete({ ...result, page: { ...page, entries: rows } }, flags, context);
  for (const { sentence } of mirrors) context.warn(printable(sentence));
  if (rows.length > 0 || result.isFuture) return;
  if (service === '' && id !== '') await suggestName(client, target, context);
  if (service !== '' && id === '') {
    await warnOfEmptyList(client, { namespace, service, read: {} }, context);
  }
}

/** The first page of the target's instances, to find a mirror that has changed nothing recently. */
async function currentInstances(
  client: RegistryClient,
  { namespace, service_name: service, instance_id }: Target,
  read: ReadOptions,
): Promise<readonly Instance__Output[]> {
  if (instance_id !== '') {
    const found = await bestEffort(() => client.getInstance({ namespace, instance_id, read }));
    return found?.instance ? [found.instance] : [];
  }
  if (service === '') return [];
  const selector = { namespace, services: [service] };
  return (await bestEffort(() => client.listInstances({ selector, read })))?.instances ?? [];
}

/** An empty history may mean a mistyped id, so warn if the id is unknown. */
async function suggestName(
  client: RegistryClient,
  { namespace, instance_id }: Target,
  context: CliContext,
): Promise<void> {
  if (namespace === '*') return;
  const { summary, reasons } = await client.explain({ namespace, instance_id });
  if (reasons.length > 0) return;
  context.warn(printable(summary));
  await warnIfHidden(client, { namespace, name: instance_id }, context);
}

interface Row extends Omit<HistoryEntry__Output, 'change'> {
  readonly change: {
    readonly instance: Pick<Instance__Output, 'namespace' | 'service_name' | 'instance_id'> | null;
  } | null;
}

/** Newest first. A failover event is listed above the changes to its copies. */
function mergeRows(
  entries: readonly Row[],
  definitionChanges: readonly DefinitionChange__Output[],
  failovers: readonly FailoverEvent[],
): readonly Row[] {
  const serviceEvents = [
    ...definitionChanges,
    ...failovers.map((event) => ({ ...event, actor: '', from: '', what: failoverText(event) })),
  ].toSorted((one, other) => one.newer_entries - other.newer_entries);
  const rows = entries.map((entry) => ({ ...entry, reason: reasonText(entry, failovers) }));
  for (const event of serviceEvents.toReversed()) {
    const instance = { ...event, instance_id: '' };
    rows.splice(event.newer_entries, 0, { ...event, reason: '', change: { instance } });
  }
  return rows;
}

/** The journal has one reason for a copy that is no longer selected and for a failback. */
function reasonText(
  { reason, revision, change }: Row,
  failovers: readonly FailoverEvent[],
): string {
  if (reason !== 'no_longer_matches') return reason;
  const endsFailover = failovers.some(
    (event) =>
      event.kind === 'ended' &&
      event.revision === revision &&
      event.service_name === change?.instance?.service_name,
  );
  return endsFailover ? 'failover ended' : 'no longer selected or needed for failover';
}

const failoverText = ({ kind, failover_services: services }: FailoverEvent): string =>
  `failover ${services.length === 0 ? '' : `to ${services.join(' and ')} `}${kind}`;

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
