// Pins a revision, so that it can be read while later writes are applied. The past state comes from
// the in-memory ring buffer if the revision is recent enough, and otherwise from the journal.
import { teamOf } from '../../shared/scheduling/fair-limit.ts';
import type { Revision } from '../../shared/lib/ids.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import type { ReadOptions } from '../../core/ports/registry-node.ts';
import type { PinnedRevision, PinScope } from '../../core/registry/index.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { type AuthorizedRead, authorizeRead, viewOf } from '../auth/principal.ts';
import { staleRead } from '../validation/request.ts';

export interface PinnedRead extends AuthorizedRead {
  readonly pinned: PinnedRevision;
}

interface PinRequest {
  readonly at: Revision;
  /** The request field that names the revision. */
  readonly field: 'at_revision' | 'page_token';
  readonly scope: Omit<PinScope, 'view'>;
}

export async function pinRevision(
  context: CallContext,
  options: ReadOptions,
  caller: Caller,
  { at, field, scope: requested }: PinRequest,
): Promise<PinnedRead> {
  const { node } = context;
  const { registry, watches } = node;
  let authorized = await authorizeRead(context, options, caller);
  if (registry.revision < at) {
    // This node may be lagging, so catch up before rejecting the revision.
    authorized = await authorizeRead(context, { ...options, consistency: 'linearizable' }, caller);
  }
  if (registry.revision < at) {
    const newest = `the newest revision is ${registry.revision}`;
    throw revisionError(field, `${at} is a future revision, ${newest}`);
  }
  for (;;) {
    const scope = { ...requested, view: viewOf(authorized.principal) };
    const recent = watches.pin(at, scope);
    if (recent !== undefined) return { ...authorized, pinned: recent };
    const { oldestRevision: oldest } = registry.journal;
    if (oldest === undefined || oldest > at)
      throw revisionTooOldError(field, at, oldest ?? registry.revision);
    const pinned = await node.pinFromJournal(at, scope, teamOf(authorized.principal.grant));
    authorized = await authorizeRead(context, { ...options, ...staleRead() }, caller);
    // The pinned state covers only what the principal could see when it was read from the journal,
    // so start over if the visible scope has changed.
    if (viewOf(authorized.principal)?.key === scope.view?.key) return { ...authorized, pinned };
  }
}

function revisionTooOldError(
  field: PinRequest['field'],
  at: Revision,
  oldest: Revision,
): RegistryError {
  const problem =
    field === 'page_token'
      ? 'the revision of this paginated list is no longer retained, restart from the first page'
      : `${at} is no longer retained, the oldest readable revision is ${oldest}`;
  return revisionError(field, problem);
}

function revisionError(field: PinRequest['field'], problem: string): RegistryError {
  const reason = field === 'page_token' ? field : undefined;
  return new RegistryError('failedPrecondition', `${field}: ${problem}`, { reason, field });
}
