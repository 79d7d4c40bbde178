// What each kind of client gets from a node that is not current, on server processes
// (docs/design/watches-and-drains.md).
import { randomUUID } from 'node:crypto';
import { encode } from 'dns-packet';
import { expect, test } from 'vitest';
import { watch } from '../../src/client/index.ts';
import { rollcall } from '../../src/client/sdk.ts';
import { defined } from '../../src/shared/lib/assert.ts';
import { STALE_AFTER_MS } from '../../src/shared/model/protocol/freshness.ts';
import { AdsClient } from '../support/ads-client.ts';
import { clientFor } from '../support/client-for.ts';
import { queryOf, queryOverUdp } from '../support/dns-client.ts';
import { freePorts } from '../support/free-ports.ts';
import { startFullListener } from '../support/full-listener.ts';
import { disposeAfterAll } from '../support/hooks.ts';
import { until } from '../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../support/process-cluster.ts';
import { startSocketRelay } from '../support/socket-relay.ts';

const DEADLINE_MS = 60_000;
const quiet = { info: (): void => undefined, warn: (): void => undefined };

/** Three nodes. The first also serves HTTP, DNS and the Consul API, and has the instance `a`. */
async function start() {
  const [http, consul, dns = 0] = await freePorts(3);
  const listeners = Object.entries({ http, consul, dns }).map(
    ([name, port]) => `--listen-${name}=127.0.0.1:${port}`,
  );
  const ownFlags = (id: string): readonly string[] => (id === 'n1' ? listeners : []);
  const cluster = await ProcessCluster.start({ relaysPeers: true, ownFlags });
  const [first, second, third] = cluster.nodes as readonly [ProcessNode, ProcessNode, ProcessNode];
  const majority = clientFor([second.clientAddress], { timeoutMs: DEADLINE_MS });
  const register = async (id: string, port = 1): Promise<void> => {
    const instance = { service_name: 'pay', instance_id: id, host: '127.0.0.1', port };
    const request_id = randomUUID();
    await majority.register({ instance: { ...instance, ttl_ms: 600_000 }, request_id });
  };
  await register('a');
  await until('n1 to have the instance', async () => (await first.status()).instances === '1');
  const query = encode(queryOf('pay.default.svc.cluster.local', 'A'));
  const lookUp = async (): Promise<string> =>
    (await queryOverUdp({ host: '127.0.0.1', port: dns }, [query], 5000)).rcode;
  const get = (path: string): Promise<Response> => fetch(`http://127.0.0.1:${http}${path}`);
  const getConsul = (parameters: string): Promise<Response> =>
    fetch(`http://127.0.0.1:${consul}/v1/health/service/pay?${parameters}`);
  return {
    cluster,
    first,
    second,
    third,
    majority,
    register,
    get,
    getConsul,
    lookUp,
    responses: async () => ({
      ready: (await get('/readyz')).status,
      current: (await get('/readyz?current')).status,
      dns: await lookUp(),
      consul: (await getConsul('stale')).status,
    }),
    async [Symbol.asyncDispose]() {
      majority.close();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

const eventually = <T>(read: () => T | Promise<T>) => expect.poll(read, { timeout: DEADLINE_MS });

const shared = disposeAfterAll(await start());

/** The shared cluster. Disposal ends the test's faults and removes its instances. */
const borrow = () => ({
  ...shared,
  async [Symbol.asyncDispose]() {
    const { cluster, first, majority } = shared;
    first.signal('SIGCONT');
    cluster.relayTo(first).heal();
    await cluster.startStopped();
    for (const instance_id of ['b', 'c'])
      await majority.deregister({ instance_id, request_id: randomUUID() });
    for (const node of cluster.nodes) {
      using client = clientFor([node.clientAddress], { timeoutMs: DEADLINE_MS });
      expect((await client.listInstances({})).instances).toHaveLength(1);
      await eventually(() => node.status()).toMatchObject({ current: true, instances: '1' });
    }
  },
});

test('G24: clients leave an isolated node, and its probes fail until it has caught up', async () => {
  await using env = borrow();
  const { cluster, first } = env;
  const lines: string[] = [];
  const logger = { ...quiet, warn: (line: string) => void lines.push(line) };
  await using sdk = rollcall({ endpoints: cluster.endpoints, endpointOrder: 'listed', logger });
  // Knows only the isolated node, so it needs the members' addresses.
  await using lone = rollcall({ endpoints: first.clientAddress, logger });
  const services = [sdk.service('pay'), lone.service('pay')];
  await Promise.all(services.map((service) => service.ready()));
  const plain = await env.get('/v1/services/pay/watch');
  const stale = await env.get('/v1/services/pay/watch?consistency=stale');
  const strict = await env.get('/v1/services/pay/watch?require_current');
  const index = (await env.getConsul('')).headers.get('x-consul-index');
  const blocked = env.getConsul(`index=${index}&wait=10m`);

  cluster.relayTo(first).partition();
  await env.register('b');
  await eventually(() => services.map(({ instances }) => instances.length)).toEqual([2, 2]);
  expect(services.map(({ freshness }) => freshness.live)).toEqual([true, true]);
  expect(await strict.text()).toMatch(/event: end\ndata: .*behind: this node is not known/);
  expect((await blocked).status).toBe(200);
  await eventually(env.responses).toEqual({
    ready: 503,
    current: 503,
    dns: 'SERVFAIL',
    consul: 200,
  });
  const failed = await env.getConsul('');
  expect([failed.status, await failed.text()]).toEqual([500, 'No cluster leader']);
  expect(failed.headers.get('connection')).toBe('close');
  expect((await env.get('/v1/services/pay/watch?require_current&consistency=stale')).status).toBe(
    503,
  );
  expect(await plain.text()).toMatch(/event: end\ndata: .*behind: this node is not known/);
  let events = '';
  for await (const chunk of defined(stale.body ?? undefined, 'a stream has a body')) {
    events += Buffer.from(chunk).toString();
    const ages = [...events.matchAll(/"age_ms":(\d+)/g)].map(([, ageMs]) => Number(ageMs));
    if (Math.max(...ages) > 2 * STALE_AFTER_MS) break;
  }
  expect(events).not.toContain('event: end');

  cluster.relayTo(first).heal();
  await eventually(env.responses).toEqual({
    ready: 200,
    current: 200,
    dns: 'NOERROR',
    consul: 200,
  });
});

test('G19: an outdated node serves no DNS, also after a restart, until no member is current', async () => {
  await using env = await start();
  const { cluster, first } = env;
  const outdated = { ready: 503, current: 503, consul: 200 };
  await eventually(env.responses).toMatchObject({ current: 200 });
  cluster.relayTo(first).partition();
  await eventually(env.responses).toEqual({ ...outdated, dns: 'SERVFAIL' });
  expect((await env.getConsul('')).status).toBe(500);

  await first.kill();
  first.start();
  // Until the node stops waiting for a leader, the probe gives another reason.
  await eventually(async () => (await env.get('/readyz')).text()).toContain(
    'not known to be current',
  );
  await eventually(env.responses).toEqual({ ...outdated, dns: 'SERVFAIL' });

  // Once no member is current, the old state is the best that there is.
  await Promise.all([env.second.kill(), env.third.kill()]);
  await eventually(env.responses).toEqual({ ...outdated, ready: 200, dns: 'NOERROR' });
});

test('G25: a node that was frozen gives a resolver no old records to cache', async () => {
  await using env = borrow();
  await eventually(env.lookUp).toBe('NOERROR');
  env.first.signal('SIGSTOP');
  await env.register('b');
  await expect(env.lookUp()).rejects.toThrow();
  const queued = env.lookUp();
  env.first.signal('SIGCONT');
  expect(await queued).toBe('SERVFAIL');
  await eventually(env.lookUp).toBe('NOERROR');
});

test('G24: a gRPC xDS client that returns to its first address is sent on to the next', async () => {
  await using env = borrow();
  const target = `ipv4:${env.cluster.endpoints.join(',')}`;
  using before = new AdsClient(target);
  before.subscribe('eds', ['pay']);
  await before.accept('eds');
  env.cluster.relayTo(env.first).partition();
  await env.register('b', 2);
  expect((await before.ended).details).toMatch(/^behind: /);
  using after = new AdsClient(target);
  after.subscribe('eds', ['pay']);
  expect((await after.accept('eds')).endpoints['pay']).toHaveLength(2);
});

test('G24: a watch leaves a frozen node without a gap or a duplicate', async () => {
  await using env = borrow();
  using client = clientFor(env.cluster.endpoints, { timeoutMs: DEADLINE_MS });
  const ids: string[] = [];
  const [stop, reconnects] = [new AbortController(), [] as string[]];
  const onReconnect = ({ message }: { message: string }): void => void reconnects.push(message);
  const options = { selector: {}, resumeToken: '', signal: stop.signal, onReconnect };
  for await (const { changes } of watch(client, options)) {
    ids.push(...changes.map(({ instance }) => instance?.instance_id ?? ''));
    if (ids.length === 3) stop.abort();
    if (ids.length > 1 || changes.length === 0) continue;
    env.first.signal('SIGSTOP');
    for (const id of ['b', 'c']) await env.register(id);
  }
  expect(ids).toEqual(['a', 'b', 'c']);
  // The old stream never had to time out.
  expect(reconnects).toEqual([]);
});

test('G24: advertised addresses that drop packets do not keep a client from moving', async () => {
  await using unreachable = await startFullListener();
  const flags = ['--advertise-client', unreachable.address];
  await using cluster = await ProcessCluster.start({ relaysPeers: true, flags });
  const [first, second] = cluster.nodes as readonly [ProcessNode, ProcessNode];
  await using sdk = rollcall({
    endpoints: cluster.endpoints,
    endpointOrder: 'listed',
    logger: quiet,
  });
  const service = sdk.service('pay');
  await until('the list is live', () => service.freshness.live);
  cluster.relayTo(first).partition();
  using majority = clientFor([second.clientAddress], { timeoutMs: DEADLINE_MS });
  const instance = { service_name: 'pay', instance_id: 'a', host: '127.0.0.1', port: 1 };
  await majority.register({ instance: { ...instance, ttl_ms: 600_000 }, request_id: 'a' });
  await eventually(() => service.instances).toHaveLength(1);
});

test('G24: a client behind a load balancer reconnects until it reaches a current node', async () => {
  await using env = borrow();
  const targets = [env.first.clientAddress, env.first.clientAddress];
  await using balancer = await startSocketRelay(() => targets.shift() ?? env.second.clientAddress);
  // With a proxy setting, the client dials no member directly.
  using client = clientFor([balancer.address], { useProxy: true, timeoutMs: DEADLINE_MS });
  const stop = new AbortController();
  for await (const message of watch(client, {
    selector: {},
    resumeToken: '',
    signal: stop.signal,
  })) {
    if (message.reset) {
      env.cluster.relayTo(env.first).partition();
      await env.register('b');
    } else if (message.changes.length > 0) stop.abort();
  }
  expect(balancer.accepted()).toBeGreaterThanOrEqual(3);
});

test('G25: without a quorum, the last node stays ready and clients know the age of their lists', async () => {
  await using env = borrow();
  const options = { endpoints: env.cluster.endpoints, logger: quiet };
  await using sdk = rollcall(options);
  const service = sdk.service('pay');
  await service.ready();
  await Promise.all([env.second.kill(), env.third.kill()]);
  const sinceMs = performance.now();
  await eventually(env.responses).toEqual({
    ready: 200,
    current: 503,
    dns: 'NOERROR',
    consul: 200,
  });
  expect((await env.getConsul('')).status).toBe(200);
  await using late = rollcall(options);
  await late.service('pay').ready();
  using xds = new AdsClient(env.first.clientAddress);
  xds.subscribe('eds', ['pay']);
  expect((await xds.accept('eds')).endpoints['pay']).toHaveLength(1);
  for (const one of [service, late.service('pay')]) {
    await until('the list is not live', () => !one.freshness.live);
    const outageMs = Math.floor(performance.now() - sinceMs);
    expect(one.freshness.ageMs).toBeGreaterThanOrEqual(outageMs - 1000);
    expect(one.instances).toHaveLength(1);
  }
  env.second.start();
  await until(
    'the lists are live',
    () => service.freshness.live && late.service('pay').freshness.live,
  );
});

test('a removed node serves no client', async () => {
  await using env = await start();
  using xds = new AdsClient(env.first.clientAddress);
  xds.subscribe('eds', ['pay']);
  await xds.accept('eds');
  await env.majority.removeMember('n1');
  await eventually(env.responses).toEqual({
    ready: 503,
    current: 503,
    dns: 'SERVFAIL',
    consul: 500,
  });
  await xds.ended;
  const stale = await env.get('/v1/services/pay/instances?consistency=stale');
  expect(await stale.text()).toContain('was removed from its cluster');
  // The nodes that reported the removal are gone.
  await Promise.all([env.second.kill(), env.third.kill()]);
  expect((await env.get('/readyz')).status).toBe(503);
});
