// The names and addresses that the console offers for calling a service.
import { expect, test } from 'vitest';
import { callTargets } from '../../../../src/programs/console/model/call-targets.ts';

const summary = { service_name: 'cart', virtual_address: '127.74.0.9', virtual_port: 80 };

test('every target names the namespace', () => {
  expect(callTargets('shop', 'cart', 'corp.internal', summary)).toEqual([
    ['DNS name', 'cart.shop.svc.corp.internal'],
    ['Virtual address', '127.74.0.9:80'],
    ['Node SDK', "rollcall({ namespace: 'shop' }).service('cart')"],
    ['xDS target', 'xds:///cart.shop'],
  ]);
});

test('there is no DNS name without a DNS listener, and no address before its allocation', () => {
  expect(callTargets('default', 'cart', '', { ...summary, virtual_address: '' })).toEqual([
    ['Node SDK', "rollcall.service('cart')"],
    ['xDS target', 'xds:///cart'],
  ]);
});
