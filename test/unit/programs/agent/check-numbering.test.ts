// The warning about TTL checks whose default ids differ from those of 0.4.0.
import { expect, test } from 'vitest';
import { readConsulConfig } from '../../../../src/programs/agent/consul-files.ts';
import type { RawMap } from '../../../../src/shared/input/raw-value.ts';

const TTL = { ttl: '10s' };
const TCP = { tcp: '127.0.0.1:1', interval: '10s' };

function warningsOf(checks: RawMap): string {
  const warnings: string[] = [];
  readConsulConfig('web.json', { service: { name: 'web', ...checks } }, (one) =>
    warnings.push(one),
  );
  return warnings.join('\n');
}

test.for([
  { check: TTL, checks: [TTL] },
  { check: TTL, checks: [TCP] },
  { check: TCP, checks: [TTL] },
])('the warning for %j names both ids', (checks) => {
  expect(warningsOf(checks)).toContain('checks[0] is service:web:1, check is service:web:2');
});

test.for<RawMap>([
  { checks: [TTL, TTL] },
  { check: {}, checks: [TTL, TTL] },
  { check: TCP, checks: [TCP] },
  { check: { ...TTL, id: 'beat' }, checks: [TCP] },
])('%j has no renumbered TTL check', (checks) => {
  expect(warningsOf(checks)).toBe('');
});
