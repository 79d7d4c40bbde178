// The last resort checker accepts a correct incident and reports each kind of violation.
import { expect, test } from 'vitest';
import type { ChangeRecord } from './history.ts';
import { LAST_RESORT, removeRecord } from './instance-text.ts';
import { checkLastResorts } from './last-resort-checker.ts';

function put(instanceId: string, generation: number, mark: string, status: string): ChangeRecord {
  const [listed, suffix] = status === 'last resort' ? ['HEALTHY', LAST_RESORT] : [status, ''];
  const content = `${instanceId} ${listed} ${generation} 9 m serving 127.0.0.1:80 ttl 2000${suffix}`;
  return { kind: 'put', instanceId, mark, content };
}

const registered = [put('web', 1, 'm', 'HEALTHY')];
const failed = [put('web', 1, 'silent', 'last resort')];
const next = put('next', 3, 'm', 'HEALTHY');

function check(...groups: readonly (readonly ChangeRecord[])[]) {
  const order = new Map(groups.map((changes, at) => [at + 1, changes]));
  return checkLastResorts(order, new Set(), () => true);
}

test('accepts and counts a last resort that loses its address', () => {
  const superseded = put('web', 1, 'address_reused', 'UNHEALTHY');
  expect(check(registered, failed, [next, superseded])).toEqual({
    violations: [],
    lastResorts: 1,
    reusedAddresses: 1,
  });
});

test.for([
  ['left its service without traffic', [[put('web', 1, 'silent', 'UNHEALTHY')]]],
  ['left its service without traffic', [[put('web', 1, 'checks_failed', 'UNHEALTHY')]]],
  ['expired while it was in use', [failed, [removeRecord('web', 'ttl_expired')]]],
  ['has the address of a last resort', [failed, [next]]],
] as const)('reports an instance that %s (G27)', ([text, groups]) => {
  const { violations } = check(registered, ...groups);
  expect(violations.map(({ evidence }) => evidence)).toEqual([expect.stringContaining(text)]);
});
