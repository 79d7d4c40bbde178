// G27, G30: which failed instances can be a last resort without a connection, and what a crash does.
import { expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { CONNECTION_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import { DEFAULT_LAST_RESORT_MS } from '../../../../../src/shared/model/health/protection.ts';
import { describeDiff } from '../../../../../src/core/explain/difference.ts';
import type { CommandBody, InstanceRecord } from '../../../../../src/core/registry/index.ts';
import { subset } from '../definitions/definition-fixture.ts';
import { deregister, sessionOf, setStatus } from '../fixtures.ts';
import { checked, Protected, TTL_MS } from './protection-fixture.ts';

const atLevel = (level: number): Protected => new Protected(sessionOf({}, undefined, level));

function unconnected(ids: string, web = new Protected()): Protected {
  web.isConnected = false;
  web.add(ids);
  web.miss(ids);
  return web;
}

const recordOf = (web: Protected, id: string): InstanceRecord =>
  defined(web.registry.get('default', id), 'a record');

const crash = (web: Protected, id: string): void => void web.apply(web.crashes([id]));

test.for([
  [CONNECTION_LEVEL, undefined, 'wouldEmpty'],
  [CONNECTION_LEVEL, false, 'definitionWritten'],
  [CONNECTION_LEVEL - 1, undefined, 'definitionWritten'],
] as const)('at level %i with the default %s, an empty split is %s', ([level, isOn, kind]) => {
  const web = atLevel(level);
  web.apply({ kind: 'setProtection', isOn, lastResortMs: 60_000 });
  web.add('a', { version: 'v1' });
  expect(web.define({ split: [subset('v1', 0)] }).kind).toBe(kind);
});

test('a lone instance without a connection is no last resort, from level 23', () => {
  const served = [CONNECTION_LEVEL, CONNECTION_LEVEL - 1].map((level) => {
    const web = atLevel(level);
    web.apply({ kind: 'setProtection', isOn: true, lastResortMs: 0 });
    unconnected('a', web).find('a', 'accepts');
    return web.serving();
  });
  expect(served).toEqual(['', 'a*']);
});

test.for([
  ['accepts', 'accepts', 'a* b*'],
  ['accepts', 'refuses', ''],
  ['accepts', 'unknown', ''],
  ['unknown', 'unknown', ''],
] as const)('two without a connection, of which one %s and one %s, leave "%s"', ([a, b, left]) => {
  const web = unconnected('a b');
  expect(web.serving()).toBe('a* b*');
  for (let round = 0; round < 2; round++) {
    web.find('a', a);
    web.find('b', b);
  }
  expect(web.serving()).toBe(left);
});

test('once two have accepted, one stays in use when the other is deregistered', () => {
  const web = unconnected('a b');
  web.find('a b', 'accepts');
  web.find('a b', 'accepts');
  web.apply(deregister('b'));
  expect(web.serving()).toBe('a*');
});

test('a lost connection does not count as the second instance of the probe in its command', () => {
  const web = unconnected('a b');
  web.isConnected = true;
  web.apply(web.connections(['a']));
  web.find('b', 'unknown');
  expect(web.serving()).toBe('a*');
  web.isConnected = false;
  const items = [...web.connections(['a']).items, ...web.findings(['a'], 'accepts').items];
  web.apply({ kind: 'recordChecks', items });
  expect(web.serving()).toBe('');
});

test('an instance that cannot be used alone does not outrank one with a connection', () => {
  const web = new Protected();
  web.add('a b c d');
  web.miss('a');
  web.isConnected = false;
  web.miss('b');
  web.find('a', 'unknown');
  web.find('b', 'accepts');
  for (const id of ['c', 'd']) web.apply(deregister(id));
  expect(web.serving()).toBe('a* b*');
});

test('the guard knows that an instance without a connection leaves with the second one', () => {
  const web = new Protected();
  web.isConnected = false;
  web.add('a', { version: 'v1' });
  web.add('b', { version: 'v2' });
  web.miss('a b');
  expect(web.apply(setStatus('a', { maintenance: true })).kind).toBe('wouldEmpty');
  expect(web.define({ split: [subset('v1', 0), subset('v2', 100)] }).kind).toBe('wouldEmpty');
  expect(web.serving()).toBe('a* b*');
});

test('instances without a connection and a port are no last resort, because none can be probed', () => {
  const web = new Protected();
  web.isConnected = false;
  web.add('a b', { port: 0 });
  web.miss('a b');
  expect(web.serving()).toBe('');
});

test.for([
  ['a', true, true],
  ['a', false, false],
  ['a b', false, true],
] as const)('of %s, with a connection: %s, a stays after its TTL: %s', ([ids, has, stays]) => {
  const web = new Protected();
  web.add(ids);
  expect(web.registry.protection.retains(recordOf(web, 'a'), has)).toBe(stays);
});

test('a first accepted probe after the time limit starts no second last resort', () => {
  const web = new Protected();
  web.add('a b c');
  web.miss('a b');
  web.find('a b', 'unknown');
  web.miss('c');
  web.advance(DEFAULT_LAST_RESORT_MS - 1000);
  web.beat('b c');
  web.miss('b c');
  expect(web.serving()).toBe('a* b* c*');
  web.advance(2000);
  web.find('b c', 'accepts');
  web.advance(2 * TTL_MS);
  web.find('b c', 'accepts');
  web.apply(deregister('a'));
  expect(web.serving()).toBe('');
});

test.for([true, false])('a crashed instance is no last resort (protected: %s)', (isOn) => {
  const web = new Protected();
  web.apply({ kind: 'setProtection', isOn, lastResortMs: 0 });
  web.add('a');
  const { generation } = recordOf(web, 'a');
  crash(web, 'a');
  expect(web.serving()).toBe('');
  web.beat('a');
  expect([web.serving(), recordOf(web, 'a').generation]).toEqual(['a', generation]);
  crash(web, 'a');
  const items = [{ namespace: 'default', instanceId: 'a', generation }];
  web.apply({ kind: 'expire', items } satisfies CommandBody);
  const changes = web.session.groups.slice(-3).flatMap((group) => group.changes);
  expect(changes.map(({ reason, before, after }) => [reason, describeDiff(before, after)])).toEqual(
    [
      ['heard', 'heartbeats resumed, now healthy'],
      ['crashed', 'closed its connection, and its port refuses connections, now unhealthy'],
      ['crashed', expect.stringMatching(/^removed, was unhealthy/)],
    ],
  );
});

test('a crash ends a last resort, and is no second failure for an instance without a connection', () => {
  const web = new Protected();
  web.add('a b');
  web.miss('a');
  web.isConnected = false;
  web.miss('b');
  expect(web.serving()).toBe('a* b*');
  crash(web, 'a');
  web.find('b', 'accepts');
  expect(web.serving()).toBe('');
});

test('the successor of a crashed instance is not marked as crashed while its check fails', () => {
  const web = new Protected();
  web.add('a', { ...checked, port: 1 });
  web.respond('a', '200');
  crash(web, 'a');
  web.respond('a', 'connection refused');
  web.add('a', { ...checked, port: 1 });
  expect([web.serving(), recordOf(web, 'a').health?.failure]).toEqual(['', undefined]);
  web.respond('a', '200');
  expect(web.serving()).toBe('a');
});
