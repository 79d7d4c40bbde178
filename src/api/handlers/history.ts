// The paginated audit log of instance changes, read from the journal, newest first.
import { definitionChangeText } from '../../explain/definition-text.ts';
import { describeDiff } from '../../explain/difference.ts';
import { RegistryError } from '../../lib/registry-error.ts';
import { mapInSteps } from '../../lib/time-slicing.ts';
import { decodePageToken, encodePageToken } from '../../ports/page-token.ts';
import { digestOf } from '../../ports/watch-token.ts';
import {
  canSee,
  type DefinitionChange,
  type JournalQuery,
  type Registry,
  JOURNAL_LEVEL,
  type PastChange,
  redact,
  secretScope,
} from '../../registry/index.ts';
import type { MessageOf } from '../../schema/messages.ts';
import type { CallContext, Caller } from './caller.ts';
import { authorizeRead, viewOf } from '../auth/principal.ts';
import { countFitting, readOptions } from './lists.ts';
import type { InputOf } from '../validation/request-types.ts';
import { parsePageSize, parseCurrentRead, parseNamespaceOrAll } from '../validation/request.ts';
import { checkReadableId, checkLabel } from '../validation/text.ts';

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
  const namespace = parseNamespaceOrAll('namespace', input.namespace, limits);
  if (serviceName !== '') checkLabel('service_name', serviceName, limits.labelBytes);
  if (instanceId !== '') checkReadableId('instance_id', instanceId, limits.instanceIdBytes);
  const pageSize = parsePageSize(
    input.pageSize || Math.min(DEFAULT_PAGE_SIZE, limits.pageSize),
    limits,
  );
  const { principal } = await authorizeRead(
    context,
    readOptions(parseCurrentRead(input.read), caller),
    caller,
  );
  const view = viewOf(principal);
  const { registry } = node;
  const { revision } = registry;
  requireCommandLevel(context, JOURNAL_LEVEL);
  const query = { namespace, serviceName, instanceId, sinceMs, view };
  const tokenScope = {
    clusterUuid: node.status().clusterUuid,
    // Excludes `sinceMs`: a relative time such as 10m resolves differently for each page.
    selectorDigest: digestOf(
      JSON.stringify(['history', namespace, serviceName, instanceId, view?.key ?? '']),
    ),
  };
  const beforePosition =
    pageToken === '' ? Infinity : Number(decodePageToken(pageToken, tokenScope, 1).position[0]);
  const redefined = definitionChangesFor(registry, query, beforePosition);
  const { changes: stored, more } = await node.history(query, beforePosition, pageSize);
  const scope = secretScope(principal.grant);
  const changes = await node.slicer.run(
    mapInSteps(stored, (change) => {
      const before = change.before && redact(change.before, scope);
      const after = change.after && redact(change.after, scope);
      return { ...change, before, after, what: describeDiff(before, after) };
    }),
  );
  const fitting = countFitting(
    changes.map(bytesOf),
    limits.messageOutBytes - redefined.length * DEFINITION_CHANGE_BYTES,
  );
  const last = changes[fitting - 1];
  const hasMore = last !== undefined && (more || fitting < changes.length);
  const page = changes.slice(0, fitting);
  const inPage = redefined.filter(({ position }) => !hasMore || position > last.position);
  return {
    revision,
    entries: page.map(entryOf),
    definitionChanges: await node.slicer.run(
      mapInSteps(inPage, (one) => definitionChangeOf(one, page)),
    ),
    nextPageToken: hasMore
      ? encodePageToken(tokenScope, { revision, position: [String(last.position)] })
      : '',
    // The oldest change may be outside the client's visible scope.
    oldestMs: view === undefined ? registry.journal.oldestMs : 0,
  };
}

/** The visible changes to definitions that are older than the entry at `beforePosition`. */
function definitionChangesFor(
  { definitions }: Registry,
  { namespace, serviceName, instanceId, sinceMs, view }: JournalQuery,
  beforePosition: number,
): readonly DefinitionChange[] {
  const isWanted = ({ definition, position, atMs }: DefinitionChange): boolean =>
    position <= beforePosition &&
    atMs >= sinceMs &&
    (namespace === '*' || namespace === definition.namespace) &&
    (serviceName === '' || serviceName === definition.name) &&
    canSee(view, definition.namespace, definition.name);
  return instanceId === '' ? definitions.changes().filter(isWanted) : [];
}

function definitionChangeOf(
  change: DefinitionChange,
  page: readonly PastChange[],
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
    newerEntries: page.findLastIndex(({ position }) => position >= change.position) + 1,
  };
}

function entryOf(entry: PastChange & { readonly what: string }): MessageOf<'HistoryEntry'> {
  const { revision, atMs, actor, from, reason, what, before, after } = entry;
  const kind = after === undefined ? 'remove' : 'put';
  const instance = (after ?? before)?.encoded;
  return { revision, atMs, actor, from, reason, what, change: { kind, instance, reason, actor } };
}

/**
 * Throws if the cluster's command level is below `level`, at which it starts to record this
 * history. An empty result would wrongly imply that nothing changed.
 */
export function requireCommandLevel({ node }: CallContext, level: number): void {
  if (node.registry.level >= level) return;
  const reasons = node.status().commandLevelAwaits.join('; ');
  throw new RegistryError(
    'unimplemented',
    `history is recorded only once every node runs a version that supports it: ${reasons || 'retry shortly'}`,
  );
}

const bytesOf = ({ before, after }: PastChange): number =>
  ENTRY_BYTES + ((after ?? before)?.encoded.length ?? 0);
