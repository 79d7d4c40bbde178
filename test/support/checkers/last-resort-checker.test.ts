// The last resort checker accepts a correct incident and reports each kind of violation.
import { expect, test } from 'vitest';
import type { ChangeRecord } from './history.ts';
import { LAST_RESORT, removeRecord } from './instance-text.ts';
import { checkLastResorts } from './last-resort-checker.ts';

function put(instanceId: string, generation: number, mark: string, status: string): ChangeRecord {
  const [listed, suffix] = status === 'last resort' ? ['HEALTHY', LAST_RESORT] : [status, ''];
  const [service] = instanceId.split('.');
  const content = `${service} ${listed} ${generation} 9 m serving 127.0.0.1:80 ttl 2000${suffix}`;
  return { kind: 'put', instanceId, mark, content };
}

const registered = [put('web', 1, 'm', 'HEALTHY')];
const failed = [put('web', 1, 'silent', 'last resort')];
const next = put('next', 3, 'm', 'HEALTHY');
const peer = put('web.2', 2, 'm', 'HEALTHY');
const down = (instanceId: string, mark = 'checks_failed'): ChangeRecord =>
  put(instanceId, 1, mark, 'UNHEALTHY');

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
  [
    'left its service without traffic',
    [[peer], [down('web.2', 'silent')], [down('web', 'silent')]],
  ],
  [
    'left its service without traffic',
    [[peer], [down('web.2')], [down('web.2', '')], [down('web')]],
  ],
  ['expired while it was in use', [failed, [removeRecord('web', 'ttl_expired')]]],
  ['has the address of a last resort', [failed, [next]]],
] as const)('reports an instance that %s (G27)', ([text, groups]) => {
  const { violations } = check(registered, ...groups);
  expect(violations.map(({ evidence }) => evidence)).toEqual([expect.stringContaining(text)]);
});

test('reports two instances that fail in one revision without a last resort (G27)', () => {
  expect(check(registered, [peer], [down('web'), down('web.2')]).violations).toHaveLength(2);
});

test.for([
  ['is the only one', []],
  ['has a peer that never was healthy', [[put('web.2', 2, 'm', 'STARTING')], [down('web.2')]]],
  ['has a peer that is gone', [[peer], [down('web.2')], [removeRecord('web.2', 'm')]]],
  ['has a superseded peer', [[peer], [down('web.2')], [down('web.2', 'address_reused')]]],
  ['fails with another service', [[put('db', 2, 'm', 'HEALTHY')], [down('db')]]],
] as const)('expects no last resort of an instance that %s', ([, groups]) => {
  expect(check(registered, ...groups, [down('web')]).violations).toEqual([]);
});
