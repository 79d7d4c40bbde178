// Whether the removal of a service's last instance was a stop or a failure.
import { expect, test } from 'vitest';
import { wasStopped } from '../../../../src/shared/model/outage.ts';

test.each([
  ['lease_released: the program exited with code 1', true],
  ['released by the holder of token 7', true],
  ['lease_failed: the program exited with code 0', false],
  ['lease_failed:', false],
  ['lease_abandoned: the work did not stop', false],
  ['the program exited with code 0', true],
  ['the program exited with code 1', false],
  ['crashed: out of memory', false],
  ['ttl_expired', false],
])('"%s" is a stop: %s', (reason, isStop) => {
  expect(wasStopped({ instance_id: 'a', removed_at_ms: '1', reason })).toBe(isStop);
});
