// The console's catalogue: multi-part snapshots, changes, moves and recently removed instances.
import { expect, test } from 'vitest';
import { Catalogue } from '../../../../src/programs/console/model/catalogue.ts';
import { expiredIn } from '../../../../src/programs/console/model/group.ts';
import { findRows } from '../../../../src/programs/console/model/search.ts';
import { instanceOf, messageOf, put, remove } from './instance-of.ts';

const NOW_MS = 1_800_000_000_000;
const reset = { reset: true, revision: '7' };

const shown = (catalogue: Catalogue, text = ''): readonly string[] =>
  findRows(catalogue, catalogue.services(), { text, status: undefined, sort: '' }).map((row) =>
    row.kind === 'group' ? row.group.name : `- ${row.entry.instance.instance_id}`,
  );

test('a multi-part snapshot completes with its last part and produces no events', () => {
  const catalogue = new Catalogue();
  catalogue.apply(messageOf([put(instanceOf('a'))], { ...reset, more: true }), NOW_MS);
  expect(catalogue.isLoaded).toBe(false);
  catalogue.apply(messageOf([put(instanceOf('b'))]), NOW_MS);
  expect([catalogue.isLoaded, catalogue.counts.healthy, catalogue.events]).toEqual([true, 2, []]);
});

test('a later snapshot removes unlisted instances and reports only differences', () => {
  const catalogue = new Catalogue();
  catalogue.apply(
    messageOf(
      ['a', 'b'].map((id) => put(instanceOf(id))),
      reset,
    ),
    NOW_MS,
  );
  const changed = instanceOf('b', { status: 'draining', revision: '9' });
  catalogue.apply(messageOf([put(changed)], reset), NOW_MS);
  expect(catalogue.counts).toMatchObject({ healthy: 0, draining: 1 });
  const events = catalogue.events.map(({ instance, isGone }) => [instance.instance_id, isGone]);
  expect(events).toEqual([
    ['a', true],
    ['b', false],
  ]);
});

test('a removed instance stays visible for a minute with its reason, but is not counted', () => {
  const catalogue = new Catalogue();
  catalogue.apply(messageOf([put(instanceOf('a'))], reset), NOW_MS);
  catalogue.apply(messageOf([remove(instanceOf('a'), 'ttl_expired')]), NOW_MS);
  expect(catalogue.counts.healthy).toBe(0);
  expect(catalogue.instance('default', 'a')?.gone).toEqual({ reason: 'ttl_expired' });
  expect(catalogue.purgeRemoved(NOW_MS + 59_999)).toBe(false);
  expect(shown(catalogue)).toEqual(['payment']);
  expect(catalogue.purgeRemoved(NOW_MS + 60_000)).toBe(true);
  expect(shown(catalogue)).toEqual([]);
});

test.for([
  ['with the removal first', true],
  ['with the removal last', false],
] as const)('an instance that moves to another service %s', ([, leavesFirst]) => {
  const catalogue = new Catalogue();
  const old = instanceOf('a');
  catalogue.apply(messageOf([put(old)], reset), NOW_MS);
  const moved = instanceOf('a', { service_name: 'ledger', generation: '8', revision: '8' });
  const changes = [remove(old, 'moved'), put(moved)];
  catalogue.apply(messageOf(leavesFirst ? changes : changes.toReversed()), NOW_MS);
  expect(catalogue.instance('default', 'a')).toMatchObject({ instance: moved, gone: undefined });
  expect([shown(catalogue), catalogue.counts.healthy]).toEqual([['ledger'], 1]);
});

test('search matches names, tags, metadata and addresses, with terms in any order', () => {
  const catalogue = new Catalogue();
  const tagged = instanceOf('a-10', { tags: ['Blue'], metadata: { team: 'money' } });
  const others = [instanceOf('a-2', { host: '::1' }), instanceOf('x', { service_name: 'ledger' })];
  catalogue.apply(messageOf([tagged, ...others].map(put), reset), NOW_MS);
  expect(shown(catalogue, 'PAY')).toEqual(['payment']);
  expect(shown(catalogue, 'team=money blue')).toEqual(['payment', '- a-10']);
  expect(shown(catalogue, '[::1]:8080')).toEqual(['payment', '- a-2']);
  expect(shown(catalogue, 'a-')).toEqual(['payment', '- a-2', '- a-10']);
  expect(shown(catalogue, 'money ledger')).toEqual([]);
});

test('expiries from the history and the stream count for 15 minutes, and sort first', () => {
  const catalogue = new Catalogue();
  const dead = { host: '10.0.0.9' };
  const live = [
    instanceOf('api', { service_name: 'api' }),
    instanceOf('back'),
    instanceOf('b', dead),
  ];
  catalogue.apply(messageOf(live.map(put), reset), NOW_MS);
  catalogue.apply(messageOf([remove(instanceOf('b', dead), 'checks_failed')]), NOW_MS);
  const entry = { revision: '1', at_ms: String(NOW_MS), actor: '', from: '', what: '' };
  catalogue.addExpired(
    [
      remove(instanceOf('a', dead), 'ttl_expired'),
      remove(instanceOf('back'), 'ttl_expired'),
      remove(instanceOf('left'), 'deregistered'),
      remove(instanceOf('left'), 'ttl_expired'),
      remove(instanceOf('old', { service_name: 'retired' }), 'ttl_expired'),
    ].map((change) => ({ ...entry, change, reason: change.reason })),
  );
  expect(catalogue.purgeRemoved(NOW_MS + 899_999)).toBe(false);
  expect(shown(catalogue)).toEqual(['payment', 'api']);
  expect(catalogue.services().map(expiredIn)).toEqual([0, 2]);
  expect(catalogue.hosts.list('').map(expiredIn)).toEqual([0, 2]);
  catalogue.purgeRemoved(NOW_MS + 900_000);
  expect(shown(catalogue)).toEqual(['api', 'payment']);
});

test.each(['services', 'hosts'])('a search of %s keeps its rows until they change', (view) => {
  const catalogue = new Catalogue();
  const search = (text = 'blue') => {
    const groups = view === 'hosts' ? catalogue.hosts.list('') : catalogue.services();
    return findRows(catalogue, groups, { text, status: 'healthy', sort: '' });
  };
  catalogue.apply(messageOf([put(instanceOf('blue-1'))], reset), NOW_MS);
  expect(search()).toHaveLength(2);
  expect(search()[1]).toBe(search()[1]);
  catalogue.apply(messageOf([put(instanceOf('blue-2'))]), NOW_MS);
  expect(search()).toHaveLength(3);
  catalogue.apply(messageOf([remove(instanceOf('blue-1'))]), NOW_MS);
  expect(search()).toHaveLength(2);
  expect(search('green')).toEqual([]);
});
