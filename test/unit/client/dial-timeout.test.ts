// When a channel that is connecting is replaced.
import { expect, test } from 'vitest';
import type { DialResult } from '../../../src/client/core/connection/addresses.ts';
import { isDialStuck } from '../../../src/client/core/connection/dial-timeout.ts';
import { FakeRuntime } from '../../support/cli-context.ts';

/** The last result repeats. The channel connects after the last dial if `connects` is set. */
async function outcomeOf(results: readonly DialResult[], connects = false) {
  const runtime = new FakeRuntime();
  const connected = new AbortController();
  let dials = 0;
  const dial = async (): Promise<DialResult> => {
    const result = results[Math.min(dials++, results.length - 1)] ?? 'failed';
    if (result === 'timeout') await runtime.sleep(2000);
    if (connects && dials === results.length) connected.abort();
    return result;
  };
  const isStuck = await isDialStuck(runtime, dial, connected.signal);
  return { isStuck, seconds: runtime.now() / 1000, dials };
}

test('G26: as soon as an address that dropped packets responds again', async () => {
  expect(await outcomeOf(['failed', 'timeout', 'timeout', 'accepted'])).toEqual({
    isStuck: true,
    seconds: 6,
    dials: 4,
  });
});

test('after 20 s if the handshake hangs, with one further connection', async () => {
  expect(await outcomeOf(['accepted'])).toEqual({ isStuck: true, seconds: 20, dials: 1 });
});

test('not if the channel connects by itself', async () => {
  expect(await outcomeOf(['timeout', 'accepted'], true)).toMatchObject({ isStuck: false });
});
