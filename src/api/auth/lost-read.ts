// Services that a grant could read before it was changed. A hidden service looks empty, which would
// make a running client drop its instances, so the client is denied instead and keeps them.
import { apiViewOf, canSee, type Grant, type View } from '../../core/registry/index.ts';
import { type AccessError, missingPermission } from './access-error.ts';
import type { CallContext } from './caller.ts';

/** The number of a grant's latest changes that are searched. */
const MAX_CHANGES = 16;

/** A change replaces the grant's object. */
const formerViews = new WeakMap<Grant, readonly (View | undefined)[]>();

/** From the audit log, so that all nodes agree, also after a restart. */
function formerViewsOf({ node }: CallContext, grant: Grant): readonly (View | undefined)[] {
  const query = { name: grant.name, sinceMs: 0, beforeRevision: Infinity, limit: MAX_CHANGES };
  return formerViews.getOrInsertComputed(grant, () =>
    node.registry.grants
      .changes(query)
      .flatMap(({ before }) => (before?.number === grant.number ? [apiViewOf(before.rules)] : [])),
  );
}

interface Services {
  readonly namespace: string;
  readonly services: readonly string[];
}

export const readsNone = (grant: Grant | undefined, { namespace, services }: Services): boolean =>
  !services.some((service) => canSee(grant?.view, namespace, service));

/** The denial for the first of these services that the grant can no longer read, if any. */
export function lostRead(
  context: CallContext,
  grant: Grant | undefined,
  { namespace, services }: Services,
): AccessError | undefined {
  if (grant?.view === undefined || namespace === '*') return undefined;
  for (const service of services) {
    if (canSee(grant.view, namespace, service)) continue;
    if (formerViewsOf(context, grant).some((view) => canSee(view, namespace, service)))
      return missingPermission(grant.name, 'read', `${namespace}/${service}`);
  }
  return undefined;
}
