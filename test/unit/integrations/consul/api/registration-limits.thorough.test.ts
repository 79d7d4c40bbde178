// Unusual registrations that Consul accepts, and the verification of certificates in checks.
import { expect, test } from 'vitest';
import { decodeInstance } from '../../../../../src/core/registry/index.ts';
import { recordLimitSpecs } from '../../../../../src/shared/model/instance/record-limits.ts';
import { clientFor } from '../../../../support/client-for.ts';
import { until } from '../../../../support/poll.ts';
import { type ConsulFixtureOptions, startConsulFixture } from './consul-fixture.ts';
import { startWriteFixture } from './write-fixture.ts';

async function register(service: object, options?: ConsulFixtureOptions) {
  await using api = await startConsulFixture(options);
  const send = () => api.send('PUT', '/v1/agent/service/register', { Name: 'a', ...service });
  await until('the command level', async () => (await send()).status < 500);
  const { text } = await send();
  using client = clientFor([api.env.address]);
  const [instance] = (await client.listInstances({})).instances;
  return { text, instance };
}

const Check = { HTTP: 'https://127.0.0.1:1/', Interval: '1h' };

test.for([
  [{ Method: 'PUT' }, { method: 'PUT' }],
  [{ Header: { Connection: ['close'], A: ['b'] } }, { headers: { A: 'b' } }],
  [{ TCP: '127.0.0.1:2' }, { port: 1 }],
])('accepts an HTTP check with %j', async ([fields, http]) => {
  const { instance } = await register({ Check: { ...Check, ...fields } });
  expect(instance?.checks).toMatchObject([{ http }]);
});

const tags = (length: number, bytes: number) =>
  Array.from({ length }, (_, at) => String(at).padEnd(bytes, 'x'));

test.for([
  ['--limit-record-bytes', { Tags: tags(40, 430) }],
  ['--limit-tags', { Tags: tags(120, 430) }],
  ['--limit-tag-bytes', { Tags: tags(1, 2000) }],
  ['--limit-checks', { Checks: Array.from({ length: 32 }, () => ({ TTL: '1h' })) }],
] as const)('the error names %s, which can be raised far enough', async ([flag, service]) => {
  expect((await register(service)).text).toContain(flag);
  const names = ['recordBytes', 'tags', 'tagBytes', 'checks'] as const;
  const limits = Object.fromEntries(names.map((name) => [name, recordLimitSpecs[name].max]));
  expect((await register(service, { limits })).text).toBe('');
});

test.for([undefined, true])(
  'a check with TLSSkipVerify %s verifies certificates as in Consul',
  async (TLSSkipVerify) => {
    const { instance } = await register({ Check: { ...Check, TLSSkipVerify } });
    expect(instance?.checks).toMatchObject([{ http: { tls_verify: !TLSSkipVerify } }]);
  },
);

test('a check of a node verifies certificates too', async () => {
  await using api = await startWriteFixture();
  expect(await api.put('agent/check/register', { Name: 'host', ...Check })).toBe('200');
  const checks = [...api.env.node.registry.records()].flatMap(
    ({ encoded }) => decodeInstance(encoded).checks,
  );
  expect(checks).toMatchObject([{ target: { tlsVerify: true } }]);
});
