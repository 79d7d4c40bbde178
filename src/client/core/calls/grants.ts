// Reads access grants through the paginated API.
import type { Grant__Output } from '../../../shared/schema/gen/rollcall/v1/Grant.ts';
import type { ListGrantsResponse__Output } from '../../../shared/schema/gen/rollcall/v1/ListGrantsResponse.ts';
import type { CallContext, RegistryClient } from '../registry-client.ts';
import { fetchAllPages } from './pagination.ts';

/** Returns all grants visible to the client. */
export async function allGrants(
  client: RegistryClient,
  context?: CallContext,
): Promise<ListGrantsResponse__Output> {
  const { pages, last } = await fetchAllPages((page_token) =>
    client.access.list({ page_token }, context),
  );
  return { ...last, grants: pages.flatMap(({ grants }) => grants) };
}

/** Returns the client's own grant; undefined if access control is off. */
export async function ownGrant(
  client: RegistryClient,
  context?: CallContext,
): Promise<Grant__Output | undefined> {
  const { own } = await client.access.list({ page_size: 1 }, context);
  return own ?? undefined;
}
