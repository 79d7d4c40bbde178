// The "Checked by" column for probed, initial and reported results.
import { expect, test } from 'vitest';
import { checkSource } from '../../../src/console/model/check-source.ts';

const result = { name: 'a', status: 'unhealthy', output: '', since_ms: '1', node_id: '' } as const;

test.for([
  [{ node_id: 'n2' }, { address: 'db' }, /^n2, probes db$/],
  [{}, { deregister_after_ms: 60_000 }, /^initial status, removes the instance after 1 ?m/],
  [{}, { deregister_after_ms: 5_400_000 }, /after 1 h 30 min of failure$/],
  [{}, { reported: { ttl_ms: 2500 } }, /TTL 2 s 500 ms$/],
  [{ status: 'starting' }, {}, /^$/],
  [{}, { reported: { ttl_ms: 30_000 } }, /^reported by the client, TTL 30 ?s$/],
  [{ name: '_agent_maintenance' }, undefined, /^maintenance mode of the agent$/],
] as const)('the result %j of the check %j', ([fields, check, text]) => {
  expect(checkSource({ ...result, ...fields }, check && { name: 'a', ...check })).toMatch(text);
});
