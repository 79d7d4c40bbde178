// The paginated audit log of changes to instances and service definitions, newest first.
import { teamOf } from '../../shared/scheduling/fair-limit.ts';
import { definitionChangeText } from '../../core/explain/definition-text.ts';
import { describeDiff } from '../../core/explain/difference.ts';
import { mapInSteps } from '../../shared/scheduling/time-slicing.ts';
import { decodePageToken, encodePageToken } from '../../core/ports/page-token.ts';
import { digestOf } from '../../core/ports/watch-token.ts';
import {
  canSee,
  type DefinitionChange,
  type JournalQuery,
  type Registry,
  type PastChange,
  redact,
  secretScope,
  withValidText,
} from '../../core/registry/index.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { authorizeRead, viewOf } from '../auth/principal.ts';
import { requireReadable } from '../auth/read-denial.ts';
import { maintainedOn } from './hosts.ts';
import { countFitting, readOptions } from './lists.ts';
import type { InputOf } from '../validation/request-types.ts';
import {
  parseHosts,
  parsePageSize,
  parseCurrentRead,
  parseNamespaceOrAll,
} from '../validation/request.ts';
import { checkInstanceOrCopyId, checkLabel } from '../../shared/model/values/text.ts';

export const DEFAULT_PAGE_SIZE = 100;
/** Size allowance for an entry's text fields, excluding the instance. */
const ENTRY_BYTES = 4096;

/** Size allowance for a change to a definition, with its longest description. */
const DEFINITION_CHANGE_BYTES = 1400;

export async function history(
  context: CallContext,
  input: InputOf<'HistoryRequest'>,
  caller: Caller,
): Promise<MessageOf<'HistoryResponse'>> {
  const { node, limits } = context;
  const { serviceName, instanceId, sinceMs, pageToken } = input;
  const { namespace, hosts, pageSize } = parseFilters(input, limits);
  const { principal } = await authorizeRead(
    context,
    readOptions(parseCurrentRead(input.read), caller),
    caller,
  );
  requireReadable(principal.grant, namespace, serviceName);
  const view = viewOf(principal);
  const { registry } = node;
  const { revision } = registry;
  const instanceHashes =
    hosts && (await maintainedOn(context, { namespace, hosts }, principal, caller));
  const query = { namespace, serviceName, instanceId, instanceHashes, sinceMs, view };
  const tokenScope = {
    clusterUuid: node.status().clusterUuid,
    // Excludes `sinceMs`: a relative time such as 10m resolves differently for each page.
    selectorDigest: digestOf(
      JSON.stringify(['history', namespace, serviceName, instanceId, view?.key ?? '']),
    ),
  };
  const cursor = parseCursor(
    pageToken === '' ? undefined : decodePageToken(pageToken, tokenScope, 1).position[0],
  );
  const definitionChanges = definitionChangesFor(registry, query, cursor);
  const { changes: stored, more } = await node.history(
    query,
    cursor.position,
    pageSize,
    teamOf(principal.grant),
  );
  const scope = secretScope(principal.grant);
  const changes = await node.slicer.run(
    mapInSteps(stored, (change) => {
      const before = change.before && redact(change.before, scope);
      const after = change.after && redact(change.after, scope);
      return { ...change, before, after, what: describeDiff(before, after) };
    }),
  );
  // Changes to definitions that are older than the last entry wait for the page of the next one.
  const oldestPosition = more ? (changes.at(-1)?.position ?? -1) : -1;
  const items = [
    ...changes,
    ...definitionChanges.filter(({ position }) => position > oldestPosition),
  ].toSorted(newestFirst);
  const page = items.slice(0, countFitting(items.map(bytesOf), limits.messageOutBytes));
  const entries = page.filter((item) => 'what' in item);
  const last = page.at(-1);
  const hasMore = last !== undefined && (more || page.length < items.length);
  return {
    revision,
    entries: entries.map(entryOf),
    definitionChanges: await node.slicer.run(
      mapInSteps(page.filter(isDefinitionChange), (one) => definitionChangeOf(one, entries)),
    ),
    nextPageToken: hasMore
      ? encodePageToken(tokenScope, { revision, position: [cursorText(last)] })
      : '',
    // The oldest change may be outside the client's visible scope.
    oldestMs: view === undefined ? registry.journal.oldestMs : 0,
  };
}

function parseFilters(input: InputOf<'HistoryRequest'>, limits: CallContext['limits']) {
  const { serviceName, instanceId } = input;
  const namespace = parseNamespaceOrAll('namespace', input.namespace, limits);
  if (serviceName !== '') checkLabel('service_name', serviceName, limits.labelBytes);
  if (instanceId !== '') checkInstanceOrCopyId('instance_id', instanceId, limits.instanceIdBytes);
  const hosts = parseHosts('maintenance_hosts', input.maintenanceHosts);
  const pageSize = parsePageSize(
    input.pageSize || Math.min(DEFAULT_PAGE_SIZE, limits.pageSize),
    limits,
  );
  return { namespace, hosts, pageSize };
}

type Item = PastChange | DefinitionChange;

const isDefinitionChange = (item: Item): item is DefinitionChange => 'definition' in item;

/**
 * An item's place in the history. Several changes to definitions can have the journal position of
 * the entry that follows them, so an entry has the sequence number Infinity.
 */
interface Cursor {
  readonly position: number;
  readonly sequence: number;
}

const cursorOf = (item: Item): Cursor =>
  isDefinitionChange(item) ? item : { position: item.position, sequence: Infinity };

const isOlder = (one: Cursor, other: Cursor): boolean =>
  one.position === other.position ? one.sequence < other.sequence : one.position < other.position;

const newestFirst = (one: Item, other: Item): number =>
  isOlder(cursorOf(one), cursorOf(other)) ? 1 : -1;

/** An entry's cursor is its position alone. */
const cursorText = (item: Item): string =>
  isDefinitionChange(item) ? `${item.position}/${item.sequence}` : String(item.position);

function parseCursor(text: string | undefined): Cursor {
  const [position = Infinity, sequence = Infinity] = text?.split('/').map(Number) ?? [];
  return { position, sequence };
}

/** The matching changes to definitions that are older than the cursor. */
function definitionChangesFor(
  { definitions }: Registry,
  { namespace, serviceName, instanceId, instanceHashes, sinceMs, view }: JournalQuery,
  cursor: Cursor,
): readonly DefinitionChange[] {
  const isWanted = ({ definition, position, sequence, atMs }: DefinitionChange): boolean =>
    isOlder({ position, sequence }, cursor) &&
    atMs >= sinceMs &&
    (namespace === '*' || namespace === definition.namespace) &&
    (serviceName === '' || serviceName === definition.name) &&
    canSee(view, definition.namespace, definition.name);
  return instanceId === '' && !instanceHashes ? definitions.changes().filter(isWanted) : [];
}

function definitionChangeOf(
  change: DefinitionChange,
  entries: readonly PastChange[],
): MessageOf<'DefinitionChange'> {
  const { revision, atMs, actor, from, definition } = change;
  return {
    revision,
    atMs,
    actor,
    from,
    namespace: definition.namespace,
    serviceName: definition.name,
    what: definitionChangeText(change),
    newerEntries: entries.findLastIndex(({ position }) => position >= change.position) + 1,
  };
}

function entryOf(entry: PastChange & { readonly what: string }): MessageOf<'HistoryEntry'> {
  const { revision, atMs, actor, from, reason, what, before, after } = entry;
  const kind = after === undefined ? 'remove' : 'put';
  const record = after ?? before;
  const instance = record && withValidText(record.encoded);
  return { revision, atMs, actor, from, reason, what, change: { kind, instance, reason, actor } };
}

const bytesOf = (item: Item): number =>
  isDefinitionChange(item)
    ? DEFINITION_CHANGE_BYTES
    : ENTRY_BYTES + ((item.after ?? item.before)?.encoded.length ?? 0);
