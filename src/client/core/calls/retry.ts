// Retries with failover and exponential backoff. A write keeps its request_id across attempts, so
// the cluster deduplicates it.
import { ClientError, isAuthRejection } from '../errors/client-error.ts';
import type { ClientRuntime } from '../runtime.ts';
import { mergeErrors } from '../errors/merge-errors.ts';

/** A node reports a missing quorum within 2 s, so one that takes longer than this is stuck. */
export const ATTEMPT_TIMEOUT_MS = 3000;
const UNREACHABLE_MS = 2000;
/**
 * No round starts this close to the deadline, or in the last fifth of a shorter timeout. It would
 * probably time out, which turns a definite failure into an unknown outcome.
 */
const MIN_ROUND_MS = 100;
const FIRST_DELAY_MS = 25;
const MAX_DELAY_MS = 1000;

/** Exponential backoff with full jitter: uniform in [0, cap). */
export function backoffMs(round: number, random: () => number): number {
  return random() * Math.min(MAX_DELAY_MS, FIRST_DELAY_MS * 2 ** Math.min(round, 10));
}

/** Passes over a list of endpoints that may change. Each round tries every endpoint once. */
export class Rounds {
  readonly #route: () => readonly string[];
  readonly #failed = new Set<string>();
  #completed = 0;

  constructor(route: () => readonly string[]) {
    this.#route = route;
  }

  get completed(): number {
    return this.#completed;
  }

  get next(): string {
    const route = this.#route();
    return route.find((one) => !this.#failed.has(one)) ?? route[0] ?? '';
  }

  /** Returns true if this failure completes a round. */
  fail(endpoint: string): boolean {
    this.#failed.add(endpoint);
    if (this.#route().some((one) => !this.#failed.has(one))) return false;
    this.#failed.clear();
    this.#completed++;
    return true;
  }

  reset(): void {
    this.#failed.clear();
    this.#completed = 0;
  }
}

export interface RetryOptions {
  /** The endpoints in the order in which to try them. Called before each attempt. */
  readonly route: () => readonly string[];
  readonly timeoutMs: number;
  readonly runtime: ClientRuntime;
  readonly signal: AbortSignal | undefined;
  /** The timeout of one attempt, in milliseconds. Default: 3000. */
  readonly attemptMs?: number;
  /** A call fails after this time if no endpoint has been reachable. Default: 2000. */
  readonly unreachableMs?: number | undefined;
  /** Suspends `unreachableMs` while the route may still grow. Takes the time at which the call began. */
  readonly mayFindMore?: (sinceMs: number) => boolean;
  /** Precedes each attempt. If it resolves with false, the call fails. */
  readonly precondition?: (() => Promise<boolean>) | undefined;
  /** If false, an attempt with an unknown outcome is not retried. Default: true. */
  readonly isIdempotent?: boolean;
}

/**
 * Calls `attempt` on each endpoint in turn until it succeeds. Rejects with a ClientError: at once
 * for a final error, after one round if a node rejects the credentials, and otherwise at the
 * timeout. Its `fate` is `unknown` if any attempt may have been applied.
 */
export async function withFailover<T>(
  options: RetryOptions,
  attempt: (endpoint: string, timeoutMs: number) => Promise<T>,
): Promise<T> {
  const { route, runtime, signal, attemptMs = ATTEMPT_TIMEOUT_MS, isIdempotent = true } = options;
  const startedAt = runtime.now();
  const lastRoundMs = options.timeoutMs - Math.min(MIN_ROUND_MS, options.timeoutMs / 5);
  const failures = new Map<string, ClientError>();
  let reachedAt: number | undefined;
  let maybeApplied = false;
  let rejection: ClientError | undefined;
  const rounds = new Rounds(route);
  const isOver = (): boolean =>
    signal?.aborted === true || runtime.now() >= startedAt + options.timeoutMs;
  for (;;) {
    if (options.precondition !== undefined && !(await options.precondition())) {
      const fate = maybeApplied ? 'unknown' : 'retry';
      throw new ClientError('the request no longer applies', { fate, status: 'CANCELLED' });
    }
    const endpoint = rounds.next;
    const remainingMs = options.timeoutMs - (runtime.now() - startedAt);
    try {
      return await attempt(endpoint, Math.max(1, Math.min(attemptMs, remainingMs)));
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const round = rounds.completed;
      const roundOver = rounds.fail(endpoint);
      // During a rolling upgrade, another node may implement the method.
      if (error.unknownCall && rounds.completed === 0) continue;
      // If an earlier attempt may have been applied on another node, a missing method on this node
      // does not decide the outcome, so keep retrying.
      const isInconclusive = error.unknownCall && maybeApplied;
      if (isAuthRejection(error)) rejection = error;
      else if (error.fate === 'final' && !isInconclusive) {
        // An authorization failure leaves the outcome of an earlier attempt unknown.
        throw maybeApplied && error.status === 'PERMISSION_DENIED'
          ? combinedError(failures, error, true)
          : error;
      }
      if (!isIdempotent && error.fate === 'unknown') throw error;
      // The last attempt may time out only because little time was left, so keep the node's earlier
      // error instead.
      const before = failures.get(endpoint);
      const wasShortened = remainingMs < Math.min(attemptMs, options.timeoutMs / 2);
      const keepsEarlier =
        error.status === 'DEADLINE_EXCEEDED' && before && (wasShortened || !before.unreachable);
      if (!keepsEarlier) failures.set(endpoint, error);
      maybeApplied ||= error.fate === 'unknown';
      if (rejection !== undefined && (roundOver || isOver()))
        throw maybeApplied ? asUnknown(rejection) : rejection;
      if (!error.unreachable) reachedAt = runtime.now();
      // During a TLS rollout some nodes may still accept plaintext. Fail once all require TLS.
      const allNeedTls = route().every((one) => failures.get(one)?.needsTls === true);
      if (allNeedTls && !maybeApplied) throw error;
      // Back off only after each full pass over the endpoints.
      const pauseMs = roundOver
        ? Math.max(
            backoffMs(round, () => runtime.random()),
            error.retryAfterMs ?? 0,
          )
        : 0;
      const allUnreachable =
        reachedAt === undefined &&
        route().every((one) => failures.has(one)) &&
        options.mayFindMore?.(startedAt) !== true;
      const limitMs = roundOver ? lastRoundMs : options.timeoutMs;
      const retryUntil =
        startedAt +
        (allUnreachable ? Math.min(options.unreachableMs ?? UNREACHABLE_MS, limitMs) : limitMs);
      const canRetry = signal?.aborted !== true && runtime.now() + pauseMs < retryUntil;
      if (canRetry && pauseMs > 0) await runtime.sleep(pauseMs, signal);
      // The timer may have fired late.
      if (!canRetry || runtime.now() >= startedAt + limitMs) {
        throw combinedError(failures, error, maybeApplied);
      }
    }
  }
}

const asUnknown = (cause: ClientError): ClientError =>
  new ClientError(cause.message, { fate: 'unknown', status: cause.status, cause });

function combinedError(
  byEndpoint: ReadonlyMap<string, ClientError>,
  last: ClientError,
  maybeApplied: boolean,
): ClientError {
  const failures = [...byEndpoint.values()];
  // An error with an unknown outcome takes precedence over later ones.
  const primary =
    failures.find((failure) => failure.fate === 'unknown') ??
    failures.find((failure) => !failure.unreachable) ??
    last;
  const unreachable = failures.every((failure) => failure.unreachable);
  // A timeout explains little by itself, so another node's no_quorum error is added to it.
  const isTimeout = primary.status === 'DEADLINE_EXCEEDED';
  const noQuorum = failures.find(({ reason }) => isTimeout && reason === 'no_quorum');
  const message = unreachable
    ? mergeErrors(
        [...byEndpoint].map(([endpoint, { message: problem }]) => ({ endpoint, problem })),
      )
    : primary.message + (noQuorum ? `, and another node reports ${noQuorum.message}` : '');
  return new ClientError(message, {
    fate: maybeApplied ? 'unknown' : 'retry',
    status: primary.status,
    details: noQuorum ?? primary,
    unreachable,
    isCertificateError: unreachable && failures.some((failure) => failure.isCertificateError),
    cause: last,
  });
}
