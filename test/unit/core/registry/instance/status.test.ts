// Tests each rule of deriveStatus.
import { describe, expect, test } from 'vitest';
import type { CheckState, Health } from '../../../../../src/core/registry/index.ts';
import { deriveStatus } from '../../../../../src/core/registry/instance/status.ts';

const check = (name: string, status?: 'healthy' | 'unhealthy'): CheckState => ({
  name,
  result: status && { status, output: '', sinceMs: 1, checkedAtMs: 2, nodeId: 'n1' },
});
const passes = check('a', 'healthy');
const fails = check('b', 'unhealthy');
const health = (silent: boolean, ...checks: readonly CheckState[]): Health => ({
  removeAtMs: silent ? 1 : undefined,
  checks,
  failingSinceMs: checks.includes(fails) ? 0 : undefined,
});

describe('status is derived', () => {
  test.for([
    ['serving', false, undefined, 'healthy'],
    ['serving', true, undefined, 'unhealthy'],
    ['starting', false, undefined, 'starting'],
    ['starting', true, undefined, 'unhealthy'],
    ['draining', false, undefined, 'draining'],
    ['draining', true, undefined, 'draining'],
    ['draining', false, health(true, fails), 'draining'],
    ['serving', false, health(true), 'unhealthy'],
    ['starting', false, health(true), 'unhealthy'],
    ['starting', false, health(false, fails), 'starting'],
    ['serving', false, health(false, passes, check('c')), 'starting'],
    ['serving', false, health(false, fails, check('c')), 'starting'],
    ['serving', false, health(false, passes, fails), 'unhealthy'],
    ['serving', false, health(false, passes), 'healthy'],
    ['serving', true, health(false, passes), 'unhealthy'],
  ] as const)(
    'from lifecycle %s, maintenance %s and health %o as %s',
    ([lifecycle, maintenance, found, status]) => {
      expect(deriveStatus(lifecycle, maintenance, found)).toBe(status);
    },
  );
});
