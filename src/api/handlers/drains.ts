// Graceful drain: the change is applied at once, and the response waits until no watcher routes to
// the instance.
import { teamOf } from '../../shared/scheduling/fair-limit.ts';
import { invalidArgument } from '../../shared/model/protocol/registry-error.ts';
import type { Revision } from '../../shared/lib/ids.ts';
import type { Deregister, SetStatus } from '../../core/registry/index.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { resolvePrincipal, viewOf } from '../auth/principal.ts';
import type { ApiLimits } from '../listener/limits.ts';
import type { DrainInput } from '../validation/request-types.ts';
import { operableBy } from './callers.ts';

const DEFAULT_DRAIN_MS = 15_000;
/** The time that members get to describe their pending watchers. */
const BLOCKERS_MS = 500;

/** Returns the drain timeout in milliseconds, or undefined if no drain was requested. */
export function parseDrain(drain: DrainInput | undefined, limits: ApiLimits): number | undefined {
  if (drain === undefined) return undefined;
  const { drainMinMs, drainMaxMs } = limits;
  const { timeoutMs } = drain;
  if (timeoutMs === 0) return Math.min(Math.max(DEFAULT_DRAIN_MS, drainMinMs), drainMaxMs);
  const field = 'drain.timeout_ms';
  if (timeoutMs < drainMinMs)
    throw invalidArgument(field, `${timeoutMs} ms is too short`, drainMinMs);
  if (timeoutMs > drainMaxMs)
    throw invalidArgument(field, `${timeoutMs} ms is too long`, drainMaxMs);
  return timeoutMs;
}

/**
 * Rejects a drain that leaves the instance in rotation, since watchers would never stop using it.
 */
export function checkDrainable({ lifecycle, maintenance }: SetStatus): void {
  if (maintenance === true || lifecycle === 'draining' || lifecycle === 'starting') return;
  throw invalidArgument(
    'drain',
    'requires a change that takes the instance out of rotation: also set status DRAINING or maintenance ON',
  );
}

export interface DrainRequest {
  readonly command: Deregister | SetStatus;
  readonly drainMs: number | undefined;
}

/**
 * Applies the change, then waits for the drain if one was requested. A retried request waits for
 * the drain of the original change. `watchersPending` counts the watchers that may still consider
 * the instance healthy.
 */
export async function withDrain<Result extends { readonly revision: Revision }>(
  context: CallContext,
  { command, drainMs }: DrainRequest,
  caller: Caller,
  change: () => Promise<Result>,
): Promise<Result & { readonly watchersPending: number; readonly blockers: readonly string[] }> {
  if (drainMs === undefined) return { ...(await change()), watchersPending: 0, blockers: [] };
  const { node, clock } = context;
  const principal = await resolvePrincipal(context, caller);
  const team = teamOf(principal.grant);
  node.drains.admit(team);
  const result = await change();
  const { namespace, instanceId } = command;
  const { revision } = result;
  const { deadline = Number.POSITIVE_INFINITY, ...options } = caller.cancellable();
  const untilMs = Math.min(clock.now() + drainMs, deadline);
  const target = { namespace, instanceId, revision, view: viewOf(principal) };
  let search: Promise<readonly string[]> | undefined;
  const findBlockers = (): Promise<readonly string[]> =>
    (search ??= node.callers.blockers(
      { ...target, view: operableBy(principal.grant) },
      Math.min(clock.now() + BLOCKERS_MS, deadline),
    ));
  // If the deadline leaves no time after the wait, the search overlaps the end of the wait.
  const latestMs = deadline - BLOCKERS_MS;
  const cancel =
    latestMs < untilMs
      ? clock.after(Math.max(0, latestMs - clock.now()), () => void findBlockers())
      : undefined;
  const watchersPending = await node.drains.wait(target, { ...options, untilMs, team });
  cancel?.();
  const hasTimedOut = watchersPending > 0 && clock.now() >= untilMs;
  return { ...result, watchersPending, blockers: hasTimedOut ? await findBlockers() : [] };
}
