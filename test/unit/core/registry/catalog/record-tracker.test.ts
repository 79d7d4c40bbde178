// The dirty set, from which the state store is written.
import { expect, test } from 'vitest';
import { deregister, register, sessionOf } from '../fixtures.ts';

test('an instance is dirty once, with its last value, however often it is written', () => {
  const { apply, registry } = sessionOf();
  apply(register({ instanceId: 'a' }));
  apply(register({ instanceId: 'a', namespace: 'other' }));
  apply(deregister('a'));
  apply(register({ instanceId: 'a', port: 1 }));
  apply(register({ instanceId: 'a', port: 2 }));
  apply(deregister('a'));

  expect(registry.dirtyCount).toBe(2);
  expect(registry.takeDirty()).toEqual([
    { key: 'i/default/a', value: undefined },
    { key: 'i/other/a', value: expect.any(Uint8Array) },
  ]);
  expect(registry.dirtyCount).toBe(0);
  expect(registry.takeDirty()).toEqual([]);
});
