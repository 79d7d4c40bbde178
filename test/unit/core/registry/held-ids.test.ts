// A live instance holds its id against other services, from command level 23.
import { expect, test } from 'vitest';
import type { CommandBody } from '../../../../src/core/registry/index.ts';
import { SERVICE_ID_LEVEL } from '../../../../src/shared/model/levels/command-levels.ts';
import { deregister, register, rev, sessionOf } from './fixtures.ts';

type Fields = Parameters<typeof register>[0];

const as = (serviceName: string, fields: Partial<Fields> = {}) =>
  register({ instanceId: 'web-4', serviceName, ...fields }) as CommandBody & { kind: 'register' };
const ofAgent = (agent: string): Partial<Fields> => ({
  ttlMs: 0,
  origin: { source: 'agent', agent, details: '' },
});

function withBilling(fields: Partial<Fields> = {}, level = SERVICE_ID_LEVEL) {
  const session = sessionOf({}, undefined, level);
  const { revision } = session.apply(as('billing', fields)).result;
  return { apply: (body: CommandBody) => session.apply(body).result, generation: revision };
}

test('another service is rejected, also in a batch, and nothing changes', () => {
  const { apply, generation } = withBilling();
  const items = [as('mail', { instanceId: 'free' }).item, as('mail').item];
  const taken = { kind: 'taken', revision: generation, holder: { serviceName: 'billing' } };
  expect(apply(as('mail'))).toMatchObject(taken);
  expect(apply({ kind: 'registerBatch', items })).toMatchObject(taken);
});

test('the same service replaces the instance', () => {
  expect(withBilling().apply(as('billing', { port: 99 })).kind).toBe('registered');
});

test('the id moves with its generation, or after a deregistration', () => {
  const { apply, generation } = withBilling();
  expect(apply({ ...as('mail'), ifGeneration: rev(generation) }).kind).toBe('registered');
  apply(deregister('web-4'));
  expect(apply(as('billing')).kind).toBe('registered');
});

test('only its own agent renames an instance', () => {
  const { apply } = withBilling(ofAgent('a'));
  expect(apply(as('mail', ofAgent('b'))).kind).toBe('taken');
  expect(apply(as('mail', ofAgent('a'))).kind).toBe('registered');
});

test('at the previous level, the id is taken over', () => {
  expect(withBilling({}, SERVICE_ID_LEVEL - 1).apply(as('mail')).kind).toBe('registered');
});
