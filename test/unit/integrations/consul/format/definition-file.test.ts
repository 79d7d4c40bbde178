// `rollcall register --file` with Consul's service definitions.
import { expect, test } from 'vitest';
import { instancesFromFile } from '../../../../../src/programs/cli/options/instance-input.ts';
import { FakeContext } from '../../../../support/cli-context.ts';
import { call } from '../../../api/grpc/server-fixture.ts';
import { AGENT, startWriteFixture } from '../api/write-fixture.ts';

function read(file: object | string): ReturnType<typeof instancesFromFile> {
  const context = new FakeContext();
  context.files.set('f', typeof file === 'string' ? file : JSON.stringify(file));
  return instancesFromFile('f', undefined, context);
}

const web = { name: 'Web_Shop', id: 'web', address: AGENT, port: 1 };

test('a file registers the same instance as the API', async () => {
  const http = { http: 'https://localhost:1/up', header: { 'X-A': ['1'] }, method: 'POST' };
  const service = {
    ...web,
    tags: ['a'],
    meta: { team: 'shop' },
    weights: { passing: 7, warning: 2 },
    locality: { region: 'r', zone: 'z' },
    checks: [
      { ...http, body: 'b', interval: '1h', deregister_critical_service_after: '90m' },
      { grpc: '127.0.0.1:1/s', grpc_use_tls: true, tls_server_name: 'n', interval: '1h' },
      { tcp: 'localhost:1', interval: '1h', failures_before_critical: 3, status: 'passing' },
    ],
  };
  const check = { name: 'Beat', service_id: 'web', ttl: '30s' };
  await using api = await startWriteFixture();
  await api.register(service);
  await api.put('agent/check/register', check);
  const generation = api.instance('web')?.generation;
  const [instance = null, other] = read({
    datacenter: 'dc1',
    services: [service, { ...web, id: 'other' }],
    check,
  });
  await call((done) => api.env.registry().Register({ instance }, done));
  expect(api.instance('web')).toMatchObject({ generation, checks: { length: 4 } });
  expect([instance?.instance_id, other?.checks]).toEqual([`web:${AGENT}`, []]);
});

test("a file has Consul's defaults and order for files, which differ from the API's", () => {
  const checks = { check: [{ ttl: '5s' }], checks: [{ ttl: '6s' }] };
  const [instance] = read({ service: [{ ...web, weights: [{ passing: 10 }], ...checks }] });
  // The details state only a warning weight other than 1.
  expect(instance).toMatchObject({ weight: 1000, origin: { details: '{"name":"Web_Shop"}' } });
  expect(instance?.checks).toMatchObject([
    { name: 'service-1', reported: { ttl_ms: 6000 } },
    { name: 'service-2', reported: { ttl_ms: 5000 } },
  ]);
});

test.each([
  [{ service: { name: 'web' } }, 'f: service.address: is missing'],
  [{ services: [web, { ...web, check: { args: ['x'] } }] }, 'services[1].Check.args: script'],
  [{ service: web, check: { name: 'disk', ttl: '5s' } }, 'move the check to its service'],
  [{ service: web, checks: [{ name: 'a', ttl: '5s', service_id: 'x' }] }, 'not in this file'],
  [{ service: { ...web, weights: [{ passing: 2 }, {}] } }, 'Weights: must be one object'],
  [{ service: { ...web, meta: [{ a: '1' }, { b: '2' }] } }, 'merge the blocks'],
  [web, 'is a Consul service definition: wrap it in {"service": …}'],
  ['service {\n  name = "web"\n}', 'is Consul HCL: use'],
  ['# web\nservice {\n  name = "web" # a\n  port = 80\n}', 'is Consul HCL: use'],
  ['service = {\n  name = "web"\n}', 'is Consul HCL: use'],
])('%j is rejected', (file, message) => {
  expect(() => read(file)).toThrow(message);
});
