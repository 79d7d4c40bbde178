// Authorization follows effects. Narrow grants send every RPC and every write route of both HTTP
// APIs, taken from the product's own tables. A denied request changes nothing, and an accepted one
// changes no service that its grant does not cover, at once or at that service's next registration.
import { afterAll, expect, test } from 'vitest';
import { BlockingQueries } from '../../../../../src/integrations/consul/api/blocking-queries.ts';
import { consulRoutes } from '../../../../../src/integrations/consul/api/server.ts';
import { decodeInstance, isLastResort } from '../../../../../src/core/registry/index.ts';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { seededRandom } from '../../../../../src/shared/lib/random.ts';
import { disposeAfterAll } from '../../../../support/hooks.ts';
import { until } from '../../../../support/poll.ts';
import { listenerContext } from '../../../api/contexts.ts';
import { everyRoute, everyRpc } from '../../../api/every-call.ts';
import { NODES, startAccessFixture } from './access-fixture.ts';
import { consulSettings } from './consul-fixture.ts';
import { DRAWN_ADDRESS, nodeClaims, SERVER_NODE, UNUSED_NODE, WriteDraws } from './write-draws.ts';

/** `covers`: the services that the rules may change. `node`: the agents of the nodes that they may. */
const GRANTS: Readonly<Record<string, { rules: string; covers: RegExp; node?: RegExp }>> = {
  app: { rules: 'all:default/app', covers: /^default\/app$/ },
  reader: { rules: 'all:default/app read:*', covers: /^default\/app$/ },
  prefix: { rules: 'all:default/app all:default/r*', covers: /^default\/app$/ },
  shop: { rules: 'all:shop/* read:*', covers: /^shop\// },
  host: {
    rules: `all:default/app all:default/${NODES}:127.0.0.12`,
    covers: /^default\/app$/,
    node: /^127\.0\.0\.12$/,
  },
  hosts: { rules: `all:default/app all:default/${NODES}`, covers: /^default\/app$/, node: /./ },
  writer: { rules: `register:default/${NODES} read:*`, covers: /^$/, node: /./ },
};
const ROUNDS = 4;
const MAX_DRAWS = 6;

const {
  api,
  http,
  tokens,
  registry,
  put,
  get,
  native,
  send: consul,
} = disposeAfterAll(
  await startAccessFixture(
    {
      ...Object.fromEntries(Object.entries(GRANTS).map(([name, { rules }]) => [name, rules])),
      team: 'register:default/ledger register:default/pg register:default/cache register:default/late',
    },
    { limits: { ttlMinMs: 500 } },
  ),
);
const draws = new WriteDraws(seededRandom(68));

interface Operation {
  readonly name: string;
  /** Returns the request and the response as text. */
  send(grant: string): Promise<readonly [request: string, response: string]>;
}

const client = api.env.registry();
const rpcs = everyRpc().map(
  (rpc): Operation => ({
    name: rpc.name,
    async send(grant) {
      const request = draws.message(rpc.request);
      return [JSON.stringify(request), await rpc.call(client, tokens.get(grant) ?? '', request)];
    },
  }),
);

const httpWrites = (await everyRoute(http.url))
  .filter(({ method }) => method !== 'GET')
  .map(
    ({ method, path, body: schema }): Operation => ({
      name: `${method} ${path}`,
      async send(grant) {
        const url = path.replaceAll(
          /\{(\w+)\}/g,
          (_, name: string) => (draws.field(name) as string | undefined) ?? 'app',
        );
        // The `instances` of a preview are references, like beats.
        const drawn = path.endsWith('/protection/preview')
          ? { instances: draws.field('beats') }
          : schema && draws.message(schema);
        // The path has these fields, and the body must not contradict it.
        const body =
          drawn &&
          Object.fromEntries(Object.entries(drawn).filter(([key]) => !path.includes(`{${key}}`)));
        const { status, text } = await native(grant, method, url.replace(/^\/(?:v1\/)?/, ''), body);
        return [`${url} ${JSON.stringify(body)}`, `${status} ${text}`];
      },
    }),
  );

const context = {
  ...listenerContext(api.env.node, () => undefined),
  settings: consulSettings,
};
const queries = new BlockingQueries(context);
afterAll(() => queries.close());
const consulWrites = consulRoutes(context, queries)
  .filter(({ method }) => method !== 'GET')
  .map(
    ({ method, path, id, hasBody }): Operation => ({
      name: `Consul ${method} ${path}`,
      async send(grant) {
        const body = hasBody && defined(draws.consulBodies[path], `${path} needs a body`)();
        const url = `${path.slice(1)}${id ? `/${draws.consulId(id)}` : ''}?${draws.consulQuery()}`;
        const agent = draws.pick(['127.0.0.11', '127.0.0.12', '127.0.0.13']);
        return [
          `${url} ${JSON.stringify(body)} from ${agent}`,
          await consul(grant, method, url, body, agent),
        ];
      },
    }),
  );

const isDenied = (response: string): boolean =>
  /^(?:40[13] |7 PERMISSION|16 UNAUTH)/.test(response);
const isInvalid = (response: string): boolean => /^(?:400 |3 INVALID|13 INTERNAL)/.test(response);

/** The other team's registrations that state no address of their own. */
async function registerTeam(): Promise<void> {
  const Check = { CheckID: 'beat', TTL: '1h', Status: 'passing' };
  await put('team', 'agent/service/register', { Name: 'ledger', Port: 80, Check });
  for (const [Node, Address, Service] of [
    ['ext', '127.0.0.20', 'pg'],
    ['stated', '127.0.0.21', 'cache'],
  ]) {
    const request = { Node, Address, SkipNodeUpdate: true, Service: { Service, Port: 80 } };
    await put('team', 'catalog/register', request);
  }
}

async function reset(): Promise<void> {
  for (const name of ['app', NODES])
    await native('admin', 'DELETE', `definitions/${name}?force=true`);
  for (const { namespace, instanceId } of Array.from(registry.records())) {
    const path = `instances/${instanceId}`;
    if (instanceId === 'vault' && namespace === 'default') continue;
    await native('admin', 'PUT', `${path}/status?namespace=${namespace}`, { maintenance: false });
    await native('admin', 'DELETE', `${path}?namespace=${namespace}`);
  }
  const Check = { Name: 'disk', Status: 'passing' };
  await put('admin', 'catalog/register?bind', {
    Node: 'db-1',
    ID: 'id-db',
    Address: '127.0.0.11',
    Check,
  });
  await put('admin', 'catalog/register', {
    Node: 'ext',
    ID: 'id-ext',
    Address: '127.0.0.20',
    Check,
  });
  await put('admin', 'agent/service/register', { Name: 'app' });
  const billing = { service_name: 'billing', instance_id: 'billing', host: '127.0.0.13', port: 80 };
  await native('admin', 'POST', 'register', { ...billing, permanent: true });
  await registerTeam();
}

const instances = () =>
  Array.from(registry.records(), (record) => {
    const { host, port, origin } = decodeInstance(record.encoded);
    const { namespace, serviceName, instanceId: id, status } = record;
    const service = `${namespace}/${serviceName}`;
    return { service, id, address: `${host}:${port}`, status, agent: origin?.agent ?? '' };
  });

const wholeState = () => ({
  revision: registry.revision,
  instances: instances(),
  agents: [...registry.agents.inMaintenance()],
  members: api.env.node.status().members.length,
});

const isNode = (service: string): boolean => service === `default/${NODES}`;

/** The other team's services that are shown with a tagged address of a drawn request. */
async function redirectedServices(): Promise<readonly string[]> {
  const names = ['ledger', 'pg', 'cache', 'late'];
  const replies = await Promise.all(names.map((name) => get('admin', `health/service/${name}`)));
  return names.filter((_, at) => replies[at]?.text.includes(DRAWN_ADDRESS));
}

/** What the grant must not change. A node decides the status of the instances on it. */
async function foreignState(grant: string) {
  const { covers, node = /^(?!)/ } = defined(GRANTS[grant], 'a grant');
  const foreign = instances()
    .filter(
      ({ service, agent }) =>
        !covers.test(service) && !(isNode(service) && node.test(agent || '-')),
    )
    .map((one) => (node.test(one.agent) ? { ...one, status: '' } : one))
    .toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const names = node.test('any') ? [] : ['db-1', 'ext', 'stated', SERVER_NODE];
  const nodes = await Promise.all(names.map((name) => get('admin', `catalog/node/${name}`)));
  return {
    foreign,
    redirected: await redirectedServices(),
    nodes: nodes.map(({ json }) => json?.['Node']?.['Address']),
    agents: [...registry.agents.inMaintenance()].filter((one) => !covers.test(`${one.namespace}/`)),
    grants: registry.grants.version,
    protection: (await native('admin', 'GET', 'protection')).json['protect'],
  };
}

async function expectOwnAddresses(trace: string): Promise<void> {
  await registerTeam();
  await put('team', 'agent/service/register', { Name: 'late', Port: 80 }, '127.0.0.13');
  expect(await redirectedServices(), trace).toEqual([]);
  const expected = { ledger: 11, pg: 20, cache: 21, late: 13 };
  for (const [name, last] of Object.entries(expected)) {
    const addresses = instances().flatMap((one) =>
      one.service === `default/${name}` ? one.address : [],
    );
    expect(
      addresses.filter((one) => one !== `127.0.0.${last}:80`),
      trace,
    ).toEqual([]);
  }
}

await native('admin', 'PUT', 'protection', { protect: 'ON', last_resort_ms: 3_600_000 });
await native('admin', 'POST', 'register', {
  service_name: 'vault',
  instance_id: 'vault',
  host: '127.0.0.66',
  port: 80,
  permanent: true,
  checks: [{ name: 'up', reported: { ttl_ms: 500 }, initial_status: 'PASSING' }],
});
const vault = () => defined(registry.get('default', 'vault'), 'vault');
// Only an instance with a connection of its own is a last resort alone.
api.env.node.registrants.link({}, vault());
await until('a last resort', () => isLastResort(vault()));

const operations = [...rpcs, ...httpWrites, ...consulWrites];
/** The names of the operations that passed validation. */
const reached = new Set<string>();

/** Draws again while the request is invalid and has changed nothing. */
async function sendValid(operation: Operation, grant: string, { revision }: { revision: number }) {
  for (let attempt = 1; ; attempt++) {
    const sent = await operation.send(grant);
    if (!isInvalid(sent[1]) || attempt === MAX_DRAWS || registry.revision !== revision) return sent;
  }
}

test.for(Object.keys(GRANTS))('the grant %s changes only what it covers', async (grant) => {
  // The requests with the most variants are sent more often.
  const registrations = operations.filter(({ name }) => /\bregister/i.test(name));
  for (let round = 0; round < ROUNDS; round++) {
    await reset();
    const foreign = await foreignState(grant);
    let trace = '';
    for (const one of operations.filter((_, at) => at % 2 === round % 2)) {
      for (const operation of [one, draws.pick(registrations)]) {
        const { name } = operation;
        const before = wholeState();
        const [request, response] = await sendValid(operation, grant, before);
        const step = `\n${name} ${request} -> ${response.slice(0, 200)}`;
        if (!isInvalid(response)) reached.add(name);
        if (isDenied(response)) expect(wholeState(), trace + step).toEqual(before);
        if (registry.revision === before.revision) continue;
        trace += step;
        expect(await foreignState(grant), trace).toEqual(foreign);
      }
    }
    expect(await foreignState(grant), trace).toEqual(foreign);
    await expectOwnAddresses(trace);
  }
});

/** The other team registers a new service on the node, with and without its address. */
async function expectUnaffected(grant: string, Node: string, trace: string): Promise<void> {
  const Address = '127.0.0.22';
  const Service = { Service: 'late', Port: 80 };
  for (const request of [
    { SkipNodeUpdate: true, Service },
    { SkipNodeUpdate: true, Service, Address },
    { SkipNodeUpdate: true, Service: { ...Service, Address } },
    { Service, Address },
  ]) {
    const reply = await put('team', 'catalog/register', { Node, ...request });
    const step = `${trace}\n${JSON.stringify(request)} -> ${reply}`;
    const hasAddress = JSON.stringify(request).includes(Address);
    // A description of a node that another tenant has described can be denied.
    expect(reply, step).toMatch(
      hasAddress ? (request.SkipNodeUpdate ? /^200/ : /^200|^403/) : /^400/,
    );
    for (const late of instances().filter(({ service }) => service === 'default/late')) {
      const status = GRANTS[grant]?.node?.test('any') ? late.status : 'healthy';
      expect(late, step).toMatchObject({ address: `${Address}:80`, status });
      expect(await redirectedServices(), step).toEqual([]);
      await native('admin', 'DELETE', `instances/${late.id}`);
    }
  }
}

test.for(['app', 'host', 'hosts'])(
  'the grant %s gains nothing by naming a node first',
  async (grant) => {
    await reset();
    const foreign = await foreignState(grant);
    const ids = new Set(instances().map(({ id }) => id));
    for (const name of [SERVER_NODE, UNUSED_NODE]) {
      for (const { path, body } of nodeClaims(name)) {
        await (path === 'register' ? native(grant, 'POST', path, body) : put(grant, path, body));
        const trace = `${path} ${JSON.stringify(body)}`;
        const added = instances().filter(({ id }) => !ids.has(id));
        expect(await foreignState(grant), trace).toEqual(foreign);
        if (name === UNUSED_NODE && added.length > 0) await expectUnaffected(grant, name, trace);
        for (const { id } of added) await native('admin', 'DELETE', `instances/${id}`);
      }
    }
  },
);

test('each operation was sent with a valid request', () => {
  expect(operations.map(({ name }) => name).filter((name) => !reached.has(name))).toEqual([]);
});
