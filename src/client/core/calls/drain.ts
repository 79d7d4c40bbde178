// Waits for a drain. If the node stops while watchers are pending, the call is retried with the
// same request_id.
import type { DeregisterRequest } from '../../../shared/schema/gen/rollcall/v1/DeregisterRequest.ts';
import type { Drain } from '../../../shared/schema/gen/rollcall/v1/Drain.ts';
import { ClientError } from '../errors/client-error.ts';
import type { RegistryCalls } from '../registry-api.ts';
import type { InstanceSpec } from '../../registration/registration.ts';
import type { CallContext, RegistryClient } from '../registry-client.ts';

export interface DrainResult {
  readonly watchers_pending: number;
  readonly blockers?: readonly string[];
}

/** Timeout for the write itself: a node reports a missing quorum within 2 s. */
const WRITE_TIMEOUT_MS = 3000;
/** The shortest drain that a node accepts. */
const MIN_DRAIN_MS = 1000;
/** The delay before the drain is retried on another node. */
const PAUSE_MS = 100;
/** A drain timeout that every node accepts: the lowest possible `drain_max_ms` setting. */
const SAFE_DRAIN_MS = 15_000;

/**
 * Resolves with a response whose `watchers_pending` counts the watchers that may still use the
 * instance after `drainMs`; 0 means it is safe to exit. Rejects with a ClientError if the write
 * fails.
 */
export async function awaitDrain<Result extends DrainResult>(
  { runtime, timeoutMs }: Pick<RegistryClient, 'runtime' | 'timeoutMs'>,
  drainMs: number,
  call: (drain: Drain, context: CallContext) => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  const untilMs = runtime.now() + drainMs;
  // A getter, so that each attempt requests only the remaining time.
  const drain: Drain = {
    get timeout_ms() {
      return Math.max(MIN_DRAIN_MS, Math.ceil(untilMs - runtime.now()));
    },
  };
  let remainingMs = drainMs;
  for (;;) {
    const timeouts = {
      attemptMs: WRITE_TIMEOUT_MS + remainingMs,
      timeoutMs: timeoutMs + remainingMs,
    };
    const context = signal === undefined ? timeouts : { ...timeouts, signal };
    const response = await call(drain, context);
    remainingMs = Math.ceil(untilMs - runtime.now());
    const isDone = response.watchers_pending === 0 || remainingMs < MIN_DRAIN_MS;
    if (isDone || signal?.aborted === true) return response;
    // The node is shutting down and responded early. Continue on another node.
    await runtime.sleep(PAUSE_MS, signal);
  }
}

/** A deregistered instance. */
export interface Deregistration {
  readonly instance: InstanceSpec;
  readonly existed: boolean;
  /** The request that deregistered it. */
  readonly request: DeregisterRequest;
}

/** Derives a signal for one of many calls: Node warns above 10 listeners on one signal. */
export const childSignal = (signal: AbortSignal | undefined): { readonly signal?: AbortSignal } =>
  signal === undefined ? {} : { signal: AbortSignal.any([signal]) };

/**
 * Resends the deregistration with a drain, and returns the watchers still pending after
 * `drainMs`. Returns undefined on a ClientError, which must not block the shutdown.
 */
export function pendingWatchers(
  client: Pick<RegistryCalls, 'deregister' | 'runtime' | 'timeoutMs'>,
  request: DeregisterRequest,
  drainMs: number,
  signal?: AbortSignal,
): Promise<DrainResult | undefined> {
  return drainOrSkip(
    client,
    (drain, context) => client.deregister({ ...request, drain }, context),
    drainMs,
    signal,
  );
}

/** The same for any write that takes a drain. */
export async function drainOrSkip(
  client: Pick<RegistryCalls, 'runtime' | 'timeoutMs'>,
  send: (drain: Drain, context: CallContext) => Promise<DrainResult>,
  drainMs: number,
  signal?: AbortSignal,
): Promise<DrainResult | undefined> {
  const call = async (drain: Drain, context: CallContext): Promise<DrainResult> => {
    try {
      return await send(drain, context);
    } catch (error) {
      const isRejected = error instanceof ClientError && error.status === 'INVALID_ARGUMENT';
      if (!isRejected || (drain.timeout_ms ?? 0) <= SAFE_DRAIN_MS) throw error;
      // The timeout exceeds the node's limit for one call, so split the wait over several calls.
      return send({ timeout_ms: SAFE_DRAIN_MS }, context);
    }
  };
  try {
    return await awaitDrain(client, drainMs, call, childSignal(signal).signal);
  } catch (error) {
    if (error instanceof ClientError) return undefined;
    throw error;
  }
}
