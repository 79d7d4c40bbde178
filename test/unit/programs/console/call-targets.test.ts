// The names and addresses that the console offers for calling a service.
import { expect, test } from 'vitest';
import {
  callTargets,
  hostNameWarning,
} from '../../../../src/programs/console/model/call-targets.ts';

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

test('warns of the instances that DNS and xDS omit', () => {
  expect(hostNameWarning(['10.0.0.1', 'fd00::1'])).toBe('');
  expect(hostNameWarning(['10.0.0.1', 'web', '1.example'])).toContain('(2 of 3)');
});
