// The protocol-independent Watch handler. Each API supplies the message format and the sink.
import { ALL_IN_USE, MAX_IN_USE } from '../../shared/model/protocol/instances-in-use.ts';
import type { Revision } from '../../shared/lib/ids.ts';
import type { WatchCursor, WatchFormat, WatchOpenOptions } from '../../core/ports/watch-hub.ts';
import { secretScope } from '../../core/registry/index.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { type Principal, authorizeRead, ownerOf, viewOf } from '../auth/principal.ts';
import { readDenial } from '../auth/read-denial.ts';
import { scopesOf, StreamUser } from '../auth/watch-user.ts';
import type { ApiLimits } from '../listener/limits.ts';
import { notCurrent } from './health.ts';
import { requireKnownServices } from './known-services.ts';
import { redactingFormat } from './redacting-format.ts';
import { defaultSelector, type WatchInput } from '../validation/request-types.ts';
import { parseCurrentRead, parseSelector, staleRead } from '../validation/request.ts';
import { checkCount, checkInstanceOrCopyId } from '../../shared/model/values/text.ts';
import { reauthorizeStream } from '../auth/stream-reauthorization.ts';
import { recordLookup } from '../auth/client-identity.ts';

/**
 * Validates the acknowledgement in a watch message, and returns the arguments for
 * `WatchCursor.acknowledge`. A partial acknowledgement lists instances that the client still uses.
 */
export function parseAcknowledgement(
  { acknowledge, partial }: WatchInput,
  limits: ApiLimits,
): readonly [revision: Revision, inUse: readonly string[]] {
  if (partial === undefined) return [acknowledge, []];
  checkCount('partial.in_use', partial.inUse.length, 'ids', MAX_IN_USE);
  for (const [position, id] of partial.inUse.entries()) {
    if (id !== ALL_IN_USE)
      checkInstanceOrCopyId(`partial.in_use[${position}]`, id, limits.instanceIdBytes);
  }
  return [partial.revision > acknowledge ? partial.revision : acknowledge, partial.inUse];
}

const MIN_PROGRESS_MS = 1000;
const MAX_PROGRESS_MS = 4000;

/** Resolves with undefined if the client disconnected while the watch was opening. */
export async function openWatch(
  context: CallContext,
  input: WatchInput,
  caller: Caller,
  watcher: Pick<WatchOpenOptions, 'format' | 'sink'>,
): Promise<WatchCursor | undefined> {
  const { node, limits } = context;
  const { resumeToken, acknowledges, progressIntervalMs = 0 } = input;
  const acknowledgement = parseAcknowledgement(input, limits);
  const selector = parseSelector(input.selector ?? defaultSelector, limits);
  const requested = parseCurrentRead(input.read);
  // A stale read is enough when resuming: the token records what the watcher has seen, and a node
  // that lags the token waits until it has caught up.
  const read = resumeToken === '' ? requested : staleRead(requested.minRevision);
  const options = caller.cancellable();
  const { principal } = await authorizeRead(context, { ...read, ...options }, caller);
  if (options.signal.aborted) return undefined;
  const denial = readDenial(principal.grant, selector);
  if (denial !== undefined) throw denial;
  const mustLeave = leaveRule(node, input, requested.consistency === 'stale');
  if (mustLeave?.()) throw notCurrent();
  const view = viewOf(principal);
  requireKnownServices(context, view, selector);
  const formatFor = ({ grant }: Principal): WatchFormat =>
    redactingFormat(watcher.format, secretScope(grant, selector));
  const owner = ownerOf(context, caller);
  const user = new StreamUser(context, caller, {
    api: 'watch',
    owner,
    scopes: () => scopesOf(selector),
  });
  const cursor = node.watches.open({
    sink: watcher.sink,
    connection: caller.socket,
    owner,
    user,
    format: formatFor(principal),
    selector: { ...selector, view },
    resumeToken,
    acknowledges,
    progressMs: progressMsOf(progressIntervalMs),
  });
  cursor.acknowledge(...acknowledgement);
  const end = (error: Error): void => {
    cursor.close('broken');
    watcher.sink.end(error);
  };
  const stopChecking = mustLeave && node.onHealthChange(() => mustLeave() && end(notCurrent()));
  const unsubscribe = reauthorizeStream(context, caller, {
    onChanged(current) {
      const lost = readDenial(current.grant, selector);
      if (lost !== undefined) {
        unsubscribe();
        return end(lost);
      }
      cursor.setFormat(formatFor(current));
      cursor.setView(viewOf(current));
    },
    onLost: end,
  });
  return withCleanup(cursor, () => {
    unsubscribe();
    stopChecking?.();
    // A job that watches for a few seconds a day is a caller too.
    recordLookup(context, user.client(), { ...selector, view });
  });
}

/** When the watcher must move to another node. Undefined if it judges the age of its data itself. */
function leaveRule(
  node: CallContext['node'],
  { requireCurrent, progressIntervalMs }: WatchInput,
  acceptsStale: boolean,
): (() => boolean) | undefined {
  if (requireCurrent) return () => !node.isCurrent;
  return acceptsStale || progressIntervalMs ? undefined : () => node.isOutdated;
}

function withCleanup(cursor: WatchCursor, cleanup: () => void): WatchCursor {
  return {
    drained: () => cursor.drained(),
    acknowledge: (revision, inUse) => cursor.acknowledge(revision, inUse),
    setView: (newView) => cursor.setView(newView),
    setFormat: (format) => cursor.setFormat(format),
    stopAcking: () => cursor.stopAcking(),
    close(cause) {
      cleanup();
      cursor.close(cause);
    },
  };
}

const progressMsOf = (requested: number): number | undefined =>
  requested === 0 ? undefined : Math.min(MAX_PROGRESS_MS, Math.max(MIN_PROGRESS_MS, requested));
