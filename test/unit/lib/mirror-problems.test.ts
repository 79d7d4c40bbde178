// The report of a stopped mirror.
import { expect, test } from 'vitest';
import { findMirrorProblems } from '../../../src/lib/mirror-problems.ts';

test.for([
  ['ttl_expired', 'its lease expired 4 s ago'],
  ['deregistered', 'it stopped 4 s ago'],
] as const)('a lease that ended with %s is reported as: %s', async ([reason, text]) => {
  const instance = { instance_id: 'mirror:west', metadata: { state: 'synced' } };
  const [problem] = await findMirrorProblems({
    active: [],
    leaseChanges: [{ at_ms: '0', reason, change: { instance } }],
    nowMs: 4000,
    definitions: () => Promise.resolve([]),
    hasRecords: () => Promise.resolve(true),
  });
  expect(problem?.sentence).toContain(`mirror west is not running: ${text}`);
});
