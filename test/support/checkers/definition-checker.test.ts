// Tests the definition checker against results worked out from routing.proto (G22).
import { expect, test } from 'vitest';
import {
  definitionOf,
  portMap,
  subset,
} from '../../unit/core/registry/definitions/definition-fixture.ts';
import { bodyOf, selectorOf } from '../../unit/core/registry/fixtures.ts';
import {
  checkDefinitions,
  type ModelDefinition,
  type ModelInstance,
  resolveAll,
} from './definition-checker.ts';

const instance = (instanceId: string, fields: Partial<ModelInstance> = {}): ModelInstance => ({
  ...bodyOf({ instanceId, serviceName: 'web', version: 'v1' }),
  registeredWeight: 0,
  copyOf: '',
  status: 'healthy',
  generation: 1,
  ...fields,
});

const webOf = (definitions: readonly ModelDefinition[], ...registered: ModelInstance[]) =>
  resolveAll(definitions, registered)
    .filter(({ serviceName }) => serviceName === 'web')
    .map(({ instanceId, status, weight }) => `${instanceId} ${status} ${weight}`);

test('a subset shares its percentage by registered weight, and one at 0 % is STARTING', () => {
  const web = definitionOf({ split: [subset('v2', 10), subset('v3', 0)] });
  const canaries = [
    instance('b', { version: 'v2' }),
    instance('c', { version: 'v2', weight: 300 }),
  ];
  expect(webOf([web], instance('a'), ...canaries, instance('d', { version: 'v3' }))).toEqual([
    'a healthy 54000',
    'b healthy 1500',
    'c healthy 4500',
    'd starting 100',
  ]);
});

test('the other members serve only if no subset and no failover instance does', () => {
  const web = definitionOf({ split: [subset('v2', 100)], failover: ['west'] });
  const remote = instance('w', { serviceName: 'west', version: 'v2' });
  expect(webOf([web], instance('a'), remote)).toEqual(['a starting 100', 'w@web healthy 60000']);
  const west = definitionOf({ name: 'west', split: [subset('v2', 0)] });
  expect(webOf([web, west], instance('a'), remote)).toEqual(['a healthy 60000']);
});

test('a missing, extra or different copy and a wrong status are violations', () => {
  const ports = [portMap({ targetPort: 81 })];
  const web = definitionOf({ selector: selectorOf({ services: ['pods'] }), ports });
  const original = instance('a', { serviceName: 'pods' });
  const copy = instance('a@web', { copyOf: 'a', port: 81, ttlMs: 0 });
  const status = { healthy: 1, total: 1, copies: 1, activeFailover: [], splitHealthy: [] };
  const check = (copies: readonly ModelInstance[], healthy = 1): readonly string[] =>
    checkDefinitions({
      where: 'n1',
      definitions: [{ ...web, status: { ...status, healthy } }],
      registered: [original],
      seen: [original, ...copies],
    }).map(({ evidence }) => evidence);
  expect(check([copy])).toEqual([]);
  expect(check([])).toEqual(['n1: a@web is missing']);
  expect(check([copy, instance('b@web')])).toEqual(['n1: b@web must not exist']);
  expect(check([{ ...copy, port: 8080 }])).toEqual(['n1: a@web has port 8080, not 81']);
  expect(check([copy], 0)).toEqual([expect.stringContaining('web reports 0 of 1 healthy')]);
});
