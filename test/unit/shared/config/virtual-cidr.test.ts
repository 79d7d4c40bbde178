// --virtual-cidr: accepted ranges, and the errors for the others.
import { expect, test } from 'vitest';
import { configOf } from './config-of.ts';

test('is read from any configuration source', () => {
  const virtualRange = { first: 0x0a_60_00_00, bits: 12 };
  expect(configOf({ 'virtual-cidr': ' 10.96.0.0/12 ' })).toMatchObject({ virtualRange });
  expect(configOf({}, { ROLLCALL_VIRTUAL_CIDR: '10.96.0.0/12' })).toMatchObject({ virtualRange });
  const file = 'virtual_cidr: 10.96.0.0/12\n';
  expect(configOf({ config: 'n1.yaml' }, {}, file)).toMatchObject({ virtualRange });
});

const form = 'use an IPv4 range, such as 127.64.0.0/12';
const sizes = 'use /8 to /28, such as 127.64.0.0/12';
const unused = 'use an unused range, such as 127.64.0.0/12';

test.for([
  ['127.70.1.2/12', 'does not start at a /12 boundary: use 127.64.0.0/12'],
  ['fd00::/64', `is IPv6: ${form}`],
  ['10.0.0.0', `is a single address: ${form}`],
  ['10.0.0.0/', `needs a prefix length of 0 to 32 after the slash: ${form}`],
  ['10.0.0.0/33', `needs a prefix length of 0 to 32 after the slash: ${form}`],
  ['10.96.0.0-10.96.9.9', `is not a valid range: ${form}`],
  ['', `is not a valid range: ${form}`],
  ['10.0.0.0/30', `has too few addresses (4): ${sizes}`],
  ['0.0.0.0/0', `has too many addresses: ${sizes}`],
  ['127.0.0.0/8', `contains the localhost addresses (127.0.0.0/16): ${unused}`],
  ['239.1.0.0/16', `contains multicast and reserved addresses (224.0.0.0/3): ${unused}`],
] as const)('rejects "%s" with a suggested fix', ([text, error]) => {
  expect(() => configOf({ 'virtual-cidr': text })).toThrow(
    `--virtual-cidr: ${error} (got "${text}")`,
  );
});

test('must not contain a node address, unless it is the default', () => {
  const members = 'n1=10.1.2.3:7401,n2=b:7401';
  expect(() => configOf({ 'virtual-cidr': '10.0.0.0/8', 'initial-members': members })).toThrow(
    '--virtual-cidr: contains 10.1.2.3, the address of a node: use a range that no machine uses',
  );
  expect(configOf({ 'listen-client': '127.64.0.1:7400' }).listenClient.host).toBe('127.64.0.1');
});
