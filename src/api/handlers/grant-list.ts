// The paginated list of grants, ordered by name. A client without the `operate` permission on all
// services sees only its own grant and those that it issued.
import { decodePageToken, encodePageToken } from '../../core/ports/page-token.ts';
import { digestOf } from '../../core/ports/watch-token.ts';
import {
  type Grant,
  type GrantTable,
  isOperator,
  manages,
  usesPreviousToken,
} from '../../core/registry/index.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { rulesBytes } from './grant-history.ts';
import { grantMessage } from './grants.ts';
import { authorizeRead } from '../auth/principal.ts';
import { countFitting } from './lists.ts';
import type { InputOf } from '../validation/request-types.ts';
import { parsePageSize, staleRead } from '../validation/request.ts';

export async function listGrants(
  context: CallContext,
  { pageSize, pageToken }: InputOf<'ListGrantsRequest'>,
  caller: Caller,
): Promise<MessageOf<'ListGrantsResponse'>> {
  const { node, limits } = context;
  const limit = pageSize === 0 ? Infinity : parsePageSize(pageSize, limits);
  const tokenScope = {
    clusterUuid: node.status().clusterUuid,
    selectorDigest: digestOf(JSON.stringify(['grants'])),
  };
  const [after = ''] = pageToken === '' ? [] : decodePageToken(pageToken, tokenScope, 1).position;
  const read = { ...staleRead(), consistency: 'linearizable', ...caller.shortWaitOptions } as const;
  const { principal } = await authorizeRead(context, read, { ...caller, acceptsBackupOnly: true });
  const { grants: table, revision } = node.registry;
  const ownGrant = principal.grant;
  const visible = visibleTo(ownGrant, table);
  // Names are ASCII, so string comparison matches the list order.
  const remaining = visible.filter(({ name }) => name > after);
  const page = remaining.slice(0, limit);
  const grants = page.slice(0, countFitting(page.map(bytesOf), limits.messageOutBytes));
  const last = grants.at(-1);
  const hasMore = last !== undefined && grants.length < remaining.length;
  return {
    // The API's name for "access control is enabled".
    closed: table.enabled,
    grants: grants.map(grantMessage),
    nextPageToken: hasMore ? encodePageToken(tokenScope, { revision, position: [last.name] }) : '',
    caller: ownGrant?.name ?? '',
    own: ownGrant && { ...grantMessage(ownGrant), previousToken: usesPreviousToken(ownGrant) },
  };
}

function visibleTo(own: Grant | undefined, table: GrantTable): readonly Grant[] {
  if (own === undefined || isOperator(own)) return table.all();
  // Every client with a token makes this call, so the common case does not sort the table.
  if (!manages(own, undefined)) return [own];
  return table.all().filter(({ name, issuer }) => name === own.name || issuer === own.name);
}

/** Bytes reserved in a response for a grant's numeric fields, protobuf tags and lengths. */
const OVERHEAD_BYTES = 64;

const bytesOf = (grant: Grant): number => {
  const { name, createdBy, credential, issuer = '' } = grant;
  const ranges = credential.kind === 'network' ? credential.ranges.join('  ').length : 0;
  return (
    OVERHEAD_BYTES + name.length + createdBy.length + issuer.length + ranges + rulesBytes(grant)
  );
};
