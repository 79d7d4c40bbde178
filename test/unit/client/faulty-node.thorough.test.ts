// Calls and watches reach a second node when the first is frozen, or wrongly rejects the token.
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { awaitDrain, type RegistryClient, watch } from '../../../src/client/index.ts';
import { clientFor } from '../../support/client-for.ts';
import { freeAddress } from '../../support/free-ports.ts';
import { ScriptedRegistry } from '../../support/scripted-registry.ts';
import { startSocketRelay } from '../../support/socket-relay.ts';

const healthy = () =>
  ScriptedRegistry.start(
    () => ({ kind: 'ok', message: { leader_id: 'n2', current: true, age_ms: 1, existed: true } }),
    () => ({ messages: [{ revision: 7, reset: true }] }),
  );

async function firstRevision(client: RegistryClient): Promise<string | undefined> {
  const options = { selector: {}, resumeToken: '', signal: client.closed, retryForever: true };
  for await (const { revision } of watch(client, options)) return revision;
  return undefined;
}

describe('G25: a frozen node', () => {
  test('leaves time for another within a timeout of one attempt', async () => {
    await using frozen = await startSocketRelay(undefined);
    await using other = await healthy();
    using client = clientFor([frozen.address, other.endpoint], { timeoutMs: 3000 });
    expect(await client.deregister({})).toMatchObject({ existed: true });
  });

  test('does not keep a call for the length of its drain', async () => {
    await using frozen = await startSocketRelay(undefined);
    await using other = await healthy();
    using client = clientFor([frozen.address, other.endpoint]);
    const drained = awaitDrain(client, 600_000, (drain, call) =>
      client.deregister({ drain }, call),
    );
    expect(await drained).toMatchObject({ existed: true });
  });

  test('is not assumed when only the network is slow', async () => {
    await using node = await healthy();
    await using slow = await startSocketRelay(node.endpoint, { delayMs: 400 });
    using client = clientFor([slow.address, await freeAddress()], { timeoutMs: 5900 });
    await client.deregister({});
    expect(node.calls.filter(({ method }) => method === 'Deregister')).toHaveLength(1);
  });
});

describe('G25: a rejected token', () => {
  const expired = { code: status.UNAUTHENTICATED, details: 'the grant pay expired' };
  const rejecting = () =>
    ScriptedRegistry.start(
      () => ({ kind: 'error', ...expired }),
      () => ({ messages: [], end: expired }),
    );

  const calls = [
    ['a call', (client: RegistryClient) => client.heartbeat({})],
    ['a watch', firstRevision],
  ] as const;

  test.for(calls)('does not fail %s that another node accepts', async ([, call]) => {
    await using skewed = await rejecting();
    await using other = await healthy();
    using client = clientFor([skewed.endpoint, other.endpoint]);
    await expect(call(client)).resolves.toBeDefined();
  });

  test.for(calls)('fails %s after one round, even if a node is down', async ([, call]) => {
    await using first = await rejecting();
    await using second = await rejecting();
    using client = clientFor([first.endpoint, second.endpoint, await freeAddress()]);
    await expect(call(client)).rejects.toMatchObject({ fate: 'final', message: expired.details });
    expect([first.calls.length, second.calls.length]).toEqual([1, 1]);
  });

  test('leaves the outcome unknown if another node may have applied the write', async () => {
    await using skewed = await rejecting();
    await using frozen = await startSocketRelay(undefined);
    using client = clientFor([skewed.endpoint, frozen.address]);
    await expect(client.deregister({}, { attemptMs: 1000 })).rejects.toMatchObject({
      fate: 'unknown',
    });
  });
});
