// A small record does not expand into a large response, and a small result needs no scan.
import { expect, test } from 'vitest';
import { CatalogReader } from '../../../../../src/integrations/consul/api/catalog-reader.ts';
import { EntryCache } from '../../../../../src/integrations/consul/api/entry-cache.ts';
import { EntryIndex } from '../../../../../src/integrations/consul/api/entry-index.ts';
import { joinedEntry } from '../../../../../src/integrations/consul/api/joined-entry.ts';
import { textBody } from '../../../../../src/integrations/consul/api/json-body.ts';
import { narrowingOf } from '../../../../../src/integrations/consul/api/list-filters.ts';
import { scanAgent } from '../../../../../src/integrations/consul/api/writes/lookup.ts';
import { defaultLimits } from '../../../../../src/shared/config/limits.ts';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { runSteps, singleStep } from '../../../../../src/shared/scheduling/time-slicing.ts';
import { type PinnedRevision, selectAll } from '../../../../../src/core/registry/index.ts';
import { disposeAfterAll } from '../../../../support/hooks.ts';
import { newestLevel } from '../../../api/grpc/server-fixture.ts';
import { listenerContext } from '../../../api/contexts.ts';
import { startHttpFixture } from '../../../api/http/http-fixture.ts';
import { setStatus } from '../../../core/registry/fixtures.ts';
import { consulSettings, startConsulFixture } from './consul-fixture.ts';
import { put } from './read-fixture.ts';

const consul = disposeAfterAll(await startConsulFixture());
const { node } = consul.env;
await newestLevel(node);

test.for([
  [7000, 1],
  [65, 1],
  [32, 1024],
] as const)(
  '%i equal tags of %i bytes are rejected, and listed once if stored',
  async ([length, bytes]) => {
    const tags = ['t'.repeat(bytes)];
    const reply = await consul.send('PUT', '/v1/agent/service/register', {
      Name: 'a',
      Tags: Array.from({ length }, () => tags[0]),
    });
    expect([reply.status, reply.text]).toEqual([400, expect.stringMatching(/^Tags: .*limit/)]);
    const details = JSON.stringify({ tags: Array.from({ length }, () => 0) });
    const fields = {
      host: 'h',
      port: 1,
      tags,
      permanent: true,
      origin: { source: 'consul', agent: 'x', details },
    };
    await using http = await startHttpFixture({ env: consul.env });
    const native = await http.send('POST', '/v1/register', {
      ...fields,
      service_name: 'a',
      instance_id: 'a:x',
    });
    expect([native.status, native.text]).toEqual([400, expect.stringContaining('repeated')]);
    await put(consul, { ...fields, serviceName: 'a', instanceId: 'a:x', ttlMs: 0 });
    expect((await consul.fetch('/v1/health/service/a')).json).toMatchObject([
      { Service: { ID: 'a', Tags: tags } },
    ]);
  },
);

test('the index finds the instances of a node or state at a pinned revision, without a scan', async () => {
  const namespace = 'large';
  await put(
    consul,
    ...Array.from({ length: 1000 }, (_, at) => ({
      namespace,
      instanceId: `i${at}`,
      host: `h${at >> 1}`,
    })),
  );
  const index = new EntryIndex(node, selectAll(namespace), () => undefined);
  const pin = () =>
    defined(node.watches.pin(node.registry.revision, { namespace, services: [] }), 'a pin');
  const find = (term: string, pinned = pin()) =>
    runSteps(index.find(term, pinned))?.map(({ instanceId, status }) => `${instanceId} ${status}`);
  expect(find('critical')).toEqual([]);
  const before = pin();
  await put(consul, { namespace, instanceId: 'i2', host: 'moved', lifecycle: 'draining' });
  expect([...index.find('h1', pin())].length).toBeLessThan(2);
  expect(find('h1', before)).toEqual(['i2 healthy', 'i3 healthy']);
  expect([find('h1'), find('moved'), find('critical')]).toEqual([
    ['i3 healthy'],
    ['i2 draining'],
    ['i2 draining'],
  ]);
});

test('one instance stands for each node, at a pinned revision', async () => {
  const namespace = 'nodes';
  const ids = Array.from({ length: 900 }, (_, at) => 1000 + at);
  await put(consul, ...ids.map((at) => ({ namespace, instanceId: `i${at}`, host: `h${at % 3}` })));
  const index = new EntryIndex(node, selectAll(namespace), () => undefined);
  const pin = () =>
    defined(node.watches.pin(node.registry.revision, { namespace, services: [] }), 'a pin');
  const firsts = (pinned: PinnedRevision) =>
    runSteps(index.onePerNode(pinned))?.map(({ instanceId }) => instanceId);
  const before = pin();
  expect(firsts(before)).toEqual(['i1000', 'i1001', 'i1002']);
  await put(
    consul,
    { namespace, instanceId: 'i1000', host: 'moved' },
    { namespace, instanceId: 'a', host: 'h2' },
  );
  expect(firsts(pin())).toEqual(['a', 'i1000', 'i1002', 'i1003']);
  // The changed instance and its substitute are both candidates.
  expect(firsts(before)).toEqual(['i1000', 'i1001', 'i1002', 'i1003']);
});

test('a change of health does not rebuild the node list, and a registration does', async () => {
  const namespace = 'steady';
  await put(consul, { namespace, instanceId: 'a', host: 'h1' });
  const reader = new CatalogReader({
    ...listenerContext(node, () => undefined),
    settings: consulSettings,
  });
  let builds = 0;
  const build = () => singleStep(() => textBody(String(++builds)));
  const query = { key: 'nodes', namespace, service: undefined, isNodeList: true, build };
  const read = () => reader.read(query, undefined, { hasGivenUp: () => false });
  await read();
  const drain = { ...setStatus('a', { lifecycle: 'draining' }), namespace };
  await node.writes.execute(drain, { requestId: '', actor: '', from: '' });
  expect(node.registry.get(namespace, 'a')?.status).toBe('draining');
  await read();
  expect(builds).toBe(1);
  await put(consul, { namespace, instanceId: 'b', host: 'h2' });
  await read();
  expect(builds).toBe(2);
});

test('a list of 10,000 instances reuses the rows of unchanged ones', async () => {
  await put(consul, { namespace: 'rows', instanceId: 'a', host: 'h1' });
  const record = defined(node.registry.get('rows', 'a'), 'a record');
  const cache = new EntryCache(node.registry, consulSettings, defaultLimits.listCacheBytes);
  const rowIn = (count: number) => cache.presenter(undefined, count).rowOf(record);
  expect(rowIn(100_000)).not.toBe(rowIn(100_000));
  expect(rowIn(10_000)).toBe(rowIn(10_000));
});

test.for([
  ['ServiceMeta.team == "red"', ['red']],
  ['Service.Meta.version == v1 and "blue" in Service.Tags', ['blue']],
  ['ServiceTags contains "redder"', ['redder']],
  ['ServiceMeta.team != "red"', undefined],
  ['not ServiceMeta.team == "red"', undefined],
  ['ServiceMeta.team == "red" or ServicePort == 1', undefined],
  ['ServiceMeta.team contains "red"', undefined],
  ['ServiceMeta.team == ""', undefined],
  ['NodeMeta.team == "red"', undefined],
] as const)('the filter %s decodes only %j', async ([filter, expected]) => {
  const teams = ['red', 'redder', 'blue'];
  const common = { namespace: 'teams', version: 'v1' };
  await put(
    consul,
    ...teams.map((team) => ({
      ...common,
      instanceId: team,
      tags: [team],
      metadata: new Map([['team', team]]),
    })),
  );
  const { mayMatch } = narrowingOf(filter);
  const passes = (id: string) => mayMatch?.(defined(node.registry.get('teams', id), id));
  expect(mayMatch && teams.filter(passes)).toEqual(expected);
});

test.for([
  ['ServiceMeta.team == "red"', { team: 'red' }, ['squad-red']],
  ['ServiceMeta["a.b"] == "red" and ServicePort != 0', { 'a.b': 'red' }, ['squad-blue']],
  ['ServiceMeta.version == "v7"', {}, ['squad-blue', 'squad-red']],
] as const)('the filter %s looks up the pairs %j', async ([filter, pairs, services]) => {
  const common = { namespace: 'squads', version: 'v7' };
  await put(
    consul,
    {
      ...common,
      instanceId: 'red',
      serviceName: 'squad-red',
      metadata: new Map([['team', 'red']]),
    },
    {
      ...common,
      instanceId: 'blue',
      serviceName: 'squad-blue',
      metadata: new Map([['a.b', 'red']]),
    },
  );
  expect(Object.fromEntries(narrowingOf(filter).metadata ?? [])).toEqual(pairs);
  const query = new URLSearchParams({ ns: 'squads', filter }).toString();
  const { json } = await consul.fetch(`/v1/catalog/services?${query}`);
  expect(Object.keys(json as object)).toEqual(services);
});

test('the instances of a stored node share one decoded node', async () => {
  await consul.send('PUT', '/v1/catalog/register', { Node: 'big', Address: '127.0.0.20' });
  const origin = { source: 'other', agent: 'big', details: '' };
  const ids = ['one', 'two'];
  await put(
    consul,
    ...ids.map((instanceId) => ({ instanceId, ttlMs: 0, permanent: true, origin })),
  );
  const [one, two] = ids.map((id) =>
    joinedEntry(node.registry, defined(node.registry.get('default', id), id), consulSettings),
  );
  expect(one?.Node.Node).toBe('big');
  expect(two?.Node).toBe(one?.Node);
});

test('a scan of an agent visits each large instance once, and only a few in one step', async () => {
  const origin = { source: 'other', agent: 'scanned', details: 'd'.repeat(8000) };
  const ids = Array.from({ length: 40 }, (_, at) => `scanned${10 + at}`);
  await put(
    consul,
    ...ids.map((instanceId) => ({ instanceId, ttlMs: 0, permanent: true, origin })),
  );
  const visited: string[] = [];
  const owner = { namespace: 'default', agent: origin.agent };
  const scan = scanAgent(node.registry, owner, (one) => visited.push(one.instanceId) > 0, Infinity);
  scan.next();
  expect(visited.length).toBeLessThan(10);
  expect(runSteps(scan)).toHaveLength(ids.length);
  expect(visited).toEqual(ids);
});
