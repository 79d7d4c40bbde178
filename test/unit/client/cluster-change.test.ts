// Membership changes: node selection, and when a change is not retried.
import { describe, expect, test } from 'vitest';
import { ClientError, type FailureOutcome } from '../../../src/client/core/errors/client-error.ts';
import { changeCluster } from '../../../src/client/core/calls/cluster-change.ts';
import type { StatusResponse__Output } from '../../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';
import { FakeRuntime } from '../../support/cli-context.ts';

const endpoints = ['a:1', 'b:1', 'c:1'];

const failure = (fate: FailureOutcome, statusName: string): ClientError =>
  new ClientError(`${statusName} told`, { fate, status: statusName });
const denied = failure('final', 'PERMISSION_DENIED');
const unknown = failure('unknown', 'ABORTED');
const retryable = failure('retry', 'UNAVAILABLE');

interface Run {
  readonly tried: readonly string[];
  readonly value: string | undefined;
  readonly error: ClientError | undefined;
}

/** `leaders` holds the leader that each node knows; undefined if it does not respond to Status. */
async function run(
  leaders: readonly (string | undefined)[],
  respond: (endpoint: string, tried: number) => string | ClientError,
): Promise<Run> {
  const runtime = new FakeRuntime();
  const tried: string[] = [];
  const status = async (endpoint: string): Promise<StatusResponse__Output> => {
    const leader = leaders[endpoints.indexOf(endpoint)];
    if (leader === undefined) throw failure('unknown', 'DEADLINE_EXCEEDED');
    return { leader_id: leader } as StatusResponse__Output;
  };
  const options = { endpoints, timeoutMs: 5000, runtime, signal: undefined, status };
  try {
    const value = await changeCluster(options, async (endpoint) => {
      tried.push(endpoint);
      const result = respond(endpoint, tried.length);
      if (typeof result === 'string') return result;
      throw result;
    });
    return { tried, value, error: undefined };
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return { tried, value: undefined, error };
  }
}

describe('a membership change', () => {
  test('skips stuck nodes, and prefers nodes that know a leader', async () => {
    const { tried, value } = await run([undefined, '', 'n3'], (endpoint) =>
      endpoint === 'c:1' ? retryable : 'done',
    );
    expect({ tried, value }).toEqual({ tried: ['c:1', 'b:1'], value: 'done' });
  });

  test('is not retried after an unknown outcome (G3)', async () => {
    const { tried, error } = await run(['n1', 'n1', 'n1'], () => unknown);
    expect(tried).toEqual(['a:1']);
    expect(error).toBe(unknown);
  });

  test('fails over if it was certainly not applied', async () => {
    const { tried, value } = await run(['n1', 'n1', 'n1'], (_endpoint, count) =>
      count < 3 ? retryable : 'done',
    );
    expect({ tried, value }).toEqual({ tried: ['a:1', 'b:1', 'c:1'], value: 'done' });
  });

  test('reaches the local node when the others deny its source address', async () => {
    const { tried, value } = await run(['n1', 'n1', 'n1'], (endpoint) =>
      endpoint === 'c:1' ? 'done' : denied,
    );
    expect({ tried, value }).toEqual({ tried: ['a:1', 'b:1', 'c:1'], value: 'done' });
  });

  test('fails after one attempt per node if all deny its source address', async () => {
    const { tried, error } = await run(['n1', 'n1', 'n1'], () => denied);
    expect(tried).toEqual(endpoints);
    expect(error).toMatchObject({ status: 'PERMISSION_DENIED', fate: 'final' });
  });

  test('reports the cause when no node responds', async () => {
    const { tried, error } = await run([undefined, undefined, undefined], () => retryable);
    expect(tried.length).toBeGreaterThan(3);
    expect(error?.message).toBe('UNAVAILABLE told');
  });
});
