// Filter expressions. The expected matches were recorded from Consul 1.7.3.
import { expect, test } from 'vitest';
import { compileFilter } from '../../../../../src/integrations/consul/format/filter/filter.ts';
import { HEALTH_ENTRY_SHAPE } from '../../../../../src/integrations/consul/format/filter/shapes.ts';
import { runSteps } from '../../../../../src/shared/scheduling/time-slicing.ts';

const serf = { Status: 'passing', ServiceTags: [] };
const ENTRIES = [
  {
    Service: { ID: 'w1', Port: 80, Tags: ['a', 'B'], Meta: { k: 'v', 'a-b': 'x' } },
    Checks: [serf, { Status: 'critical', ServiceTags: ['a', 'B'] }],
  },
  {
    Service: { ID: 'w2', Port: 81, TaggedAddresses: { lan_ipv4: { Port: 81 } } },
    Checks: [serf],
  },
];

async function matching(source: string, entries = ENTRIES): Promise<string> {
  const matches = (await compileFilter(source, HEALTH_ENTRY_SHAPE))();
  const found = entries.filter((entry) => runSteps(matches(entry)));
  return found.map(({ Service }) => Service.ID).join(' ');
}

test.each([
  ['Service.Meta.k != v', 'w2'],
  ['Service.Meta.k == ""', ''],
  ['v not in Service.Meta.k', 'w2'],
  ['Service.Meta.k not matches "v"', 'w2'],
  ['k in Service.Meta', 'w1'],
  ['Service.Meta not contains k', 'w2'],
  ['Service.Meta is empty', 'w2'],
  ['Service.Tags is empty', 'w2'],
  ['b in Service.Tags', ''],
  ['Checks.Status == critical', 'w1'],
  ['Checks.Status != critical', 'w1 w2'],
  ['not Checks.Status == critical', 'w2'],
  ['a not in Checks.ServiceTags', 'w1 w2'],
  ['Checks.ServiceTags is not empty', 'w1'],
  ['Service.Port == "0x50"', 'w1'],
  ['Service.ID contains "1"', 'w1'],
  ['Service.EnableTagOverride == false', 'w1 w2'],
  ['Service.Meta["a-b"] == `x`', 'w1'],
  ['Service.ID == w1 or Service.ID == w2 and Service.Port == 1', 'w1'],
  ['Service.ID == "w\\x31"', 'w1'],
  ['Service.Kind == ""', 'w1 w2'],
  ['Service.TaggedAddresses.lan_ipv4.Port != 81', 'w1'],
  ['not not Service.ID == w1', 'w1'],
])('%s matches "%s"', async (source, ids) => {
  expect(await matching(source)).toBe(ids);
});

// Consul 1.7.3 rejects `is empty` on strings. Later versions treat a missing key as empty.
test.each([
  ['Service.Meta.k is empty', 'w2'],
  ['Service.Meta.k is not empty', 'w1'],
  ['Service.TaggedAddresses.wan.Address is empty', 'w1 w2'],
])('with a missing key, %s matches "%s"', async (source, ids) => {
  expect(await matching(source)).toBe(ids);
});

test.each([
  ['service.ID == w1', 'Selector "service" is not valid'],
  ['Service.Meta.k.x == x', 'is not valid'],
  ['Service.constructor == x', 'is not valid'],
  ['Service.Tags == a', 'cannot be applied'],
  ['8 in Service.Port', 'cannot be applied'],
  ['Service.Port == 80.0', 'integer'],
  ['Service.ID == a-b', 'position 16'],
  ['Service.ID==w1 AND Service.Port==80', 'position 16'],
  ['Service.ID matches "("', 'matches: '],
  ['Service.ID matches `(a{20}){20}`', 'limit 256'],
  ['Service.ID matches `(?i)[B-\\x{1E942}]`', 'U+07FF'],
  [`${'('.repeat(40)}Service.ID == a${')'.repeat(40)}`, 'limit 32'],
  [`${'Service.ID == a or '.repeat(64)}Service.ID == a`, 'limit 64'],
  [' '.repeat(5000), 'limit 4096'],
])('invalid filter %#', async (source, problem) => {
  await expect(matching(source, [])).rejects.toThrow(problem);
});

test('matching does not backtrack, and stops at the work limit', async () => {
  const long = [{ Service: { ID: `${'a'.repeat(4000)}!` } }] as typeof ENTRIES;
  expect(await matching('Service.ID matches `^(a+)+$`', long)).toBe('');
  await expect(matching('Service.ID matches `(a?){100}b`', long)).rejects.toThrow('too expensive');
});
