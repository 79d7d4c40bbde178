// The text for the removal of the last instance of a service.
import { expect, test } from 'vitest';
import { removalText } from '../../../../src/shared/model/health/outage.ts';

test.for([
  ['crashed', 'crashed, and was removed 3 min ago'],
  ['deregistered', 'deregistered 3 min ago'],
  ['crashed: exited with code 1', 'left 3 min ago: crashed: exited with code 1'],
] as const)('a removal with the reason "%s" reads "%s"', ([reason, text]) => {
  expect(removalText({ instance_id: 'a', reason, removed_at_ms: '0' }, 180_000)).toBe(text);
});
