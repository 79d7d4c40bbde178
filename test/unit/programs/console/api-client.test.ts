// Parsing of console routes, token permissions and server-sent events, and the list of nodes.
import { expect, test } from 'vitest';
import { readEvents } from '../../../../src/programs/console/api-client/events.ts';
import { accessOf, can, canRead } from '../../../../src/programs/console/model/permissions.ts';
import { NodeEndpoints } from '../../../../src/programs/console/api-client/node-endpoints.ts';
import type { NodeStatus } from '../../../../src/programs/console/model/messages.ts';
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
  { view: 'host', name: '::1', text: '', status: 'draining', sort: 'id' },
  { view: 'tokens', text: 'read:*', sort: 'expires' },
  {
    view: 'service',
    namespace: 'shop',
    name: 'payment',
    text: 'v2',
    status: undefined,
    sort: 'version',
  },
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
  const allow = ['register,deregister:shop/web*', 'all:lab/*', 'read:*'];
  const { rules } = accessOf({ closed: true, own: { name: 'web', allow } });
  expect(can(rules, 'deregister', 'shop', 'web-1')).toBe(true);
  expect(can(rules, 'operate', 'shop', 'web-1')).toBe(false);
  expect(can(rules, 'deregister', 'shop', 'api')).toBe(false);
  expect(can(rules, 'operate', 'lab', 'anything')).toBe(true);
  expect(can(rules, 'register', 'default', 'web-1')).toBe(false);
  for (const closed of [true, false])
    expect(can(accessOf({ closed, own: null }).rules, 'operate', 'default', 'web')).toBe(!closed);
});

test.for([
  ['shop', '', true],
  ['shop', 'web-1', true],
  ['shop', 'api', false],
  ['lab', '', false],
  ['default', '', false],
] as const)('a token for shop/web* reads "%s/%s": %s', ([namespace, service, expected]) => {
  expect(canRead(['register:shop/web*', 'dns:lab/*'], namespace, service)).toBe(expected);
});

test('a URL at which several nodes respond stands for none of them', () => {
  const nodes = new NodeEndpoints('http://proxy/ops/');
  const members = ['n1', 'n2'].map((id) => ({ node_id: id, http_address: `${id}:7402` }));
  const after = (nodeId: string): readonly string[] => {
    nodes.update({ node_id: nodeId, members } as unknown as NodeStatus);
    return nodes.all.map((one) => `${one.nodeId} ${one.url}`);
  };
  expect(after('n1')).toEqual(['n1 http://proxy/ops/', 'n2 http://n2:7402/']);
  const balanced = [
    ' http://proxy/ops/',
    ' http://proxy/ops/',
    'n1 http://n1:7402/',
    'n2 http://n2:7402/',
  ];
  expect(after('n2')).toEqual(balanced);
  expect(after('n1')).toEqual(balanced);
});
