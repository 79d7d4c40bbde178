// Failover for membership changes. These calls have no request_id, so a retry after an unknown
// outcome could fail with "already exists". They go only to nodes that have just responded, and are
// not retried once an attempt may have been applied.
import type { StatusResponse__Output } from '../../../shared/schema/gen/rollcall/v1/StatusResponse.ts';
import { ClientError } from '../errors/client-error.ts';
import { type RetryOptions, withFailover } from './retry.ts';

export type Attempt<T> = (endpoint: string, timeoutMs: number) => Promise<T>;

export interface ChangeOptions
  extends Pick<RetryOptions, 'timeoutMs' | 'runtime' | 'signal' | 'unreachableMs'> {
  readonly endpoints: readonly string[];
  /** Allows a retry after an unknown outcome. Default: false. */
  readonly isIdempotent?: boolean;
  readonly status: (endpoint: string, timeoutMs: number) => Promise<StatusResponse__Output>;
}

/** A healthy node responds to Status within milliseconds; a stuck one must not get the change. */
const STATUS_TIMEOUT_MS = 1000;

/**
 * Tries the responsive nodes until one accepts the change. PERMISSION_DENIED also fails over,
 * because a node may accept the change only from its own host. Rejects with a ClientError.
 */
export async function changeCluster<T>(options: ChangeOptions, attempt: Attempt<T>): Promise<T> {
  const { timeoutMs, runtime, signal } = options;
  const startedAt = runtime.now();
  const endpoints = await responsiveEndpoints(options);
  const remainingMs = Math.max(1, timeoutMs - (runtime.now() - startedAt));
  const denied = new Map<string, ClientError>();
  return withFailover<T>(
    {
      route: () => endpoints,
      timeoutMs: remainingMs,
      attemptMs: remainingMs,
      unreachableMs: options.unreachableMs,
      isIdempotent: options.isIdempotent ?? false,
      runtime,
      signal,
    },
    async (endpoint, limitMs) => {
      const earlier = denied.get(endpoint);
      if (earlier !== undefined) throw earlier;
      try {
        return await attempt(endpoint, limitMs);
      } catch (error) {
        if (!(error instanceof ClientError) || error.status !== 'PERMISSION_DENIED') throw error;
        denied.set(endpoint, asRetry(error));
        throw denied.size < endpoints.length ? asRetry(error) : error;
      }
    },
  );
}

const asRetry = (error: ClientError): ClientError =>
  new ClientError(error.message, { fate: 'retry', status: error.status, cause: error });

/**
 * Returns the responsive endpoints, those that know a leader first. If none responds, returns all,
 * so that the call reports the error.
 */
async function responsiveEndpoints(options: ChangeOptions): Promise<readonly string[]> {
  const { endpoints, timeoutMs, status } = options;
  if (endpoints.length === 1) return endpoints;
  const limitMs = Math.min(STATUS_TIMEOUT_MS, timeoutMs / 2);
  const results = await Promise.allSettled(endpoints.map((endpoint) => status(endpoint, limitMs)));
  const rank = (position: number): number => {
    const result = results[position];
    if (result?.status !== 'fulfilled') return 2;
    return result.value.leader_id === '' ? 1 : 0;
  };
  const ranked = endpoints.map((endpoint, position) => ({ endpoint, rank: rank(position) }));
  const alive = ranked.filter((one) => one.rank < 2).toSorted((a, b) => a.rank - b.rank);
  return (alive.length > 0 ? alive : ranked).map(({ endpoint }) => endpoint);
}
