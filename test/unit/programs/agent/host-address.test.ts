// The choice of the host's address.
import { expect, test } from 'vitest';
import { parseAddressTemplate } from '../../../../src/programs/agent/address-template.ts';
import { hostAddress } from '../../../../src/programs/agent/host-address.ts';

const INTERFACES = [
  ['lo', '127.0.0.1'],
  ['docker0', '172.17.0.1'],
  ['eth0', '10.0.0.7'],
  ['eth1', 'fe80::1'],
  ['eth1', 'fd00::7'],
  ['eth1', '192.168.1.7'],
  ['wan', '203.0.113.7'],
] as const;
const network = (routed = '10.0.0.7') => ({
  interfaces: () => INTERFACES.map(([name, address]) => ({ name, address })),
  routeAddress: async () => routed,
});

test.each([
  ['GetInterfaceIP "eth1"', '192.168.1.7'],
  ['GetInterfaceIP `eth2`', undefined],
  ['GetPrivateIP', '10.0.0.7'],
  ['GetPublicIP', '203.0.113.7'],
  ['GetPrivateInterfaces | include "network" "192.168.0.0/16" | attr "address"', '192.168.1.7'],
  ['GetAllInterfaces | exclude "name" "^(lo|eth|wan)" | limit 1 | attr "address"', '172.17.0.1'],
  ['GetAllInterfaces | include "type" "IPv6" | attr "address"', 'fd00::7'],
])('{{ %s }} is %s', async (template, address) => {
  expect(await hostAddress(network(), `{{ ${template} }}`)).toBe(address);
});

test.each(['sort "size"', 'include "name" "("', 'include "network" "x"', 'include "rfc" "1918"'])(
  'a template with %s is not supported',
  (stage) => {
    expect(
      parseAddressTemplate(`{{ GetAllInterfaces | ${stage} | attr "address" }}`),
    ).toBeUndefined();
  },
);

test('neither a new route nor the loss of all routes changes the address', async () => {
  expect(await hostAddress(network(), undefined, '192.168.1.7')).toBe('192.168.1.7');
  expect(await hostAddress(network('127.0.0.1'), undefined, '10.0.0.6')).toBe('10.0.0.6');
});
