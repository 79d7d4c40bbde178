// The guess of a caller's service reads only the instances at its address.
import { expect, test } from 'vitest';
import { viewOfScopes } from '../../../../../src/core/registry/index.ts';
import { newSession } from '../definitions/definition-fixture.ts';
import { deregister, register, registerBatch } from '../fixtures.ts';
import { withCost } from './with-cost.ts';

const WEB = { namespace: 'default', service: 'web' };
const ADDRESSES = new Set(['127.0.0.1', '127.0.0.2']);

function fleet(others: number, host: string) {
  const session = newSession();
  const items = Array.from({ length: others }, (_, at) => ({
    instanceId: `other-${at}`,
    serviceName: 'other',
    host,
    port: 2 + at,
  }));
  const web = { instanceId: 'web-1', serviceName: 'web', host: '::ffff:127.0.0.1', port: 1 };
  session.apply(registerBatch(web, ...items));
  return session;
}

test('only the first search reads the namespace, and later ones follow changes', () => {
  const { registry, apply } = fleet(1000, '127.0.0.9');
  const search = () => withCost(registry.servicesAt(ADDRESSES, undefined));
  expect(withCost(registry.servicesAt(new Set(), undefined)).cost).toBe(0);
  expect(search().cost).toBeGreaterThan(500);
  apply(register({ instanceId: 'cart-1', serviceName: 'cart', host: '127.0.0.1', port: 2 }));
  expect(search()).toEqual({ result: new Map([['127.0.0.1', undefined]]), cost: 0 });
  apply(deregister('cart-1'));
  expect(search()).toEqual({ result: new Map([['127.0.0.1', WEB]]), cost: 0 });
});

test('hidden instances at the address change neither the result nor the work', () => {
  const search = (hidden: number) =>
    withCost(fleet(hidden, '127.0.0.1').registry.servicesAt(ADDRESSES, viewOfScopes([WEB])));
  expect(search(0).result).toEqual(new Map([['127.0.0.1', WEB]]));
  expect(search(1000)).toEqual(search(0));
});
