// G27: a last resort follows probes, later registrations at its address, and the rank in its source.
import { expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { LAST_RESORT_KEY } from '../../../../../src/shared/model/mirror/mirror-status.ts';
import { DEFAULT_LAST_RESORT_MS } from '../../../../../src/shared/model/health/protection.ts';
import { SERVICE_ID_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import {
  HELD_ID_LEVEL,
  PROTECTION_LEVEL,
} from '../../../../../src/shared/model/levels/replay-levels.ts';
import { describeDiff } from '../../../../../src/core/explain/difference.ts';
import type { CommandBody } from '../../../../../src/core/registry/index.ts';
import { subset } from '../definitions/definition-fixture.ts';
import { checkOf, deregister, type ItemFields, register, sessionOf, silence } from '../fixtures.ts';
import { Protected, TTL_MS } from '../protection/protection-fixture.ts';

function silent(ids: string, healthy?: string): Protected {
  const web = new Protected();
  web.add(ids);
  if (healthy !== undefined) web.add(healthy);
  web.miss(ids);
  return web;
}

function atLevel20(): Protected {
  const session = sessionOf();
  session.registry.raiseLevel(PROTECTION_LEVEL);
  const web = new Protected(session);
  web.apply({ kind: 'setProtection', isOn: true, lastResortMs: 0 });
  return web;
}

test('a candidate that accepts outranks those that do not, but not one without a probe', () => {
  const web = silent('a b c d');
  web.find('a', 'refuses');
  web.find('b', 'unknown');
  expect(web.serving()).toBe('a* b* c* d*');
  web.find('c', 'accepts');
  expect(web.serving()).toBe('c* d*');
  web.find('c', 'refuses');
  expect(web.serving()).toBe('a* b* d*');
});

test('an address that accepts after a refusal is not used again without a heartbeat', () => {
  const web = silent('a');
  for (const finding of ['refuses', 'unknown', 'accepts', 'accepts'] as const)
    web.find('a', finding);
  expect(web.serving()).toBe('');
  web.beat('a');
  web.advance(1);
  web.miss('a');
  expect(web.serving()).toBe('a*');
});

test.for<[string, ItemFields, string]>([
  ['counts after a check of that port', { checks: [checkOf('tcp')] }, ''],
  ['does not count while heartbeats arrive', { checks: [checkOf('tcp')], ttlMs: TTL_MS }, 'a*'],
  [
    'does not count after a check of another port',
    { checks: [checkOf('tcp', { target: { kind: 'tcp', port: 99 } })] },
    'a*',
  ],
])('a refusal %s', ([, fields, expected]) => {
  const web = new Protected();
  web.add('a', { ttlMs: 0, ...fields });
  web.probe('a', 'healthy');
  web.probe('a', 'unhealthy');
  web.find('a', 'refuses');
  expect(web.serving()).toBe(expected);
});

test('instances that refuse connections do not stay for a recovery', () => {
  const web = silent('a b c');
  web.find('a b', 'refuses');
  web.find('c', 'unknown');
  web.beat('a');
  expect(web.serving()).toBe('a c*');
});

test('running candidates return after a rollback and a restart, until the time limit', () => {
  const first = silent('a b');
  first.find('a b', 'accepts');
  first.add('new');
  first.advance(5 * TTL_MS);
  expect(first.serving()).toBe('new');
  const web = new Protected(sessionOf({}, first.session.contents()));
  web.apply(deregister('new'));
  expect(web.serving()).toBe('a* b*');
  first.advance(DEFAULT_LAST_RESORT_MS);
  first.apply(deregister('new'));
  expect(first.serving()).toBe('');
});

test.for([
  ['a b', 'z', 'a* b* z*', 1],
  ['a', 'z', 'z*', 0],
  ['a b', 'y z', 'y* z*', 0],
] as const)(
  'if %s fail long before %s, the last resort is %s',
  ([failed, rest, expected, degraded]) => {
    const web = silent(failed, rest);
    web.find(failed, 'accepts');
    web.advance(3 * TTL_MS);
    expect(web.registry.protection.degraded()).toHaveLength(degraded);
    web.miss(rest);
    expect(web.serving()).toBe(expected);
  },
);

test.for([
  ['skips an instance that has become a last resort', () => new Protected(), 'a*'],
  ['removes such an instance at level 20', atLevel20, ''],
] as const)('an expiry that is in flight %s', ([, create, expected]) => {
  const web = create();
  web.add('a b');
  web.miss('a');
  const { generation } = defined(web.registry.get('default', 'a'), 'a record');
  web.miss('b');
  web.find('b', 'accepts');
  web.apply(deregister('b'));
  expect(web.serving()).toBe('a*');
  web.apply({ kind: 'expire', items: [{ namespace: 'default', instanceId: 'a', generation }] });
  expect(web.serving()).toBe(expected);
});

test('running candidates do not return after an operator has ended their last resort', () => {
  const web = silent('a b c');
  web.find('a b c', 'accepts');
  web.apply({ kind: 'endLastResort', namespace: 'default', name: 'web' });
  web.advance(3 * TTL_MS);
  web.apply(deregister('c'));
  expect(web.serving()).toBe('');
  expect(
    [...web.registry.records()].filter((one) => web.registry.protection.mustKeep(one)),
  ).toEqual([]);
});

test.for([
  ['ends the last resort at once', () => new Protected(), 'a'],
  ['starts a recovery at level 20', atLevel20, 'a b*'],
] as const)('a former primary that takes over again %s', ([, create, expected]) => {
  const web = create();
  const timing = { intervalMs: 2000, timeoutMs: 10_000, failuresToUnhealthy: 1 };
  web.add('a b', { ttlMs: 0, checks: [checkOf('tcp', timing)] });
  web.probe('a', 'healthy');
  web.probe('b', 'unhealthy');
  for (const [from, to] of [
    ['a', 'b'],
    ['b', 'a'],
  ] as const) {
    web.advance(10_000);
    web.probe(from, 'unhealthy');
    web.probe(to, 'healthy');
  }
  expect(web.serving()).toBe(expected);
});

test.for<[string, ItemFields]>([
  ['a version at 0%', { port: 1, version: 'v2' }],
  ['a starting instance', { port: 1, lifecycle: 'starting' }],
  ['a named port', { serviceName: 'db', ports: new Map([['admin', 1]]) }],
  ['a main port at its named port', { serviceName: 'db', port: 77 }],
])('%s supersedes a record before or after its failure, from level 21', ([, fields]) => {
  for (const isBefore of [true, false]) {
    const served = [new Protected(), atLevel20()].map((web) => {
      web.add('a', { version: 'v1', ports: new Map([['grpc', 77]]) });
      web.define({ split: [subset('v2', 0)] });
      if (isBefore) web.add('other', fields);
      web.miss('a');
      if (!isBefore) web.add('other', fields);
      return web.serving();
    });
    expect(served).toEqual(['', 'a*']);
  }
});

test('a record that has missed its TTL does not hold its id, from level 21', () => {
  const claim = { ...register({ serviceName: 'web', instanceId: 'a', port: 99 }), ifAbsent: true };
  const results = [new Protected(), atLevel20()].map((web) => {
    web.add('a');
    expect(web.apply(claim as CommandBody).kind).toBe('taken');
    web.miss('a');
    return web.apply(claim as CommandBody).kind;
  });
  expect(results).toEqual(['registered', 'taken']);
});

test('a record that the expiry brake keeps does not hold its id, from level 22', () => {
  const claim = { ...register({ instanceId: 'a', port: 99 }), ifAbsent: true } as CommandBody;
  const results = [HELD_ID_LEVEL, HELD_ID_LEVEL - 1].map((level) => {
    const session = sessionOf({}, undefined, level);
    session.apply(register({ instanceId: 'a' }));
    expect(session.apply(claim).result.kind).toBe('taken');
    session.apply(silence(['a', 1, true]));
    return session.apply(claim).result.kind;
  });
  expect(results).toEqual(['registered', 'taken']);
});

test('an instance that has missed its TTL does not hold its id against another service', () => {
  const session = sessionOf({}, undefined, SERVICE_ID_LEVEL);
  const claim = register({ instanceId: 'a', serviceName: 'other' });
  session.apply(register({ instanceId: 'a' }));
  expect(session.apply(claim).result.kind).toBe('taken');
  session.apply(silence(['a', 1, true]));
  expect(session.apply(claim).result.kind).toBe('registered');
});

test.for([true, false])(
  'a mirrored last resort ranks below a healthy spare (protected: %s)',
  (isOn) => {
    const web = new Protected();
    web.apply({ kind: 'setProtection', isOn, lastResortMs: 0 });
    const west = { serviceName: 'west', port: 50 };
    web.add('west:w', west);
    web.add('s', { serviceName: 'spare' });
    web.define({ failover: ['west', 'spare'] });
    web.add('west:w', { ...west, metadata: new Map([[LAST_RESORT_KEY, 'true']]) });
    expect([web.serving(), web.serving('west')]).toEqual(['s@web', 'west:w*']);
    web.advance(3 * TTL_MS);
    web.apply(deregister('s'));
    expect(web.serving()).toBe('west:w@web*');
    web.miss('west:w');
    expect(web.serving('west')).toBe(isOn ? 'west:w*' : '');
    web.beat('west:w');
    expect(web.serving('west')).toBe('west:w*');
    web.add('west:w', west);
    expect(web.serving()).toBe('west:w@web');
  },
);

test('the history names the evidence, the expiry brake and a new registration', () => {
  const web = silent('a', 'b');
  web.find('a', 'refuses');
  web.advance(TTL_MS);
  web.miss('a');
  web.add('a', { port: 1, version: 'v2' });
  const changes = web.session.groups.slice(-3).flatMap((group) => group.changes);
  expect(changes.map(({ before, after }) => describeDiff(before, after))).toEqual([
    'refuses connections',
    'held by the expiry brake',
    expect.stringMatching(/^registered again, /),
  ]);
});
