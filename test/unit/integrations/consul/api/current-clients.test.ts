// What the clients of later Consul versions send and read, and the notes and indexes they rely on.
import { expect, test } from 'vitest';
import { disposeAfterAll } from '../../../../support/hooks.ts';
import { until } from '../../../../support/poll.ts';
import { fromAgent } from './consul-fixture.ts';
import { blocked, indexOf } from './read-fixture.ts';
import { AGENT, startWriteFixture } from './write-fixture.ts';

const api = disposeAfterAll(await startWriteFixture({ settings: { version: '1.20.1' } }));
const get = (path: string) => api.fetch(`/v1/${path}`, { headers: fromAgent(AGENT) });
await api.register({ Name: 'web', Check: { TTL: '1h' } });

test('the agent has the configured version, and the fields that typed clients require', async () => {
  const { json: self } = await get('agent/self');
  expect(self).toMatchObject({
    Config: { Version: '1.20.1', Revision: 'rollcall' },
    DebugConfig: { GRPCPort: -1 },
    Member: { Tags: { dc: 'dc1' }, ProtocolCur: 2, DelegateCur: 4 },
  });
  expect((await get('agent/members')).json).toMatchObject([
    self['Member'],
    { Tags: { role: 'consul' } },
  ]);
  expect((await get('agent/service/web')).json['ContentHash']).toMatch(/^[\da-f]{16}$/);
});

test.each([
  ['health/service/web?peer=eu', 400],
  ['health/service/web?partition=team', 400],
  ['catalog/services?sameness-group=g', 400],
  ['health/service/web?peer=&partition=default', 200],
  ['kv/app/db', 501],
  ['kv/?keys', 501],
])('%s returns %i', async (path, status) => expect((await get(path)).status).toBe(status));

test('X-Consul-Namespace selects the namespace', async () => {
  await api.put('agent/service/register', { Name: 'ours' }, { 'x-consul-namespace': 'team' });
  expect((await get('catalog/services?ns=team')).json).toEqual({ ours: [] });
});

test('Ports are the named ports, and the default is the main port', async () => {
  const Ports = [
    { Name: 'HTTP', Port: 81, Default: true },
    { Name: 'admin', Port: 82, Default: false },
  ];
  expect(await api.register({ Name: 'multi', Ports })).toBe('200');
  expect(api.instance('multi')).toMatchObject({
    port: 81,
    ports: new Map([
      ['admin', 82],
      ['http', 81],
    ]),
  });
  expect((await get('agent/service/multi')).json).toMatchObject({ Port: 81, Ports });
  expect(await api.register({ Name: 'multi', Ports: Ports.slice(1) })).toMatch(
    /^400 Ports: set Default/,
  );
});

test.each(['Service.PeerName == ""', 'Service.Proxy.Upstreams is empty', 'Node.Partition == ""'])(
  'the filter %s matches',
  async (filter) => {
    expect(
      (await get(`health/service/web?filter=${encodeURIComponent(filter)}`)).json,
    ).toHaveLength(1);
  },
);

test('agent/checks shows each note, and only the first is written to the catalog', async () => {
  await api.register({ Name: 'noted', Check: { TTL: '1h' } });
  for (const note of ['disk', 'db', '']) {
    await api.put(`agent/check/fail/service:noted?note=${note}`);
    expect((await get('agent/checks')).json['service:noted']['Output']).toBe(note);
    expect(api.checks('noted')).toEqual(['service:noted critical disk']);
  }
});

test('the status of a check neither advances nor wakes catalog/services', async () => {
  const index = indexOf(await get('catalog/services'));
  const waiting = get(`catalog/services?index=${index}`);
  await blocked(api, 1);
  for (const verb of ['pass', 'fail', 'warn']) {
    await api.put(`agent/check/${verb}/service:web`);
    expect(indexOf(await get('catalog/services'))).toBe(index);
  }
  await api.register({ Name: 'new' });
  expect((await waiting).json).toHaveProperty('new');
  await api.put('agent/service/deregister/new');
  expect((await get(`catalog/services?index=${indexOf(await waiting)}`)).json).not.toHaveProperty(
    'new',
  );
});

test("deregistering another agent's ID is logged, with the setting for a shared agent", async () => {
  expect(await api.put('agent/service/deregister/web', undefined, fromAgent('127.0.0.8'))).toBe(
    '200',
  );
  await until('the warning', () =>
    /consul_id_elsewhere.*--consul-agents one/.test(JSON.stringify(api.logged)),
  );
});
