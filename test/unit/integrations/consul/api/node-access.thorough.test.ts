// What the permissions for stored nodes allow, and what they leave to the services on a node.
import { beforeEach, expect, test } from 'vitest';
import { disposeAfterAll } from '../../../../support/hooks.ts';
import { until } from '../../../../support/poll.ts';
import { runAt } from '../../../programs/cli/live-cli.ts';
import { NODES, nodeInstance, startAccessFixture } from './access-fixture.ts';

const [DB, WEB] = ['127.0.0.11', '127.0.0.12'];
const { api, registry, put, get, native, tokens } = disposeAfterAll(
  await startAccessFixture({
    ledger: 'register,deregister:default/ledger',
    app: 'register:default/app',
    hosts: `register,deregister:default/${NODES}`,
    appHosts: `register:default/${NODES} register:default/app`,
    team: `register:default/${NODES} register:default/ledger`,
    web: `all:default/${NODES}:${WEB} register:default/app`,
    db: `register:default/${NODES}:${DB} register:default/app`,
    prefix: 'all:default/r* register:default/app',
    partial: 'deregister:default/app read:*',
    operator: 'operate:default/*',
  }),
);
const DB_1 = { Node: 'db-1', Address: DB };
const CRITICAL = { Check: { Name: 'down' } };
const Service = { Service: 'ledger' };

const registerLedger = () => put('ledger', 'agent/service/register', { Name: 'ledger', Port: 1 });
const ledgers = () =>
  [...registry.records()]
    .filter(({ serviceName }) => serviceName === 'ledger')
    .map(({ instanceId, status }) => `${api.instance(instanceId)?.host} ${status}`);

async function expectDenied(request: () => Promise<string | { status: number }>): Promise<void> {
  await until('the follow-up entries of earlier writes', () => !registry.agents.needsFollowUp());
  const { revision } = registry;
  const reply = await request();
  expect(typeof reply === 'string' ? reply : String(reply.status)).toMatch(/^403/);
  expect(registry.revision).toBe(revision);
}

beforeEach(async () => {
  for (const { instanceId } of Array.from(registry.records()))
    await native('admin', 'DELETE', `instances/${instanceId}`);
});

test('a node grant cannot move a service, and the denied request changes nothing', async () => {
  await registerLedger();
  await expectDenied(() => put('hosts', `catalog/register?bind=${DB}`, { ...DB_1, Address: WEB }));
  for (const details of [{}, { addressFor: [] }, { addressFor: ['ledger'] }])
    await expectDenied(() => native('hosts', 'POST', 'register', nodeInstance(DB, WEB, details)));
  await registerLedger();
  expect(ledgers()).toEqual([`${DB} healthy`]);
});

test.for([
  ['hosts', DB],
  ['team', WEB],
  ['admin', WEB],
] as const)('a later service on a node that %s wrote is at %s', async ([author, host]) => {
  const node = { ...DB_1, Address: WEB };
  expect(await put(author, `catalog/register?bind=${DB}`, node)).toBe('200 true');
  await registerLedger();
  // Other writes of the node do not vouch for its address.
  await put('admin', 'agent/check/register', { Name: 'a', TTL: '1h', Status: 'passing' });
  const Check = { Name: 'b', Status: 'passing' };
  await put('admin', 'catalog/register', { Node: 'db-1', SkipNodeUpdate: true, Check });
  await registerLedger();
  expect(ledgers()).toEqual([`${host} healthy`]);
});

test('a catalog write keeps its address on a name that a host has bound to its own', async () => {
  await put('ledger', 'catalog/register', { ...DB_1, Service });
  expect(await put('hosts', 'catalog/register?bind', { ...DB_1, Address: WEB })).toBe('200 true');
  for (const node of [{ Node: 'db-1', SkipNodeUpdate: true }, DB_1]) {
    expect(await put('ledger', 'catalog/register', { ...node, Service })).toBe('200 true');
    expect(ledgers()).toEqual([`${DB} healthy`]);
  }
});

test('a service states the address of a node whose author may not register it', async () => {
  await put('hosts', 'catalog/register', DB_1);
  const request = { Node: 'db-1', SkipNodeUpdate: true, Service };
  expect(await put('ledger', 'catalog/register', request)).toMatch(/^400 Address: is missing/);
  expect(await put('ledger', 'catalog/register', { ...request, Address: DB })).toBe('200 true');
  await expectDenied(() => put('hosts', 'catalog/register', { ...DB_1, Address: WEB }));
});

test("SkipNodeUpdate ignores an instance that only names the node's agent", async () => {
  await put('ledger', 'catalog/register', { ...DB_1, Service });
  const origin = { source: 'other', agent: 'db-1' };
  const instance = { service_name: 'app', instance_id: 'a', host: WEB, permanent: true, origin };
  expect((await native('app', 'POST', 'register', { ...instance, port: 1 })).status).toBe(200);
  await put('ledger', 'catalog/register', { Node: 'db-1', SkipNodeUpdate: true, Service });
  expect(ledgers()).toEqual([`${DB} healthy`]);
});

test("SkipNodeUpdate keeps a service's address when a node grant states another", async () => {
  await put('ledger', 'catalog/register', { ...DB_1, Service });
  const moved = { ...DB_1, Address: WEB, Service: { Service: 'app' } };
  expect(await put('appHosts', 'catalog/register', moved)).toBe('200 true');
  await put('ledger', 'catalog/register', { Node: 'db-1', SkipNodeUpdate: true, Service });
  expect(ledgers()).toEqual([`${DB} healthy`]);
});

test('a grant for all nodes stores a host with a name, and the shared agent', async () => {
  const host = nodeInstance('db.example', 'db.example');
  expect((await native('hosts', 'POST', 'register', host)).status).toBe(200);
  const grants = { hosts: `register:default/${NODES}` };
  await using shared = await startAccessFixture(grants, { settings: { agents: 'one' } });
  expect(await shared.put('hosts', 'agent/check/register', { Name: 'a', TTL: '1h' })).toBe('200');
});

test.for(['web', 'prefix'])("the grant %s reaches no other host's node", async (name) => {
  await put('db', 'catalog/register?bind', { ...DB_1, ID: 'one' });
  await registerLedger();
  const mine = { Node: 'web-1', Address: WEB };
  for (const [path, body] of [
    ['catalog/register', { ...DB_1, ...CRITICAL }],
    ['agent/check/register', { Name: 'down', TTL: '1h' }],
    ['catalog/register?bind', { ...mine, Node: 'DB-1' }],
    ['catalog/register?bind', { ...mine, Node: 'ip-127-0-0-11' }],
    ['catalog/register?bind', { ...mine, ID: 'one' }],
    ['agent/maintenance?enable=true', undefined],
  ] as const)
    await expectDenied(() => put(name, path, body));
  for (const instance of [
    nodeInstance(DB, DB),
    nodeInstance(WEB, WEB, { node: { name: 'db-1' } }),
    { ...nodeInstance(DB, DB), instance_id: `${NODES}:${WEB}` },
  ])
    await expectDenied(() => native(name, 'POST', 'register', instance));
  expect((await native(name, 'GET', `instances/${NODES}:${DB}`)).status).toBe(404);
  expect((await native(name, 'GET', 'services')).text).not.toContain(NODES);
  await native(name, 'DELETE', `instances/${NODES}:${DB}`);
  await native(name, 'PUT', `instances/${NODES}:${DB}/status`, { maintenance: true });
  expect(ledgers()).toEqual([`${DB} healthy`]);
  expect((await get('admin', 'catalog/node/db-1')).json).toMatchObject({ Node: DB_1 });
});

test.for(['db', 'hosts'])('the grant %s takes its host out of rotation and back', async (name) => {
  await registerLedger();
  expect(await put(name, 'catalog/register?bind', DB_1)).toBe('200 true');
  expect(await put(name, 'agent/check/register', { Name: 'disk', TTL: '1h' })).toBe('200');
  expect(ledgers()).toEqual([`${DB} unhealthy`]);
  expect(await put(name, 'agent/check/pass/disk')).toBe('200');
  expect(ledgers()).toEqual([`${DB} healthy`]);
  expect((await native(name, 'GET', `instances/${NODES}:${DB}`)).status).toBe(200);
  expect((await native(name, 'POST', 'register', nodeInstance(DB, DB))).status).toBe(200);
});

test('a request with several writes is denied before the first', async () => {
  await put('admin', 'catalog/register?bind', DB_1);
  await put('app', 'agent/service/register', { Name: 'app' });
  await registerLedger();
  await expectDenied(() => put('hosts', 'catalog/register', { ...DB_1, ...CRITICAL, Service }));
  await expectDenied(() => put('team', 'catalog/register?bind', { ...DB_1, Address: WEB }));
  await expectDenied(() => put('partial', 'catalog/deregister', { Node: 'db-1' }));
  const Reason = 'Node maintenance taken over from Consul: a';
  await put('ledger', `agent/service/maintenance/ledger?enable=true&reason=${Reason}`);
  await put('admin', 'agent/maintenance?enable=true');
  await expectDenied(() => put('operator', 'agent/maintenance?enable=false'));
  expect(await put('admin', 'agent/maintenance?enable=false')).toBe('200');
});

test("the Notes and Output of a node's checks need a permission on the node", async () => {
  const Check = { Name: 'disk', Status: 'passing', Notes: 'secret', Output: 'secret' };
  await put('admin', 'catalog/register?bind', { ...DB_1, Check });
  await put('app', 'agent/service/register', { Name: 'app' });
  await put('db', 'agent/check/register', { Name: 'ttl', TTL: '1h', Status: 'passing' });
  for (const note of ['secret', 'secret2']) await put('db', `agent/check/pass/ttl?note=${note}`);
  for (const path of [
    'health/node/db-1',
    'health/service/app',
    'health/state/any?filter=Notes==secret',
    'agent/checks',
    'agent/health/service/name/app',
  ]) {
    for (const name of ['admin', 'app', 'db', 'web', 'prefix']) {
      const isShown = (await get(name, path)).text.includes('secret');
      expect([path, name, isShown]).toEqual([path, name, name === 'admin' || name === 'db']);
    }
  }
  expect((await get('app', 'health/node/db-1')).text).toContain('"CheckID":"disk"');
});

const names = async (): Promise<unknown> =>
  Object.values<{ Node: string }>((await get('admin', 'catalog/nodes?filter=ID==one')).json).map(
    ({ Node }) => Node,
  );

test("a stored node's ID under a new name renames the node", async () => {
  const node = { ID: 'one', Node: 'old', Address: DB };
  await put('admin', 'catalog/register', node);
  await put('ledger', 'catalog/register', { ...node, Service });
  await expectDenied(() => put('team', 'catalog/register', { ...node, Node: 'new' }));
  expect(await put('admin', 'catalog/register', { ...node, Node: 'new' })).toBe('200 true');
  expect([await names(), ledgers()]).toEqual([['new'], []]);

  await put('admin', 'catalog/register?bind', { ...node, Node: 'new' });
  await registerLedger();
  expect(await put('db', 'catalog/register', { ...node, Node: 'newer' })).toBe('200 true');
  expect([await names(), ledgers()]).toEqual([['newer'], [`${DB} healthy`]]);
  await put('admin', 'catalog/register?bind', { Node: 'web-1', Address: WEB });
  expect(await put('admin', 'catalog/register', { ...node, Node: 'web-1' })).toMatch(/^500/);
});

test("a stated node's ID under a new name removes the services that the client may remove", async () => {
  const node = { ID: 'one', Node: 'old', Address: DB, Service };
  await put('ledger', 'catalog/register', node);
  const invalid = { ...node, Node: 'new', Service: { ...Service, Port: -1 } };
  expect(await put('ledger', 'catalog/register', invalid)).toMatch(/^400/);
  expect(await names()).toEqual(['old']);
  await put('ledger', 'catalog/register', { ...node, Node: 'new', Address: WEB });
  expect([await names(), ledgers()]).toEqual([['new'], [`${WEB} healthy`]]);

  const foreign = { ...node, Service: { Service: 'app' } };
  await expectDenied(() => put('app', 'catalog/register', foreign));
  expect(await put('team', 'catalog/register', node)).toBe('200 true');
  expect(await names()).toEqual(['new', 'old']);
  await put('admin', 'catalog/register', { ...DB_1, ID: 'one' });
  expect([await names(), ledgers()]).toEqual([['db-1'], []]);
});

test('a grant for one node takes neither the name nor the ID of a server', async () => {
  const [{ Node, ID }] = JSON.parse((await get('admin', 'catalog/service/consul')).text);
  for (const node of [{ Node: Node.toUpperCase() }, { Node: 'web-1', ID }])
    await expectDenied(() => put('web', 'catalog/register?bind', { ...node, Address: WEB }));
});

test('a host that has named itself gets only the catalog services at its address', async () => {
  await put('web', 'catalog/register?bind', { ...DB_1, ID: 'one', Address: WEB, ...CRITICAL });
  for (const request of [DB_1, { ...DB_1, Node: 'other', ID: 'one', Service }])
    expect(await put('admin', 'catalog/register', request)).toMatch(/^400 Node: the host/);
  await put('ledger', 'catalog/register', { ...DB_1, Service });
  await put('ledger', 'catalog/register', {
    ...DB_1,
    Address: WEB,
    Service: { ...Service, ID: 'z' },
  });
  expect(ledgers()).toEqual([`${DB} healthy`, `${WEB} unhealthy`]);
});

test('a name that an administrator has bound gives any service its address', async () => {
  const node = { Node: 'web-1', Address: WEB };
  const request = { Node: 'web-1', SkipNodeUpdate: true, Service };
  await put('web', 'catalog/register?bind', node);
  expect(await put('ledger', 'catalog/register', request)).toMatch(/^400 Address/);
  for (const author of ['admin', 'web']) await put(author, 'catalog/register?bind', node);
  await put('web', 'agent/check/register', { Name: 'disk', TTL: '1h' }, WEB);
  await put('ledger', 'catalog/register', request);
  expect(ledgers()).toEqual([`${WEB} unhealthy`]);
});

test("a copy of another team's node does not vouch for its address", async () => {
  const skip = { Node: 'db-1', SkipNodeUpdate: true };
  await put('app', 'catalog/register', { ...DB_1, Address: WEB, Service: { Service: 'app' } });
  await put('ledger', 'catalog/register', {
    ...skip,
    Service: { ...Service, ID: 'a', Address: DB },
  });
  expect(await put('ledger', 'catalog/register', { ...skip, Service })).toMatch(/^400 Address/);
  expect(await put('admin', 'catalog/register', { ...skip, ...CRITICAL })).toBe('200 true');
  expect(await put('ledger', 'catalog/register', { ...skip, Service })).toMatch(/^400 Address/);
});

test.for([
  ['hosts', DB],
  ['db', DB],
  ['team', WEB],
  ['admin', WEB],
] as const)('after %s sets a tagged address, a service is shown with %s', async ([author, wan]) => {
  await registerLedger();
  await put(author, 'catalog/register?bind', { ...DB_1, TaggedAddresses: { wan: WEB } });
  // Other writes of the node leave the scope as it is.
  for (const name of ['admin', 'db']) {
    expect(await put(name, 'catalog/register?bind', DB_1)).toBe('200 true');
    expect(await put(name, 'agent/check/register', { Name: 'a', TTL: '1h' })).toBe('200');
  }
  expect((await get('admin', 'catalog/service/ledger')).json).toMatchObject([
    { TaggedAddresses: { wan } },
  ]);
  expect((await get('admin', 'catalog/node/db-1')).json).toMatchObject({
    Node: { TaggedAddresses: { wan: WEB } },
  });
});

test("a catalog service does not store a copy of its node's large metadata", async () => {
  const NodeMeta = Object.fromEntries(Array.from({ length: 28 }, (_, at) => [at, 'x'.repeat(500)]));
  await put('admin', 'catalog/register', { ...DB_1, NodeMeta });
  await put('ledger', 'catalog/register', { Node: 'db-1', SkipNodeUpdate: true, Service });
  expect(registry.get('default', 'ledger:db-1')?.encoded.length).toBeLessThan(500);
  expect((await get('ledger', 'catalog/service/ledger')).json).toMatchObject([{ NodeMeta }]);
});

test.for([
  ['stated', false, 'db-2'],
  ['stored', true, 'db-3'],
  ['stored, with a long name,', true, '€'.repeat(80)],
] as const)('history and the log name the rename of a %s node', async ([, isStored, name]) => {
  const node = { ...DB_1, ID: 'template' };
  if (isStored) await put('admin', 'catalog/register', node);
  await put('admin', 'catalog/register', { ...node, Service });
  const renamed = { ...node, Node: name, Service: { Service: 'app' } };
  expect(await put('admin', 'catalog/register', renamed)).toBe('200 true');
  const text = `Consul node ID "template" was renamed from "db-1" to "${name.slice(0, 64)}`;
  const environment = { ROLLCALL_TOKEN: tokens.get('admin') ?? '' };
  const { out } = await runAt(api.env.address, 'history --service ledger --json', { environment });
  expect(out).toContain(JSON.stringify(text).slice(1, -1));
  expect(api.logged.findLast(({ event }) => event === 'consul_node_renamed')).toMatchObject({
    msg: expect.stringContaining(text),
  });
});
