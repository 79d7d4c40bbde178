// The ListCallers handler: the clients that have looked services up on any member.
import { type CallerRow, clientKey, rowKey } from '../../core/ports/callers.ts';
import {
  type Grant,
  isKnownService,
  mayLookUp,
  type RuleScope,
  type View,
  viewOfScopes,
} from '../../core/registry/index.ts';
import { mapInSteps } from '../../shared/scheduling/time-slicing.ts';
import { durationText } from '../../shared/text/time-text.ts';
import { MAX_CLIENT_NAME_BYTES } from '../../shared/model/callers/client-header.ts';
import { invalidArgument } from '../../shared/model/protocol/registry-error.ts';
import { checkLabel, checkText } from '../../shared/model/values/text.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import { missingPermission } from '../auth/access-error.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { resolvePrincipal } from '../auth/principal.ts';
import type { InputOf } from '../validation/request-types.ts';
import { parseNamespaceOrAll, parsePageSize } from '../validation/request.ts';

/** Each member's rows must fit into one peer frame. */
const MAX_PAGE_SIZE = 1000;
/** Size allowance for a row. */
const ROW_BYTES = 3072;
const TOKEN_PREFIX = 'callers\n';
/** A younger change is normally still on its way. */
const BEHIND_AFTER_MS = 1000;

/** The services on which the grant has `operate`; undefined means all. */
export const operableBy = (grant: Grant | undefined): View | undefined =>
  grant && viewOfScopes(grant.rules.filter(({ permissions }) => permissions.includes('operate')));

const scopesIn = (view: View | undefined): readonly RuleScope[] =>
  view?.scopes ?? [{ namespace: '*', service: '*' }];

export async function listCallers(
  context: CallContext,
  input: InputOf<'ListCallersRequest'>,
  caller: Caller,
): Promise<MessageOf<'ListCallersResponse'>> {
  const { node, limits, clock } = context;
  const namespace = parseNamespaceOrAll('namespace', input.namespace, limits);
  const service = input.serviceName || '*';
  if (input.serviceName !== '') checkLabel('service_name', service, limits.labelBytes);
  checkText('caller', input.caller, MAX_CLIENT_NAME_BYTES);
  const fitting = Math.floor(limits.messageOutBytes / ROW_BYTES);
  const pageSize = Math.min(parsePageSize(input.pageSize, limits), MAX_PAGE_SIZE, fitting);
  const after = parsePageToken(input.pageToken);
  const { name, grant } = await resolvePrincipal(context, caller);
  const operable = operableBy(grant);
  if (!mayLookUp(operable, { namespace, service }))
    throw missingPermission(name, 'operate', `${namespace}/${service}`);
  const { rows, observedMs, ...completeness } = await node.callers.list({
    namespace,
    service,
    caller: input.caller,
    mayOperate: scopesIn(operable),
    mayRead: scopesIn(grant?.view),
    after,
    limit: pageSize + 1,
  });
  const nowMs = clock.unixNow();
  const last = rows.length > pageSize ? rows[pageSize - 1] : undefined;
  return {
    callers: await node.slicer.run(
      mapInSteps(rows.slice(0, pageSize), (row) => toMessage(context, row, nowMs)),
    ),
    nextPageToken: last
      ? Buffer.from(TOKEN_PREFIX + rowKey(last, clientKey(last))).toString('base64url')
      : '',
    observedSinceMs: Math.round(nowMs - observedMs),
    ...completeness,
  };
}

function parsePageToken(token: string): string {
  if (token === '') return '';
  const text = token.length > ROW_BYTES ? '' : Buffer.from(token, 'base64url').toString();
  if (!text.startsWith(TOKEN_PREFIX)) throw invalidArgument('page_token', 'is malformed');
  return text.slice(TOKEN_PREFIX.length);
}

function toMessage({ node }: CallContext, row: CallerRow, nowMs: number): MessageOf<'Caller'> {
  const { service, name, guess, idleMs, ...fields } = row;
  const missing = service !== '*' && row.namespace !== '*' && !isKnownService(node.registry, row);
  const state = [
    service === '*' && 'all services',
    activityText(row),
    row.inUse.length > 0 && `using ${row.inUse.join(', ')}`,
    !row.drainsWait && 'drains do not wait',
    missing && 'the service has no instances',
  ];
  return {
    serviceName: service,
    declaredName: name,
    guessedName: guess,
    lastLookupMs: Math.round(nowMs - idleMs),
    missing,
    state: state.filter(Boolean).join('; '),
    ...fields,
  };
}

function activityText({ streams, idleMs, drainsWait, behindMs }: CallerRow): string {
  if (streams === 0) return `looked up ${durationText(idleMs)} ago`;
  if (!drainsWait) return 'watching';
  return behindMs < BEHIND_AFTER_MS ? 'current' : `${durationText(behindMs)} behind`;
}
