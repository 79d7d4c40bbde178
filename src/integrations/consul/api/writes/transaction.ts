// Optimistic concurrency for Consul's writes, most of which merge a request with what is registered.
// A write is planned from the node's local state and is conditional on the generation that it saw,
// so the common case needs no quorum read. Anything else is planned again after a linearizable read.
import { type Revision, revision } from '../../../../shared/lib/ids.ts';
import { RegistryError } from '../../../../shared/model/protocol/registry-error.ts';
import type { CommandBody, InstanceRecord } from '../../../../core/registry/index.ts';
import { accessDenied } from '../../../../api/auth/access-error.ts';
import { authorizeRead, type Principal, resolvePrincipal } from '../../../../api/auth/principal.ts';
import { HttpError } from '../../../../api/http/status.ts';
import { consulError } from '../errors.ts';
import type { ConsulCall, ConsulContext } from '../route.ts';

/** One conditional write. */
export interface Write {
  submit(): Promise<unknown>;
  /** A command that needs the same permissions, for `authorizeAll`. */
  readonly command?: CommandBody;
  /** Absent for a write that is not about a single instance. */
  readonly effect?: {
    readonly namespace: string;
    readonly instanceId: string;
    /** Whether the instance (undefined: none) is as this write leaves it. */
    holdsFor(record: InstanceRecord | undefined): boolean;
  };
}

export interface Snapshot {
  readonly principal: Principal;
  /** The local state includes every write that was acknowledged before the request. */
  readonly isCurrent: boolean;
}

/** Returns undefined if there is nothing to write, or throws the client's error. */
export type Plan = (snapshot: Snapshot) => Write | undefined | Promise<Write | undefined>;

/** In each round of conflicts one request succeeds, so this bounds the writers of one instance. */
const MAX_ATTEMPTS = 100;

interface Uncertain {
  readonly write: Write;
  /** The local revision before the write was submitted. */
  readonly since: Revision;
  readonly error: RegistryError;
}

const hasCode = (error: unknown, ...codes: RegistryError['code'][]): error is RegistryError =>
  error instanceof RegistryError && codes.includes(error.code);

/** Runs the plan until its write is applied, it has nothing to write, or it fails. */
export async function transact(
  context: ConsulContext,
  call: ConsulCall,
  plan: Plan,
): Promise<void> {
  const uncertain: Uncertain[] = [];
  try {
    await attemptAll(context, call, plan, uncertain);
  } catch (error) {
    // After an attempt that may have been applied, no failure is definite.
    throw uncertain[0]?.error ?? error;
  }
}

/**
 * Throws what the plans would throw now, and AccessError if one of their writes would be denied. A
 * request with several writes calls this first, so that a denied request changes nothing. The local
 * state must be current.
 */
export async function authorizeAll(
  context: ConsulContext,
  call: ConsulCall,
  plans: readonly Plan[],
): Promise<void> {
  const principal = await resolvePrincipal(context, call.caller);
  for (const plan of plans) {
    const command = (await plan({ principal, isCurrent: true }))?.command;
    const result =
      command && context.node.registry.resultIfUnchanged(command, principal.grant?.number);
    if (result?.kind === 'denied') throw accessDenied(result, principal);
  }
}

/** Waits until the local state includes every write that was acknowledged before the request. */
export const awaitCurrent = (context: ConsulContext, call: ConsulCall): Promise<void> =>
  transact(context, call, () => undefined);

async function attemptAll(
  context: ConsulContext,
  call: ConsulCall,
  plan: Plan,
  uncertain: Uncertain[],
): Promise<void> {
  const { node, clock } = context;
  const { deadline = Number.POSITIVE_INFINITY } = call.caller.shortWaitOptions;
  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
    const isCurrent = attempt > 1;
    let write: Write | undefined;
    let since = node.registry.revision;
    try {
      const principal = await (isCurrent
        ? catchUp(context, call)
        : resolvePrincipal(context, call.caller));
      if (uncertain.some((one) => isSuperseded(context, one))) break;
      since = node.registry.revision;
      write = await plan({ principal, isCurrent });
      if (write === undefined && !isCurrent) continue;
      await write?.submit();
      return;
    } catch (error) {
      if (write !== undefined && hasCode(error, 'outcomeUnknown')) {
        uncertain.push({ write, since, error });
      } else if (!isRetryable(error, isCurrent, uncertain.length > 0)) throw error;
      // A client that has given up may have sent a later request, which a retry would undo.
      const isAbandoned = write !== undefined && call.request.socket.destroyed;
      if (isAbandoned || clock.now() >= deadline) throw isConflict(error) ? contention() : error;
    }
  }
  throw contention();
}

const contention = (): Error =>
  consulError(500, 'Other requests keep changing the service; nothing was written, try again');

const isConflict = (error: unknown): boolean =>
  hasCode(error, 'alreadyExists', 'failedPrecondition', 'notFound') &&
  error.condition !== 'protected_service';

function isRetryable(error: unknown, isCurrent: boolean, isUncertain: boolean): boolean {
  if (isConflict(error) || hasCode(error, 'notLeader')) return true;
  if (hasCode(error, 'noQuorum')) return isUncertain;
  // A plan's own error may be the result of stale state.
  return error instanceof HttpError && !isCurrent;
}

const LINEARIZABLE = {
  consistency: 'linearizable',
  minRevision: revision(0),
  maxStalenessMs: 0,
} as const;

async function catchUp(context: ConsulContext, { caller }: ConsulCall): Promise<Principal> {
  const options = { ...LINEARIZABLE, ...caller.shortWaitOptions };
  return (await authorizeRead(context, options, caller)).principal;
}

/**
 * Whether the write may have been applied and then overwritten. Retrying it would undo the later
 * request, and an identical earlier request leaves the same trace, so its outcome stays unknown.
 */
function isSuperseded({ node }: ConsulContext, { write: { effect }, since }: Uncertain): boolean {
  if (effect === undefined) return false;
  const { namespace, instanceId } = effect;
  if (effect.holdsFor(node.registry.get(namespace, instanceId))) return false;
  const groups = node.watches.changesAbove(since);
  if (groups === undefined) return true;
  return [...groups].some(({ changes }) =>
    changes.some(({ before, after }) => {
      const record = after ?? before;
      const isSame = record?.instanceId === instanceId && record.namespace === namespace;
      return isSame && effect.holdsFor(after);
    }),
  );
}
