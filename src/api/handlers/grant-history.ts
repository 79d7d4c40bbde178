// The paginated audit log of grant changes, newest first. Requires operator permission.
import { decodePageToken, encodePageToken } from '../../core/ports/page-token.ts';
import { digestOf } from '../../core/ports/watch-token.ts';
import { type GrantChange, type GrantFields } from '../../core/registry/index.ts';
import { ruleText } from '../../shared/input/access-rules.ts';
import { authorizeOperator } from '../auth/cluster-access.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { describeGrantChange } from './grant-difference.ts';
import { grantMessage } from './grants.ts';
import { DEFAULT_PAGE_SIZE } from './history.ts';
import { countFitting } from './lists.ts';
import type { InputOf } from '../validation/request-types.ts';
import { parseGrantName } from '../validation/grant.ts';
import { parsePageSize } from '../validation/request.ts';

/** Bytes reserved in a response for each entry, excluding its rules. */
const ENTRY_BYTES = 4096;

export async function grantHistory(
  context: CallContext,
  input: InputOf<'GrantHistoryRequest'>,
  caller: Caller,
): Promise<MessageOf<'GrantHistoryResponse'>> {
  const { node, limits } = context;
  const { sinceMs, pageToken } = input;
  const name = input.name === '' ? '' : parseGrantName(input.name);
  const pageSize = parsePageSize(
    input.pageSize || Math.min(DEFAULT_PAGE_SIZE, limits.pageSize),
    limits,
  );
  await authorizeOperator(context, caller);
  const { revision, grants } = node.registry;
  const tokenScope = {
    clusterUuid: node.status().clusterUuid,
    selectorDigest: digestOf(JSON.stringify(['grant history', name])),
  };
  const beforeRevision =
    pageToken === '' ? Infinity : Number(decodePageToken(pageToken, tokenScope, 1).position[0]);
  const changes = grants.changes({ name, sinceMs, beforeRevision, limit: pageSize + 1 });
  const page = changes.slice(0, pageSize);
  const fitting = countFitting(page.map(bytesOf), limits.messageOutBytes);
  const last = page[fitting - 1];
  const hasMore = last !== undefined && fitting < changes.length;
  return {
    revision,
    entries: page.slice(0, fitting).map((change) => ({
      ...change,
      before: change.before && grantMessage(change.before),
      after: change.after && grantMessage(change.after),
      byPreviousToken: change.byPreviousToken === true,
      what: describeGrantChange(change),
    })),
    nextPageToken: hasMore
      ? encodePageToken(tokenScope, { revision, position: [String(last.revision)] })
      : '',
    oldestMs: grants.changesSinceMs,
  };
}

const bytesOf = ({ before, after }: GrantChange): number =>
  ENTRY_BYTES + rulesBytes(before) + rulesBytes(after);

/** Size of a grant's rules in a response, including protobuf tags and lengths. */
export const rulesBytes = (grant: GrantFields | undefined): number =>
  (grant?.rules ?? []).reduce((bytes, rule) => bytes + ruleText(rule).length + 8, 0);
