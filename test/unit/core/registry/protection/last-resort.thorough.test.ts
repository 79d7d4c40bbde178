// G27: the last instances of a protected service stay in use.
import { expect, test } from 'vitest';
import { TTL_EXPIRED } from '../../../../../src/shared/model/health/condition.ts';
import { DEFAULT_LAST_RESORT_MS } from '../../../../../src/shared/model/health/protection.ts';
import { decodeInstance } from '../../../../../src/core/registry/index.ts';
import { label, subset } from '../definitions/definition-fixture.ts';
import {
  checkOf,
  deregister,
  register,
  registerBatch,
  report,
  reportedCheck,
  selectorOf,
  sessionOf,
  setStatus,
  verdict,
  verdicts,
} from '../fixtures.ts';
import { Protected, TTL_MS } from './protection-fixture.ts';

/** a, b and c have missed their heartbeats one after another. */
function outage(): Protected {
  const web = new Protected();
  web.add('a b c');
  for (const id of ['a', 'b', 'c']) {
    web.advance(3000);
    web.miss(id);
  }
  return web;
}

test('instances that fail within one TTL of the last return in the revision of its failure', () => {
  const web = new Protected();
  web.add('old a b');
  web.miss('old');
  web.advance(TTL_MS);
  web.miss('a');
  web.advance(1);
  expect(web.serving()).toBe('b');
  web.applyOne(web.missedTtl(['b']));
  expect(web.serving()).toBe('a* b*');
  const reasons = web.session.groups.at(-1)?.changes.map(({ reason }) => reason);
  expect(reasons).toEqual(['silent', 'last_resort']);
  const encoded = web.registry.get('default', 'a')?.encoded ?? Buffer.alloc(0);
  expect(Buffer.from(encoded).includes('last_resort')).toBe(true);
  expect(decodeInstance(encoded).status).toBe('healthy');
});

test('an unprotected service loses its last instance, and a definition overrides the default', () => {
  const web = new Protected();
  web.add('a');
  web.define({ protection: { isOn: false, lastResortMs: 0 } });
  web.miss('a');
  expect(web.serving()).toBe('');
  web.beat('a');
  web.apply({ kind: 'setProtection', isOn: false, lastResortMs: 0 });
  web.define({ protection: { isOn: true, lastResortMs: 0 } });
  // A client that does not know the field keeps it, whether it puts or deletes.
  web.define({ failover: ['west'] });
  web.apply({ kind: 'deleteDefinition', namespace: 'default', name: 'web', ifVersion: 3 });
  web.miss('a');
  expect(web.serving()).toBe('a*');
});

test('it ends at its time limit, also after a restart, and does not begin again', () => {
  const first = outage();
  for (const web of [first, new Protected(sessionOf({}, first.session.contents()))]) {
    web.advance(DEFAULT_LAST_RESORT_MS - 1);
    expect(web.serving()).toBe('a* b* c*');
    web.advance(1);
    expect(web.serving()).toBe('');
    web.advance(TTL_MS + 1);
    expect([...web.session.contents().records].filter(({ key }) => key[0] === 'l')).toEqual([]);
  }
});

test('an operator ends it for these failures, but not for later ones', () => {
  const web = outage();
  expect(web.apply({ kind: 'endLastResort', namespace: 'default', name: 'web' })).toMatchObject({
    count: 1,
  });
  web.apply(deregister('a'));
  expect(web.serving()).toBe('');
  web.beat('b');
  web.advance(1);
  web.miss('b');
  expect(web.serving()).toContain('b*');
});

test('turning the default off ends it', () => {
  const web = outage();
  web.apply({ kind: 'setProtection', isOn: false, lastResortMs: 0 });
  expect(web.serving()).toBe('');
});

test('after the first recovery the others stay for one TTL, and generations stay', () => {
  const web = outage();
  web.advance(60_000);
  web.beat('b');
  web.advance(TTL_MS - 1);
  web.beat('c');
  expect(web.serving()).toBe('a* b c');
  web.advance(1);
  expect(web.serving()).toBe('b c');
  expect(web.registry.get('default', 'b')?.generation).toBe(2);
});

test('a recovery that fails again leaves all in use', () => {
  const web = outage();
  web.beat('b');
  web.advance(TTL_MS / 2);
  web.miss('b');
  web.advance(2 * TTL_MS);
  expect(web.serving()).toBe('a* b* c*');
});

test('a new instance ends it at once', () => {
  const web = outage();
  web.add('new');
  expect(web.serving()).toBe('new');
});

test.for([
  ['a deregistration', deregister('a')],
  ['a drain', setStatus('a', { lifecycle: 'draining' })],
  ['starting', setStatus('a', { lifecycle: 'starting' })],
  ['maintenance', setStatus('a', { maintenance: true })],
] as const)('it does not override %s', ([, command]) => {
  const web = outage();
  web.apply(command);
  expect(web.serving()).toBe('b* c*');
});

test('failed probes count, but not those of an instance that never passed', () => {
  const web = new Protected();
  web.add('a b never', { checks: [checkOf('tcp')] });
  for (const id of ['a', 'b']) web.probe(id, 'healthy');
  for (const id of ['never', 'a', 'b']) web.probe(id, 'unhealthy');
  expect(web.serving()).toBe('a* b*');
  const update = { serviceName: 'web', port: 1, checks: [checkOf('tcp')], tags: ['new'] };
  web.apply(register({ instanceId: 'a', ...update }));
  expect(web.serving()).toBe('a* b*');
});

test('a changed check keeps its result, so a wrong one leads to a last resort', () => {
  const web = new Protected();
  const withCheck = (port: number): string => {
    const checks = [checkOf('tcp', { target: { kind: 'tcp', port } })];
    web.apply(register({ serviceName: 'web', instanceId: 'a', checks }));
    return web.serving();
  };
  withCheck(1);
  web.probe('a', 'healthy');
  expect(withCheck(2)).toBe('a');
  web.probe('a', 'unhealthy');
  expect(withCheck(1)).toBe('a*');
  web.probe('a', 'healthy');
  web.apply({ kind: 'setProtection', isOn: false, lastResortMs: 0 });
  expect(withCheck(2)).toBe('');
});

test('a new time limit applies to a last resort that has begun', () => {
  const web = outage();
  web.apply({ kind: 'setProtection', isOn: true, lastResortMs: 2 * DEFAULT_LAST_RESORT_MS });
  web.advance(DEFAULT_LAST_RESORT_MS);
  expect(web.serving()).toBe('a* b* c*');
  web.define({ protection: { isOn: true, lastResortMs: 1000 } });
  expect(web.serving()).toBe('');
});

test('an expired check TTL counts, but not a failure that the instance reports', () => {
  const web = new Protected();
  web.add('a b c', { checks: [reportedCheck('up', 5000, { initialStatus: 'healthy' })] });
  web.apply(report('a', 'up', 'unhealthy', 'disk full'));
  const expired = { check: 'up', output: TTL_EXPIRED, connection: 'open' } as const;
  web.apply(verdicts(verdict('b', 2, 'unhealthy', expired), verdict('c', 3, 'unhealthy', expired)));
  expect(web.serving()).toBe('b* c*');
  web.apply(report('b', 'up', 'unhealthy', 'disk full'));
  expect(web.serving()).toBe('c*');
});

test('failover comes first, and a share of 0% is never overridden', () => {
  const web = new Protected();
  web.add('a', { version: 'v1' });
  web.add('dark', { version: 'v2' });
  web.add('w', { serviceName: 'west' });
  web.define({ split: [subset('v2', 0)], failover: ['west'] });
  web.miss('a dark');
  expect(web.serving()).toMatch(/^w[^ *]+$/);
  web.miss('w');
  expect([web.serving(), web.serving('west')]).toEqual(['a*', 'w*']);
  web.beat('w');
  expect(web.serving()).toMatch(/^w[^ *]+$/);
});

test('time alone does not fail over to a candidate that has no share in its own service', () => {
  const web = new Protected();
  web.add('old', { serviceName: 'west', version: 'v1' });
  web.add('dark', { serviceName: 'west' });
  web.define({ name: 'west', split: [subset('v1', 100)] });
  web.define({ split: [subset('v1', 0)], failover: ['west'] });
  expect([web.serving(), web.serving('west')]).toEqual(['', 'old']);
  web.miss('old dark');
  web.find('dark', 'accepts');
  web.advance(TTL_MS + 1);
  expect([web.serving(), web.serving('west')]).toEqual(['', 'old*']);
});

test('a service that selects some instances of another has a last resort of its own', () => {
  const web = new Protected();
  web.add('a', { serviceName: 'pool', ...label('x') });
  web.add('b', { serviceName: 'pool' });
  web.define({ selector: selectorOf(label('x')) });
  web.miss('a');
  expect([web.serving(), web.serving('pool')]).toEqual([expect.stringMatching(/^a\S+\*$/), 'b']);
});

test.for(['before', 'after'])(
  'an address that another service takes %s the failure is not used',
  (when) => {
    const web = new Protected();
    web.add('a b');
    web.add('same-process', { serviceName: 'admin', port: 2 });
    web.advance(2 * TTL_MS);
    const take = (): void => web.add('other', { serviceName: 'db', port: 1 });
    if (when === 'before') take();
    web.miss('a b');
    if (when === 'after') take();
    expect(web.serving()).toBe('b*');
  },
);

test('a large service is never empty, and takes several entries', () => {
  const web = new Protected();
  const ids = Array.from({ length: 1000 }, (_, at) => `i${at}`);
  const items = ids.map((instanceId, at) => ({ instanceId, serviceName: 'web', port: 1 + at }));
  web.apply(registerBatch(...items));
  web.apply(web.missedTtl(ids.slice(1)));
  web.applyOne(web.missedTtl(ids.slice(0, 1)));
  const { protection } = web.registry;
  expect(protection.lastResortsIn('default', 'web')).toBe(500);
  web.advance(0);
  expect(protection.lastResortsIn('default', 'web')).toBe(1000);
  web.advance(DEFAULT_LAST_RESORT_MS);
  expect(web.serving()).toBe('');
});
