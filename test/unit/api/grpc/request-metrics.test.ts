// The requests of every API are counted and timed, and a rejected registration is logged.
import { once } from 'node:events';
import { pino } from 'pino';
import { expect, test } from 'vitest';
import { RequestMetrics } from '../../../../src/api/listener/request-metrics.ts';
import { createThrottledLog } from '../../../../src/shared/telemetry/throttled-log.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { until } from '../../../support/poll.ts';
import { startConsulFixture } from '../../integrations/consul/api/consul-fixture.ts';
import { startHttpFixture } from '../http/http-fixture.ts';
import { instance, startFixture } from './server-fixture.ts';

test('requests are counted by API, method and code, without names from the client', async () => {
  const logged: unknown[] = [];
  const log = pino({}, { write: (line) => logged.push(JSON.parse(line)) });
  const requests = new RequestMetrics(createThrottledLog(log, new FakeClock()));
  await using env = await startFixture({ requests });
  await using http = await startHttpFixture({ env, requests });
  await using consul = await startConsulFixture({ env, requests });
  const registry = env.registry();
  const invalid = { service_name: 'secret_name', instance_id: 'a', host: '127.0.0.1', port: 1 };
  for (const path of ['/register', '/v1/register', '/secret'])
    await http.send('POST', path, invalid);
  await expect(rpc(registry, 'Register', { instance: invalid })).rejects.toThrow('service_name');
  await rpc(registry, 'Register', { instance: instance({ instance_id: 'b' }) });
  await consul.send('PUT', '/v1/agent/service/register', {});
  const watch = registry.Watch().on('error', () => undefined);
  watch.write({});
  await once(watch, 'data');
  watch.cancel();
  await until('the end of the watch', () => env.node.status().watches === 0);

  const { text } = await http.fetch('/metrics');
  const expected = [
    '{api="http",method="POST /register",code="400"} 2',
    '{api="http",method="other",code="404"} 1',
    '{api="grpc",method="rollcall.v1.Registry/Register",code="INVALID_ARGUMENT"} 1',
    '{api="grpc",method="rollcall.v1.Registry/Register",code="OK"} 1',
    '{api="consul",method="PUT /agent/service/register",code="400"} 1',
    '{api="grpc",method="rollcall.v1.Registry/Watch",code="CANCELLED"} 1',
  ];
  expect(text.match(/(?<=^rollcall_requests_total).*/gm)).toEqual(expected);
  expect(text.match(/(?<=^rollcall_request_duration_seconds_count).*/gm)).toEqual(expected);
  expect(logged).toMatchObject([
    {
      event: 'registration_rejected',
      peer: '127.0.0.1',
      reason: '400',
      field: 'instance.service_name',
    },
    { reason: 'INVALID_ARGUMENT', field: 'instance.service_name' },
  ]);
  expect(JSON.stringify(logged) + text).not.toContain('secret');
});
