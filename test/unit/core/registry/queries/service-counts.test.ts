// Which services get instance counts in the metrics, and in which order.
import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import { runSteps } from '../../../../../src/shared/scheduling/time-slicing.ts';
import { createRegistry, registryDefaults } from '../../../../../src/core/registry/index.ts';
import type { CommandBody, ServiceCounts } from '../../../../../src/core/registry/index.ts';
import { commandOf, deregister, register } from '../fixtures.ts';

function registryWith(services: readonly string[], level = NEWEST_LEVEL) {
  const registry = createRegistry(registryDefaults);
  const apply = (body: CommandBody): void => void registry.apply(commandOf(body));
  registry.raiseLevel(level);
  apply({ kind: 'allocateVirtualAddresses', range: { first: 0x7f400000, bits: 12 } });
  for (const name of services) apply(register({ serviceName: name, instanceId: name }));
  return { registry, apply };
}

const namesOf = ({ services }: ServiceCounts): string =>
  services.map(({ serviceName }) => serviceName).join(' ');

test('services without a healthy instance come first, and the rest is counted as omitted', () => {
  const { registry, apply } = registryWith(['b', 'a', 'x', 'y', 'c']);
  apply(register({ serviceName: 'z', instanceId: 'z', lifecycle: 'starting' }));
  apply(deregister('x'));
  apply(deregister('y'));
  const count = (limit: number) => runSteps(registry.countServices(limit));
  expect([6, 4, 2].map((limit) => [namesOf(count(limit)), count(limit).omitted])).toEqual([
    ['z y x a b c', 0],
    ['z y x a', 2],
    ['z y', 4],
  ]);
  expect(count(4).services).toMatchObject([
    { starting: 1, healthy: 0 },
    { starting: 0, healthy: 0, unhealthy: 0, draining: 0 },
    { healthy: 0 },
    { starting: 0, healthy: 1 },
  ]);
});

test('counts in steps, and lists a service once if it becomes empty meanwhile', () => {
  const names = Array.from({ length: 600 }, (_, at) => `s${1000 + at}`);
  const { registry, apply } = registryWith(names);
  const steps = registry.countServices(1000);
  expect(steps.next().done).toBe(false);
  apply(deregister('s1000'));
  apply(deregister('s1599'));
  const counts = runSteps(steps);
  expect(counts.services[0]).toMatchObject({ serviceName: 's1599', healthy: 0 });
  expect([namesOf(counts).split(' ').toSorted(), counts.omitted]).toEqual([names, 0]);
});

test('a retired service keeps its address, and is reported again after a registration', () => {
  const { registry, apply } = registryWith(['a', 'b']);
  const names = (): string => namesOf(runSteps(registry.countServices(10)));
  const address = registry.virtualIps.of('default', 'a');
  apply(deregister('a'));
  for (const name of ['a', 'b'])
    apply({ kind: 'retireService', namespace: 'default', name, definitionVersion: 0 });
  apply(deregister('b'));
  expect(names()).toBe('b');
  expect(registry.virtualIps.of('default', 'a')).toEqual(address);
  apply(register({ serviceName: 'a', instanceId: 'a' }));
  apply(deregister('a'));
  expect(names()).toBe('a b');
});

test.for([
  [19, undefined],
  [20, 'deregistered'],
] as const)('at level %i, the stored reason of the last removal is %s', ([level, reason]) => {
  const { registry, apply } = registryWith(['a'], level);
  apply(deregister('a'));
  const { services } = runSteps(registry.emptyServices(1, () => true));
  expect(services.map(({ lastInstance }) => lastInstance?.reason)).toEqual([reason]);
});

test('a diagnosis gets only the impaired services, across namespaces and steps', () => {
  const { registry, apply } = registryWith(Array.from({ length: 600 }, (_, at) => `s${1000 + at}`));
  apply(register({ serviceName: 's1256', instanceId: 'new', lifecycle: 'starting' }));
  apply(register({ namespace: 'shop', serviceName: 'a', instanceId: 'a', lifecycle: 'starting' }));
  apply(deregister('s1001'));
  expect(namesOf(runSteps(registry.impairedServices()))).toBe('a s1001 s1256');
});
