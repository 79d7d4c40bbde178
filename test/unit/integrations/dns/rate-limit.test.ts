// Response rate limiting over UDP. Limits apply per network, so varying a spoofed address does not
// evade them.
import { expect, test } from 'vitest';
import { ResponseRateLimiter } from '../../../../src/integrations/dns/rate-limit.ts';

/** Counts the actions for a burst of simultaneous queries. */
function burst(
  limit: ResponseRateLimiter,
  queries: number,
  sender: (at: number) => string,
  nowMs = 0,
) {
  const actions = { answer: 0, truncate: 0, drop: 0 };
  for (let at = 0; at < queries; at++) actions[limit.actionFor(sender(at), nowMs)]++;
  return actions;
}

test.for([
  ['an IPv4 network', (at: number) => `192.0.2.${at % 256}`],
  ['the same, written as IPv6', (at: number) => `::ffff:192.0.2.${at % 256}`],
  ['an IPv6 network', (at: number) => `2001:db8:0:${(at % 256).toString(16)}::1`],
  ['a link-local network', (at: number) => `fe80::${(at % 256).toString(16)}%eth0`],
] as const)('%s gets 1000 responses per second, then TC for every second query', ([, sender]) => {
  const limit = new ResponseRateLimiter();
  expect(burst(limit, 1400, sender)).toEqual({ answer: 1000, truncate: 200, drop: 200 });
  // Other networks are unaffected, and the limit resets after a second.
  expect(limit.actionFor('198.51.100.1', 0)).toBe('answer');
  expect(burst(limit, 500, sender, 1000)).toEqual({ answer: 500, truncate: 0, drop: 0 });
});

test.for(['127.0.0.1', '127.9.9.9', '::1', '::ffff:127.0.0.1'])('%s has no limit', (address) => {
  expect(burst(new ResponseRateLimiter(), 5000, () => address).answer).toBe(5000);
});

test('large responses do not raise the bytes per second that a network receives', () => {
  const limit = new ResponseRateLimiter();
  const isSent = (): boolean =>
    limit.actionFor('192.0.2.1', 0) === 'answer' && limit.allowsSize('192.0.2.1', 8192, 0);
  const sent = Array.from({ length: 1000 }, isSent).filter(Boolean).length;
  expect(sent).toBe(142);
  expect(sent * 8192).toBeLessThan(1000 * 1232);
  expect(limit.allowsSize('192.0.2.1', 1232, 0)).toBe(true);
  expect(limit.allowsSize('127.0.0.1', 8192, 0)).toBe(true);
});
