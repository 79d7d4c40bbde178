// Stream re-authorization: a long-lived call is checked again whenever a grant changes and when the
// client's own grant expires.
import { AccessError } from './access-error.ts';
import type { CallContext, Caller } from './caller.ts';
import { type Principal, principalOf, resolvePrincipal } from './principal.ts';

interface ReauthorizationListener {
  /** The client is still authorized, but its visible scope may have changed. */
  onChanged?(principal: Principal): void;
  /** The client is no longer authorized. No further callbacks follow. */
  onLost(error: Error): void;
}

/** Maximum timer delay. */
const MAX_TIMER_MS = 2 ** 31 - 1;

const noop = (): void => undefined;

/**
 * Re-authorizes an open stream. Call it in the event loop iteration that authenticated the client.
 * Returns an idempotent unsubscribe function.
 */
export function reauthorizeStream(
  context: CallContext,
  caller: Caller,
  listener: ReauthorizationListener,
): () => void {
  const { scheduleExpiry, stop } = subscribe(context, caller, listener, false);
  scheduleExpiry(principalOf(context, caller));
  return stop;
}

/**
 * Like `reauthorizeStream`, but accepts a client whose grant has not been replicated to this node
 * yet. Use it only for streams that return no registry data, such as heartbeat streams.
 */
export function whileAuthenticated(
  context: CallContext,
  caller: Caller,
  listener: ReauthorizationListener,
): () => void {
  const { check, stop } = subscribe(context, caller, listener, true);
  check();
  return stop;
}

/** With `toleratesLag`, the client's grant may not have been replicated to this node yet. */
function subscribe(
  context: CallContext,
  caller: Caller,
  listener: ReauthorizationListener,
  toleratesLag: boolean,
) {
  const { node, clock } = context;
  let mayLag = toleratesLag;
  let isStopped = false;
  let cancelTimer = noop;
  const stop = (): void => {
    isStopped = true;
    cancelTimer();
    unsubscribe();
  };
  const accept = (principal: Principal): void => {
    if (isStopped) return;
    scheduleExpiry(principal);
    listener.onChanged?.(principal);
  };
  const reject = (error: Error): void => {
    if (isStopped) return;
    stop();
    listener.onLost(error);
  };
  const check = (): void => {
    let principal: Principal;
    try {
      principal = principalOf(context, caller);
    } catch (error) {
      if (!(error instanceof AccessError)) throw error;
      // If this node has already seen the client's grant, reject at once. Otherwise the grant may
      // still be replicating, so ask the leader.
      if (mayLag) resolvePrincipal(context, caller).then(accept, reject);
      else reject(error);
      return;
    }
    mayLag &&= principal.grant === undefined;
    accept(principal);
  };
  const scheduleExpiry = ({ grant }: Principal): void => {
    cancelTimer();
    const expiresAtMs = grant?.expiresAtMs ?? 0;
    if (expiresAtMs === 0) return;
    const leftMs = Math.max(0, expiresAtMs - clock.unixNow());
    cancelTimer = clock.after(Math.min(leftMs, MAX_TIMER_MS), check);
  };
  const unsubscribe = node.onGrantsChange(check);
  return { check, stop, scheduleExpiry };
}
