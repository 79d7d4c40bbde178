// The one-line service summary shared by nodes and clients.
import { expect, test } from 'vitest';
import {
  countEach,
  trafficSummary,
} from '../../../../src/shared/model/health/no-traffic-reason.ts';

const summary = (registered: number, reasons: readonly (string | undefined)[]): string =>
  trafficSummary({
    service: 'pay',
    namespace: 'default',
    registered,
    counts: countEach(reasons),
    remarks: ['1 open breaker in this client'],
  });

test('lists the most common reasons first and sums up the rest', () => {
  expect(summary(3, [undefined, 'draining', 'silent', 'silent'])).toBe(
    '3 registered: 2 silent, 1 draining, 1 open breaker in this client',
  );
  expect(summary(0, [])).toBe(
    '0 instances registered as pay in namespace default: 1 open breaker in this client',
  );
  const many = Array.from({ length: 8 }, (_, at) => `failing /${at}`);
  expect(summary(9, ['silent', 'silent', ...many])).toBe(
    '9 registered: 2 silent, 1 failing /0, 1 failing /1, 1 failing /2, 1 failing /3, 4 without traffic for other reasons, 1 open breaker in this client',
  );
});
