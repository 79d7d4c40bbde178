// What the xDS server derives from names, definitions and the client's zone.
import { expect, test } from 'vitest';
import { AdsClient } from '../../../support/ads-client.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { runAt } from '../../programs/cli/live-cli.ts';
import { instance, newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';

const env = disposeAfterAll(await startFixture());
await newestLevel(env.node);
const registry = env.registry();
const GRPC = { userAgentName: 'gRPC C-core linux' };

const cli = async (line: string) => expect((await runAt(env.address, line)).exitCode).toBe(0);
const add = (service_name: string, port: number, fields: object = {}) =>
  rpc(registry, 'register', {
    instance: instance({
      service_name,
      instance_id: `${service_name}-${port}`,
      port,
      ttl_ms: 600_000,
      ...fields,
    }),
  });

function subscriber(name: string, node: object = {}) {
  const client = new AdsClient(env.address);
  client.subscribe('eds', [name], { node });
  return Object.assign(client, {
    endpoints: async () => (await client.accept('eds')).endpoints[name],
  });
}

test.for([
  ['feed.default.svc', 1],
  ['feed.default.svc.cluster.local:50051', 1],
  ['Feed.virtual.default.svc.cluster.local.', 1],
  ['_admin._tcp.feed.default.svc.cluster.local', 2],
] as const)('the DNS name %s is a target', async ([name, port]) => {
  await add('feed', 1, { ports: { admin: 2 } });
  using client = subscriber(name);
  expect(await client.endpoints()).toEqual([`10.0.0.1 ${port} 100/100`]);
});

test('a named port in a namespace svc stays reachable', async () => {
  using client = subscriber('admin.api.svc');
  expect(await client.endpoints()).toEqual([]);
  await add('api', 1, { namespace: 'svc', ports: { admin: 2 } });
  expect(await client.endpoints()).toEqual(['10.0.0.1 2 100/100']);
});

test('a name that cannot be a service is logged', async () => {
  using client = subscriber('my_feed');
  await client.endpoints();
  expect(env.logged).toContainEqual(
    expect.objectContaining({
      msg: 'xds_invalid_name',
      detail: expect.stringContaining('my_feed'),
    }),
  );
});

test('a port number follows the definition', async () => {
  await add('pods', 8080);
  await cli('define mapped --from pods --port public=80:8080,admin=9090:9091');
  using client = subscriber('mapped:9090');
  expect(await client.endpoints()).toEqual(['10.0.0.1 9091 100/100']);
  await cli('define mapped --port public=9090:8080,admin=81:9091');
  expect(await client.endpoints()).toEqual(['10.0.0.1 8080 100/100']);
});

test('an address that returns is a new endpoint for gRPC', async () => {
  await add('fixed', 1);
  using client = subscriber('fixed', GRPC);
  const before = await client.accept('eds');
  await cli('maintenance on fixed-1 --force');
  await client.endpoints();
  await cli('maintenance off fixed-1');
  const after = await client.accept('eds');
  expect(after.endpoints).toEqual(before.endpoints);
  expect(after.resources).not.toEqual(before.resources);
});

test('the zone preference spills over, and yields to a split', async () => {
  await add('zoned', 1, { zone: 'a' });
  await add('zoned', 2, { zone: 'b' });
  await cli('split zoned v2=10 --force');
  using client = subscriber('zoned', { ...GRPC, locality: { zone: 'a' } });
  const percents = async () =>
    (await client.endpoints())?.map((one) => Math.round(Number(one.split('/')[1]) / 1e6));
  expect(await percents()).toEqual([100, 0]);
  await add('zoned', 4, { zone: 'b' });
  expect(await percents()).toEqual([67, 17, 17]);
  await add('zoned', 5, { zone: 'b', version: 'v2' });
  expect((await client.endpoints())?.map((one) => Number(one.split('/')[1]))).toEqual([
    18_000, 18_000, 18_000, 6000,
  ]);
});

test('the C core, whose timeouts end up to 2 s early, gets that much longer', async () => {
  await cli('policy timed --call-timeout-ms 1s');
  for (const [node, seconds] of [
    [GRPC, 3],
    [{ userAgentName: 'gRPC Go' }, 1],
  ] as const) {
    using client = new AdsClient(env.address);
    client.subscribe('lds', ['timed'], { node });
    const [listener] = (await client.accept('lds')).resources;
    const { apiListener } = listener as { apiListener: { apiListener: { value: string } } };
    // RouteAction.max_stream_duration, in the encoded connection manager.
    expect(Buffer.from(apiListener.apiListener.value, 'base64').toString('hex')).toContain(
      `a202060a04080${seconds}1000`,
    );
  }
});

const errorOf = async (failures: number) =>
  (await runAt(env.address, `policy sampled --ejection-failures ${failures}`)).err;

test('a sample that ordinary errors can fill gets a warning', async () => {
  expect(await errorOf(1)).toContain('can eject a healthy instance');
  expect(await errorOf(2)).not.toContain('eject');
});

/** The probability that at least `failures` of the calls fail, with 30 % ordinary errors. */
function chanceOf(failures: number, calls: number): number {
  let term = 0.3 ** calls;
  let sum = 0;
  for (let count = calls; count >= failures; count--) {
    sum += term;
    term *= (count / (calls - count + 1)) * (0.7 / 0.3);
  }
  return sum;
}

test.for([
  [2, 8],
  [3, 4],
  [5, 2],
  [10, 2.5],
  [96, 8],
] as const)(
  'with %i failures, gRPC ejects at %d calls per second, but not for ordinary errors',
  async ([failures, rate]) => {
    const name = `sample${failures}`;
    for (const at of [1, 2]) await add(name, at);
    await cli(`policy ${name} --ejection-failures ${failures}`);
    using client = subscriber(name, GRPC);
    client.subscribe('cds', [name]);
    const { outlierDetection: sent } = (await client.accept('cds')).resources[0] as unknown as {
      outlierDetection: {
        interval: { seconds: string };
        failurePercentageRequestVolume: { value: number };
        failurePercentageThreshold: { value: number };
      };
    };
    const volume = sent.failurePercentageRequestVolume.value;
    for (let calls = volume; calls < 2 * volume; calls++) {
      const tolerated = Math.floor((calls * sent.failurePercentageThreshold.value) / 100);
      expect(tolerated).toBeLessThan(calls);
      expect(chanceOf(tolerated + 1, calls)).toBeLessThan(1 / 15_000);
    }
    expect(volume / Number(sent.interval.seconds)).toBe(rate);
  },
);

test('a cluster has no call limit, and gRPC cannot eject the only endpoint', async () => {
  await add('ejecting', 1);
  await add('ejecting', 2);
  using client = subscriber('ejecting', GRPC);
  client.subscribe('cds', ['ejecting']);
  const cluster = async () => (await client.accept('cds')).resources[0];
  expect(await cluster()).toHaveProperty(
    'circuitBreakers.thresholds.0.maxRequests.value',
    2 ** 31 - 1,
  );
  await cli('policy ejecting --ejection-failures 2');
  expect(await cluster()).toHaveProperty(
    'outlierDetection.failurePercentageRequestVolume.value',
    8,
  );
  await rpc(registry, 'deregister', { instance_id: 'ejecting-2' });
  expect(await cluster()).toHaveProperty('outlierDetection', null);
});
