// The limits that keep one namespace from exhausting the cluster with service definitions.
import { expect, test } from 'vitest';
import { definitionProblems } from '../../../../../src/core/node/status/definition-problems.ts';
import { PORT_SHARES_LEVEL } from '../../../../../src/shared/model/levels/replay-levels.ts';
import type { CommandBody, Definition } from '../../../../../src/core/registry/index.ts';
import { sessionOf } from '../fixtures.ts';
import { finish, followUp, newSession, put, subset } from './definition-fixture.ts';
import { batch, inShop, leave, padding, range, Tenants } from './tenant-fixture.ts';

const selector = inShop({ tags: ['web'] });
const large = () => ({ tags: ['web', padding(14)] });
const problems = ({ registry }: Tenants): string => definitionProblems(registry).join('');
const protection = { isOn: true, lastResortMs: 0 };
const undefine = (name: string): CommandBody => ({
  kind: 'deleteDefinition',
  namespace: 'shop',
  name,
});

function defineAll(tenants: Tenants, count: number, fields: Partial<Definition>): string[] {
  return range(count).map((at) => tenants.define({ name: `s${at}`, ...fields }).kind);
}

const emptyServices = (tenants: Tenants, count: number): number =>
  range(count).filter((at) => tenants.healthy(`s${at}`) === 0).length;

test('the copies for min_healthy have a total bound, beyond which a put is rejected', () => {
  const tenants = new Tenants(1000);
  const { definitions } = tenants.registry;
  tenants.write(batch(1000, () => ({ tags: [padding(12)] })));
  const greedy = { failover: ['web'], minHealthy: 1000 };
  expect(defineAll(tenants, 6, greedy).lastIndexOf('definitionWritten')).toBe(3);
  expect(definitions.used).toBe(52_000);
  expect(tenants.define({ name: 'more', ...greedy })).toMatchObject({ why: 'capacity' });
  expect(tenants.failoverOfBank()).toBe(20);
  for (const fields of [
    { name: 'web', protection },
    { name: 's0', ...greedy, protection, split: [subset('v2', 1)] },
    { name: 's0', ...greedy, minHealthy: 5 },
  ])
    expect(tenants.define(fields).kind).toBe('definitionWritten');
});

test('a service that waits for the reserve gets it when it is free', () => {
  const tenants = new Tenants(1000);
  defineAll(tenants, 5, { failover: ['web'], minHealthy: 1000 });
  tenants.write(batch(1000, () => ({ tags: [padding(12)] })));
  expect(tenants.registry.definitions.incomplete()).toHaveLength(5);
  tenants.write(undefine('s0'));
  expect(range(4).map((at) => tenants.healthy(`s${at + 1}`))).toEqual([1000, 1000, 1000, 1000]);
});

test('the shares of services that are defined one by one end at twice the limit', () => {
  const tenants = new Tenants(1000);
  tenants.write(batch(1000));
  expect(new Set(defineAll(tenants, 100, { failover: ['web'] }))).toEqual(
    new Set(['definitionWritten']),
  );
  expect(tenants.registry.definitions.used).toBeLessThanOrEqual(2 * 1000 + 100);
  expect([emptyServices(tenants, 100), tenants.failoverOfBank()]).toEqual([0, 20]);
});

test('instances that grow do not take their copies past the limits', () => {
  const tenants = new Tenants(5000);
  tenants.write(batch(50, () => ({ tags: ['web'] })));
  defineAll(tenants, 100, { selector });
  tenants.write(batch(50, large));
  expect(tenants.registry.definitions.used).toBeLessThanOrEqual(2 * 5000 + 50_000 + 15 * 100);
  expect(emptyServices(tenants, 100)).toBe(0);
});

test('the fan-out of an instance is limited, and further instances serve the other services', () => {
  const tenants = new Tenants(250_000);
  const copies = (id: string): number => tenants.registry.definitions.copiesOf('shop', id).length;
  defineAll(tenants, 700, { selector });
  tenants.write(batch(1, () => ({ tags: ['web'] })));
  expect(copies('i0')).toBe(700);
  tenants.write(batch(1, large));
  expect([copies('i0'), emptyServices(tenants, 700)]).toEqual([500, 200]);
  expect(problems(tenants)).toContain('and 195 more without a copy or weight: too many services');
  const waiting = tenants.registry.definitions.incomplete();
  const served = range(700).find((at) => !waiting.includes(`shop/s${at}`));
  tenants.write(undefine(`s${served}`));
  expect([copies('i0'), tenants.registry.definitions.incomplete().length]).toEqual([500, 199]);
  tenants.write(batch(2, large));
  expect(emptyServices(tenants, 700)).toBe(1);
  expect(tenants.largestEntry).toBeLessThan(11_000);
});

test('a service fails over to the next source if the first is at its fan-out limit', () => {
  const tenants = new Tenants(250_000);
  tenants.write(batch(2, (at) => ({ ...large(), serviceName: at === 0 ? 'web' : 'spare' })));
  defineAll(tenants, 600, { failover: ['web', 'spare'] });
  expect(emptyServices(tenants, 600)).toBe(0);
});

test('copies that were stored before the fan-out limit stay', () => {
  const tenants = new Tenants(250_000, PORT_SHARES_LEVEL);
  tenants.write(batch(1, large));
  defineAll(tenants, 600, { selector });
  tenants.registry.raiseLevel(PORT_SHARES_LEVEL + 1);
  tenants.write(batch(1, () => ({ ...large(), weight: 5 })));
  expect(emptyServices(tenants, 600)).toBe(0);
});

test('one namespace may have 10,000 definitions, the status warns, and another keeps a share', () => {
  const tenants = new Tenants(250_000);
  expect(defineAll(tenants, 10_001, { selector }).indexOf('definitionRejected')).toBe(10_000);
  expect(problems(tenants)).toContain('namespace shop (10000 of 10000 definitions)');
  expect(tenants.failoverOfBank()).toBe(20);
  expect(tenants.define({ name: 's0', selector, protection }).kind).toBe('definitionWritten');
  expect(problems(tenants)).not.toContain('bank');
});

test('the size of the rules of a namespace is limited', () => {
  const tenants = new Tenants(250_000);
  const tags = range(64).map(String);
  const split = range(8).map(() => ({ selector: inShop({ tags }), percent: 1 }));
  defineAll(tenants, 520, { split });
  expect(tenants.define({ name: 'more', split })).toMatchObject({ why: 'size' });
  expect(problems(tenants)).toContain('bytes)');
  for (const fields of [{ name: 'more' }, { name: 's0', split }])
    expect(tenants.define({ ...fields, protection }).kind).toBe('definitionWritten');
  expect(tenants.failoverOfBank()).toBe(20);
});

test('a replica that has restarted stops its work at the same point', () => {
  const session = newSession();
  for (const at of range(700))
    session.apply(put(session.registry, { namespace: 'shop', name: `s${at}`, selector }));
  const starting = batch(300, (at) => ({
    instanceId: `n${at}`,
    tags: ['web'],
    lifecycle: 'starting',
  }));
  for (const body of [batch(1, large), starting, batch(3, large), leave('i0')]) {
    const replica = sessionOf({}, session.contents());
    const apply = (one: CommandBody): void => {
      expect(replica.apply(one).result).toEqual(session.apply(one).result);
    };
    apply(body);
    for (const _ of range(3)) apply(followUp(session.registry, 2000) ?? leave('none'));
    expect(replica.registry.meta()).toEqual(session.registry.meta());
  }
});

test.for(['kept', 'put', 'deleted'] as const)(
  'services without a mark get their copies after a restart, if the flagged definition is %s',
  (action) => {
    const session = newSession();
    const define = (name: string) => put(session.registry, { namespace: 'shop', name, selector });
    for (const at of range(480)) session.apply(define(`s${1000 + at}`));
    session.apply(batch(1, large));
    // 100 services have a copy and 250 a mark, so the next one has the flag.
    if (action !== 'kept') session.apply(action === 'put' ? define('s1350') : undefine('s1350'));
    const replica = sessionOf({}, session.contents());
    for (const one of [session, replica]) {
      expect(one.registry.definitions.copiesIn('shop', 's1479')).toBe(0);
      finish(one, 250_000);
      const { definitions } = one.registry;
      expect(definitions.copiesOf('shop', 'i0')).toHaveLength(action === 'deleted' ? 479 : 480);
      expect(definitions.incomplete()).toEqual([]);
    }
  },
);
