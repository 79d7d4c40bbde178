// The host names by which a request chooses its service.
import { expect, test } from 'vitest';
import { parseHost } from '../../../../src/programs/proxy/discovery/host-names.ts';

test.each([
  ['payment', undefined],
  ['Payment.:8000', undefined],
  ['payment:', undefined],
  ['payment.rollcall.internal', undefined],
  ['payment.localhost:8000', undefined],
  ['payment.shop.rollcall.internal.', 'shop'],
  ['PAYMENT.Shop.localhost', 'shop'],
  ['payment.svc.rollcall.internal', 'svc'],
  ['payment.shop.svc.cluster.local:80', 'shop'],
  ['payment.shop.svc.rollcall.internal', 'shop'],
  ['payment.virtual.shop.svc.cluster.local', 'shop'],
  ['payment.virtual.svc.cluster.local', 'virtual'],
  ['payment.service.consul', 'default'],
])('%s names payment in the namespace %s', (host, namespace) => {
  expect(parseHost(host)).toMatchObject({ service: 'payment', namespace });
});

test.each([
  '',
  '.',
  '127.0.0.1:8000',
  '[::1]:8000',
  'example.com',
  'payment.shop',
  'rollcall.internal',
  'a.b.c.localhost',
  'payment..localhost',
  'pay_ment',
  '-payment',
  'payment.-.localhost',
  'payment:http',
  'payment, other',
  '*',
  'v1.payment.service.consul',
  'a'.repeat(64),
  `payment.shop.svc.${'a'.repeat(250)}`,
])('"%s" names no service', (host) => {
  expect(parseHost(host)).toBeUndefined();
});
