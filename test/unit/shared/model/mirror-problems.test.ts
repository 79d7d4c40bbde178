// The report of a stopped mirror.
import { expect, test } from 'vitest';
import { findMirrorProblems } from '../../../../src/shared/model/mirror/mirror-problems.ts';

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
    hasInstances: () => Promise.resolve(false),
  });
  expect(problem?.sentence).toContain(`mirror west is not running: ${text}`);
});

test.for([
  { service: 'payment-west', stopped: ['west'], isServed: false, reported: ['west'] },
  { service: 'payment-us-west', stopped: ['west'], isServed: true, reported: [] },
  {
    service: 'payment-us-west',
    stopped: ['west', 'us-west'],
    isServed: false,
    reported: ['us-west'],
  },
])('a failover to $service needs $reported of the retired mirrors $stopped', async (row) => {
  const problems = await findMirrorProblems({
    active: [],
    leaseChanges: row.stopped.map((name) => {
      const instance = { instance_id: `mirror:${name}`, metadata: { state: 'synced' } };
      return { at_ms: '0', reason: 'deregistered', change: { instance } };
    }),
    nowMs: 4000,
    definitions: () =>
      Promise.resolve([
        { namespace: 'default', name: 'payment', selector: null, failover: [row.service] },
      ]),
    hasRecords: () => Promise.resolve(false),
    hasInstances: () => Promise.resolve(row.isServed),
  });
  expect(problems.map(({ name }) => name)).toEqual(row.reported);
});
