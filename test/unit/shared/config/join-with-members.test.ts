// --join together with --initial-members on an empty node (docs/design/consensus.md).
import { expect, test } from 'vitest';
import { loadConfig, requireInitialMembers } from '../../../../src/shared/config/load-config.ts';
import { configOf } from './config-of.ts';

test.for([
  ['n1=a:7401', 'a:7400', true],
  ['n1=a:7401', 'b:7400', false],
  ['n1=a:7401,n2=b:7401', 'a:7400,b:7400', true],
  ['n1=a:7401,n2=b:7401', 'b:7400,c:7400,d:7400', false],
  ['n2=b:7401', 'b:7400,c:7400', true],
] as const)('n1 with the members %s may join %s: %s', ([listed, join, isAllowed]) => {
  const environment = {
    ROLLCALL_NODE_ID: 'n1',
    ROLLCALL_ADVERTISE_CLIENT: 'a:7400',
    ROLLCALL_INITIAL_MEMBERS: listed,
    ROLLCALL_JOIN: join,
  };
  const { config } = loadConfig({ flags: new Map(), environment, readFile: () => '' });
  const start = () => requireInitialMembers(config);
  if (isAllowed) expect(start()).toEqual([]);
  else expect(start).toThrow('remove --initial-members');
});

test.for<Record<string, string>>([
  {},
  { 'initial-members': 'n1=a:7401' },
  { 'initial-members': 'n1=a:7401,n2=b:7401', join: 'b:7400' },
])('a replica cannot start with %j', (flags) => {
  const config = configOf({ replica: 'true', ...flags });
  expect(() => requireInitialMembers(config)).toThrow(/^--replica: .* use --join/);
});

test('a replica may share the initial members of the voters', () => {
  const config = configOf({ replica: 'true', 'initial-members': 'n2=b:7401', join: 'b:7400' });
  expect(requireInitialMembers(config)).toEqual([]);
});
