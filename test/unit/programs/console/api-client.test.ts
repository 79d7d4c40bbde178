// Parsing of console routes, token permissions and server-sent events.
import { expect, test } from 'vitest';
import { readEvents } from '../../../../src/programs/console/api-client/events.ts';
import { can, rulesOf } from '../../../../src/programs/console/model/permissions.ts';
import { readRoute, type Route, writeRoute } from '../../../../src/programs/console/model/route.ts';

test.for<Route>([
  {
    view: 'services',
    text: 'eu-1 a=b&c #%',
    status: 'unhealthy',
    namespace: 'default',
    sort: '-name',
  },
  { view: 'hosts', text: '', status: undefined, namespace: '', sort: '' },
  { view: 'host', name: '::1', status: 'draining', sort: 'id' },
  { view: 'tokens', text: 'read:*', sort: 'expires' },
  { view: 'service', namespace: 'shop', name: 'payment', status: undefined, sort: 'version' },
  { view: 'instance', namespace: 'default', id: 'a:b.c_d' },
  { view: 'history', namespace: 'shop', service: 'a', instance: 'a-1', since: '1h', text: 'why?' },
  { view: 'cluster' },
])('a route round-trips through its URL: $view', (route) => {
  expect(readRoute(writeRoute(route))).toEqual(route);
});

test('an unknown URL opens the service list', () => {
  const home = { view: 'services', namespace: '', text: '', status: undefined, sort: '' };
  for (const fragment of [
    '',
    '#',
    '#/nowhere',
    '#/services',
    '#/services?status=odd&namespace=*',
  ]) {
    expect(readRoute(fragment)).toEqual(home);
  }
  expect(readRoute('#/instances/%E0%A4%A')).toMatchObject({ id: '%E0%A4%A' });
});

test('an event is parsed regardless of chunk boundaries', async () => {
  const bytes = new TextEncoder().encode(
    'retry: 1000\n\nevent: change\nid: t\ndata: {"a":"ü: 1"}\n\nevent: end\ndata: {}\n\nevent: cut',
  );
  for (let size = 1; size < 40; size++) {
    const pieces = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
      bytes.slice(at * size, (at + 1) * size),
    );
    const events = [];
    for await (const event of readEvents(ReadableStream.from(pieces), () => undefined)) {
      events.push(event);
    }
    expect(events).toEqual([
      { event: 'change', id: 't', data: '{"a":"ü: 1"}' },
      { event: 'end', data: '{}' },
    ]);
  }
});

test('an action is offered only if the token permits it', () => {
  const rules = rulesOf({
    closed: true,
    caller: 'web',
    grants: [
      { name: 'web', allow: ['register,deregister:shop/web*', 'all:lab/*', 'read:*'] },
      { name: 'other', allow: ['all:*'] },
    ],
  });
  expect(can(rules, 'deregister', 'shop', 'web-1')).toBe(true);
  expect(can(rules, 'operate', 'shop', 'web-1')).toBe(false);
  expect(can(rules, 'deregister', 'shop', 'api')).toBe(false);
  expect(can(rules, 'operate', 'lab', 'anything')).toBe(true);
  expect(can(rules, 'register', 'default', 'web-1')).toBe(false);
  expect(
    can(rulesOf({ closed: true, grants: [], caller: '' }), 'register', 'default', 'web-1'),
  ).toBe(false);
  expect(
    can(rulesOf({ closed: false, grants: [], caller: '' }), 'operate', 'default', 'web-1'),
  ).toBe(true);
});
