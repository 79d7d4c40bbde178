// Which ends of a lease make a crash loop, and when it is over.
import { expect, test } from 'vitest';
import { CrashLoopDetector } from '../../../../../src/core/node/history/crash-loops.ts';
import type { CommandBody } from '../../../../../src/core/registry/index.ts';
import { CAMPAIGN_KEY } from '../../../../../src/shared/model/election/election.ts';
import { commandOf, deregister, register, sessionOf } from '../../registry/fixtures.ts';

const FAILED = 'lease_failed: the program exited with code 1';
const RELEASED = 'lease_released: the process is stopping';

function start(metadata = new Map([[CAMPAIGN_KEY, '1']])) {
  const { registry } = sessionOf();
  const clock = { nowMs: 1_000_000, unixNow: () => clock.nowMs };
  const detector = new CrashLoopDetector({ registry, clock });
  const apply = (body: CommandBody): void => {
    const { group } = registry.apply(commandOf(body, { unixTimeMs: clock.nowMs }));
    for (const change of group?.changes ?? []) detector.applied(change, clock.nowMs);
  };
  /** Without a reason, the lease stays. */
  const hold = (ms: number, reason?: string, times = 1): void => {
    for (let n = 0; n < times; n++) {
      apply(register({ instanceId: 'payments:active', metadata }));
      clock.nowMs += ms;
      if (reason !== undefined) apply(deregister('payments:active', 0, reason));
    }
  };
  return { clock, hold, loop: () => detector.get('default', 'payments') };
}

test('the third unplanned end within 10 minutes begins a crash loop', () => {
  const { hold, loop } = start();
  hold(86_400_000, 'lease_abandoned: the work did not stop');
  hold(8000, 'ttl_expired');
  expect(loop()).toBeUndefined();
  hold(8000, FAILED);
  expect(loop()).toEqual({ failures: 3, cause: 'the program exited with code 1' });
  hold(1, 'ttl_expired', 200);
  expect(loop()).toEqual({ failures: 100, cause: 'missed heartbeats' });
});

test.each([RELEASED, 'released by the holder of token 7', ''])('"%s" is planned', (reason) => {
  const { hold, loop } = start();
  hold(1000, reason, 10);
  expect(loop()).toBeUndefined();
});

test('rare failures, and those of an instance that only has the id, are no crash loop', () => {
  const [rare, other] = [start(), start(new Map())];
  rare.hold(300_000, FAILED, 10);
  other.hold(1000, FAILED, 10);
  expect([rare.loop(), other.loop()]).toEqual([undefined, undefined]);
});

test('a holder that lasts a minute ends it, and the next handover does not bring it back', () => {
  const { hold, loop } = start();
  hold(8000, FAILED, 5);
  hold(1000, RELEASED);
  hold(59_999);
  expect(loop()?.failures).toBe(5);
  hold(1);
  expect(loop()).toBeUndefined();
  hold(0, RELEASED);
  hold(1);
  expect(loop()).toBeUndefined();
});

test('a slow crash loop stays reported between its failures', () => {
  const { hold, loop } = start();
  hold(150_000, FAILED, 4);
  hold(149_000);
  expect(loop()?.failures).toBe(4);
});

test('without a holder, it ends when the failures have left the window', () => {
  const { clock, hold, loop } = start();
  hold(1000, FAILED, 3);
  clock.nowMs += 597_999;
  expect(loop()?.failures).toBe(3);
  clock.nowMs += 1;
  expect(loop()).toBeUndefined();
});
