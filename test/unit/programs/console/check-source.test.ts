// The state, schedule and source of probed, initial and reported check results.
import { expect, test } from 'vitest';
import {
  checkSchedule,
  checkSource,
  checkState,
} from '../../../../src/programs/console/model/check-source.ts';
import type { HealthCheck } from '../../../../src/programs/console/model/messages.ts';

const result = {
  name: 'a',
  status: 'unhealthy',
  output: '',
  since_ms: '1',
  checked_at_ms: '1',
  warning: false,
  body: '',
  node_id: '',
} as const;
const checkOf = (fields: object): HealthCheck => ({ name: 'a', ...fields }) as HealthCheck;

test.for([
  [{ node_id: 'n2' }, { address: 'db' }, /^n2, probes db$/],
  [{}, { deregister_after_ms: 60_000 }, /^initial status, removes the instance after 1 ?m/],
  [{}, { deregister_after_ms: 5_400_000 }, /after 1 h 30 min of failure$/],
  [{}, { reported: { ttl_ms: 2500 } }, /TTL 2 s 500 ms$/],
  [{ status: 'starting' }, {}, /^$/],
  [{}, { reported: { ttl_ms: 30_000 } }, /^reported by the client, TTL 30 ?s$/],
  [{ name: '_agent_maintenance' }, undefined, /^maintenance mode of the agent$/],
] as const)('the result %j of the check %j', ([fields, check, text]) => {
  expect(checkSource({ ...result, ...fields }, check && checkOf(check))).toMatch(text);
});

test('a warning is not shown as passing', () => {
  const passing = { ...result, status: 'healthy' } as const;
  expect(checkState(passing)).toEqual(['healthy', 'passing']);
  expect(checkState({ ...passing, warning: true })).toEqual(['warning', 'warning']);
});

test.for([
  [{ http: { method: '', path: '/up' }, timeout_ms: 500 }, 'GET /up every 10 s, timeout 500 ms'],
  [{ grpc: {} }, 'gRPC every 10 s'],
  [{}, 'TCP every 10 s'],
  [{ reported: { ttl_ms: 1000 } }, ''],
] as const)('the schedule of the check %j', ([check, text]) => {
  expect(checkSchedule(checkOf({ interval_ms: 10_000, ...check }))).toBe(text);
});
