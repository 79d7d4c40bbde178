// Outside monitoring sees the failure of a last resort, and clients keep routing to it.
import { expect, test } from 'vitest';
import { until } from '../../../../support/poll.ts';
import { newestLevel } from '../../../api/grpc/server-fixture.ts';
import { startHttpFixture } from '../../../api/http/http-fixture.ts';
import { startConsulFixture } from './consul-fixture.ts';

test('health/state/critical and Prometheus discovery show a last resort', async () => {
  await using http = await startHttpFixture();
  const { env } = http;
  await using consul = await startConsulFixture({ env });
  const read = async (path: string) => (await consul.fetch(`/v1/health/${path}`)).json;
  await newestLevel(env.node);
  await http.send('PUT', '/v1/definitions/copy', { selector: { services: ['pay'] } });
  const register = (TTL: string) =>
    consul.send('PUT', '/v1/agent/service/register', {
      Name: 'pay',
      Port: 80,
      Check: { TTL, Status: 'passing' },
    });
  await register('10m');
  expect(await read('state/critical')).toEqual([]);
  await register('2s');
  await http.send('POST', '/v1/register', {
    service_name: 'native',
    instance_id: 'n',
    host: '127.0.0.1',
    port: 81,
    ttl_ms: 2000,
  });
  // Only an instance with a connection of its own is a last resort alone.
  for (const record of env.node.registry.records()) env.node.registrants.link({}, record);
  const names = ['pay', 'native', 'copy'];
  const { protection } = env.node.registry;
  await until('the last resorts', () =>
    names.every((name) => protection.lastResortsIn('default', name) === 1),
  );

  for (const name of names) {
    const filter = `?filter=ServiceName==${name}`;
    const Output = expect.stringMatching(/^In use as a last resort: /);
    expect(await read(`state/critical${filter}`)).toMatchObject([{ Status: 'critical', Output }]);
    expect(await read(`state/any${filter}`)).toMatchObject([{ Status: 'passing', Output }]);
    expect(await read(`service/${name}?passing`)).toHaveLength(1);
  }
  const labels = { __meta_rollcall_status: 'healthy', __meta_rollcall_condition: 'last_resort' };
  expect((await http.fetch('/v1/prometheus/sd')).json).toMatchObject([{ labels }, { labels }]);
});
