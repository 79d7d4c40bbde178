// IP addresses as RDATA.
import { expect, test } from 'vitest';
import { addressBytes } from '../../../../src/integrations/dns/address-bytes.ts';

test.for([
  ['::ffff:10.0.0.1', '0a000001'],
  ['0:0:0:0:0:FFFF:a00:1', '0a000001'],
  ['1::ffff:a00:1', '00010000000000000000ffff0a000001'],
  ['::10.0.0.1', '0000000000000000000000000a000001'],
  ['fe80::1%br-0', 'fe800000000000000000000000000001'],
  ['010.0.0.1', undefined],
  ['10.1', undefined],
] as const)('%s is %s', ([host, hex]) => {
  expect(addressBytes(host)?.toString('hex')).toBe(hex);
});
