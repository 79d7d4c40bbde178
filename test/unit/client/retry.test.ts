// Failover: which endpoint is retried, for how long, and the final error.
import { describe, expect, test } from 'vitest';
import { ClientError, type FailureOutcome } from '../../../src/client/core/errors/client-error.ts';
import { backoffMs, withFailover } from '../../../src/client/core/calls/retry.ts';
import { FakeRuntime } from '../../support/cli-context.ts';

const endpoints = ['a:1', 'b:1', 'c:1'];

function failure(
  fate: FailureOutcome,
  parts: { unreachable?: boolean; retryAfterMs?: number } = {},
): ClientError {
  return new ClientError(`${fate} failure`, { fate, status: 'UNAVAILABLE', ...parts });
}

interface Run {
  readonly tried: readonly string[];
  readonly slept: readonly number[];
  readonly elapsedMs: number;
  readonly value: string | undefined;
  readonly error: ClientError | undefined;
}

/** `results` is indexed by attempt; the last one repeats. */
async function run(
  results: readonly (ClientError | string)[],
  { timeoutMs = 10_000, first = 0, attemptMs = 0 } = {},
): Promise<Run> {
  const runtime = new FakeRuntime();
  const tried: string[] = [];
  const attempt = async (endpoint: string): Promise<string> => {
    const result = results[Math.min(tried.length, results.length - 1)] ?? '';
    tried.push(endpoint);
    if (attemptMs > 0) await runtime.sleep(attemptMs);
    if (typeof result === 'string') return result;
    throw result;
  };
  const options = {
    route: () => [...endpoints.slice(first), ...endpoints.slice(0, first)],
    timeoutMs,
    runtime,
    signal: undefined,
  };
  let value: string | undefined;
  let error: ClientError | undefined;
  try {
    value = await withFailover(options, attempt);
  } catch (thrown) {
    if (!(thrown instanceof ClientError)) throw thrown;
    error = thrown;
  }
  return { tried, slept: runtime.slept, elapsedMs: runtime.now(), value, error };
}

describe('a call that fails', () => {
  test('fails over at once, starting at the endpoint that responded last', async () => {
    const { tried, slept, value } = await run([failure('retry'), failure('unknown'), 'done'], {
      first: 1,
    });
    expect({ tried, slept, value }).toEqual({
      tried: ['b:1', 'c:1', 'a:1'],
      slept: [],
      value: 'done',
    });
  });

  test('tries each node once for an unimplemented method', async () => {
    const older = new ClientError('older', {
      fate: 'final',
      status: 'UNIMPLEMENTED',
      unknownCall: true,
    });
    expect(await run([older, 'done'])).toMatchObject({ tried: ['a:1', 'b:1'], value: 'done' });
    expect(await run([older])).toMatchObject({ tried: endpoints, error: older, slept: [] });
    // An unavailable node does not hide that no other node implements the method.
    const { tried, error } = await run([older, failure('retry'), older]);
    expect([tried, error]).toEqual([endpoints, older]);
    // A node that implements it may have applied it, so it is retried despite the others' errors.
    const unsure = failure('unknown');
    expect(await run([older, unsure, older, older, 'done'])).toMatchObject({ value: 'done' });
    expect((await run([older, unsure, older])).error).toMatchObject({ fate: 'unknown' });
  });

  test('tries each node once if they require TLS', async () => {
    const parts = { status: 'UNAVAILABLE', unreachable: true, needsTls: true } as const;
    const secured = new ClientError('speaks TLS', { fate: 'retry', ...parts });
    expect(await run([secured, 'done'])).toMatchObject({ tried: ['a:1', 'b:1'], value: 'done' });
    expect(await run([secured])).toMatchObject({ tried: endpoints, error: secured, slept: [] });
    const { tried, value } = await run([secured, failure('retry'), secured, secured, 'done']);
    expect({ tried, value }).toEqual({ tried: [...endpoints, 'a:1', 'b:1'], value: 'done' });
  });

  test('reports a cluster error from one node rather than a timeout of another', async () => {
    const silent = new ClientError('a:1 did not respond in time', {
      fate: 'unknown',
      status: 'DEADLINE_EXCEEDED',
    });
    const clear = new ClientError('no_quorum: no leader', {
      details: { reason: 'no_quorum' },
      fate: 'retry',
      status: 'UNAVAILABLE',
    });
    const { error } = await run([silent, clear], { timeoutMs: 1 });
    expect(error).toMatchObject({
      fate: 'unknown',
      message: 'a:1 did not respond in time, and another node reports no_quorum: no leader',
    });
    // The last attempt on the same node had no time left.
    const cut = await run([clear, clear, clear, silent], { timeoutMs: 3500, attemptMs: 1000 });
    expect(cut.tried).toHaveLength(4);
    expect(cut.error).toMatchObject({ fate: 'unknown', message: 'no_quorum: no leader' });
  });

  test('backs off only after all endpoints have failed', async () => {
    const { tried, slept, value } = await run([
      failure('retry'),
      failure('retry'),
      failure('retry'),
      'done',
    ]);
    expect({ tried, value }).toEqual({ tried: ['a:1', 'b:1', 'c:1', 'a:1'], value: 'done' });
    expect(slept).toEqual([backoffMs(0, () => 0.5)]);
  });

  test('honours the retry delay that the node requested', async () => {
    const busy = failure('retry', { retryAfterMs: 700 });
    const { slept, value } = await run([busy, busy, busy, 'done']);
    expect({ slept, value }).toEqual({ slept: [700], value: 'done' });
  });

  test('is not retried after a final rejection', async () => {
    const { tried, error } = await run([failure('final')]);
    expect(tried).toEqual(['a:1']);
    expect(error?.fate).toBe('final');
  });

  test('is retried until its timeout', async () => {
    const { error, elapsedMs } = await run([failure('retry')], { timeoutMs: 5000, attemptMs: 100 });
    expect(error?.fate).toBe('retry');
    expect(elapsedMs).toBeGreaterThan(3500);
    expect(elapsedMs).toBeLessThanOrEqual(5100);
  });

  test('ends early if all endpoints are unreachable', async () => {
    const { error, elapsedMs } = await run([failure('retry', { unreachable: true })]);
    expect(error?.unreachable).toBe(true);
    expect(elapsedMs).toBeLessThanOrEqual(2000);
  });

  test('reports an error common to all nodes once', async () => {
    const errors = endpoints.map(
      (endpoint) =>
        new ClientError(`${endpoint} ${endpoint === 'b:1' ? 'is away' : 'wants a certificate'}`, {
          fate: 'retry',
          status: 'UNAVAILABLE',
          unreachable: true,
        }),
    );
    const { error } = await run([...errors, ...errors], { timeoutMs: 5 });
    expect(error?.message).toBe('a:1 wants a certificate; same error for c:1; b:1 is away');
  });

  test('uses its full timeout if any endpoint responded', async () => {
    const gone = failure('retry', { unreachable: true });
    const { elapsedMs } = await run([gone, failure('retry'), gone]);
    expect(elapsedMs).toBeGreaterThan(8000);
  });

  test('keeps an unknown outcome once any attempt may have been applied (G9)', async () => {
    const { error } = await run([failure('unknown'), failure('retry')], { timeoutMs: 1000 });
    expect(error?.fate).toBe('unknown');
  });
});

describe.each([
  ['an unreachable node', failure('retry', { unreachable: true })],
  ['a node that rejects the call', failure('retry')],
])('near the deadline, the error of %s', (_, rejection) => {
  const timeout = new ClientError('timeout', { fate: 'unknown', status: 'DEADLINE_EXCEEDED' });

  /** The node needs `latencyMs` to fail an attempt. */
  function call(timeoutMs: number, latencyMs: number): Promise<unknown> {
    const runtime = new FakeRuntime();
    const options = { route: () => ['a:1'], timeoutMs, runtime, signal: undefined };
    return withFailover(options, async (_endpoint, limitMs) => {
      await runtime.sleep(Math.min(latencyMs, limitMs));
      throw limitMs < latencyMs ? timeout : rejection;
    }).catch((error: unknown) => error);
  }

  test('does not become an unknown outcome', async () => {
    for (let timeoutMs = 100; timeoutMs <= 2000; timeoutMs += 5) {
      expect(await call(timeoutMs, 20)).toMatchObject({ message: 'retry failure', fate: 'retry' });
    }
  });

  test('is not replaced by the timeout of a shortened attempt', async () => {
    expect(await call(1000, 600)).toMatchObject({ message: 'retry failure', fate: 'unknown' });
  });
});

describe('the backoff between rounds', () => {
  test('doubles up to a second, with full jitter', () => {
    const longest = Array.from({ length: 12 }, (_, round) => backoffMs(round, () => 1));
    expect(longest).toEqual([25, 50, 100, 200, 400, 800, 1000, 1000, 1000, 1000, 1000, 1000]);
    expect(backoffMs(3, () => 0)).toBe(0);
  });
});
