// A string that was cut inside an emoji reaches gRPC clients as valid UTF-8. The client here decodes
// an encoded surrogate as three U+FFFD, so a single one shows that the node replaced it.
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { rpc } from '../../support/grpc-client.ts';
import { withSurrogates } from '../../support/unusual-text.ts';
import { itemOf, NONE } from '../core/registry/fixtures.ts';
import { startWriteFixture } from '../integrations/consul/api/write-fixture.ts';
import { instance, newestLevel, type ServerFixture, startFixture } from './grpc/server-fixture.ts';
import { startHttpFixture } from './http/http-fixture.ts';

const SENT = { tags: ['a\ud83d', 'a\ud83e'], metadata: { 'k\udc00': 'Ship it \ud83d' } };
const READ = { tags: ['a\ufffd'], metadata: { 'k\ufffd': 'Ship it \ufffd' } };

async function expectValid(env: ServerFixture, expected: object = READ): Promise<void> {
  const client = env.registry();
  const { instances } = await rpc(client, 'ListInstances', { selector: {} });
  expect(instances).toMatchObject([expected]);
  const request = { instance_id: instances[0]?.instance_id ?? '' };
  expect((await rpc(client, 'GetInstance', request)).instance).toMatchObject(expected);
  expect((await rpc(client, 'ListServices', {})).services[0]?.tags).toEqual(READ.tags);
  expect((await rpc(client, 'History', {})).entries[0]?.change?.instance).toMatchObject(expected);
  const watch = client.Watch().on('error', () => undefined);
  watch.write({ selector: {} });
  expect(await once(watch, 'data')).toMatchObject([{ changes: [{ instance: expected }] }]);
  watch.cancel();
}

test('a lone surrogate in JSON becomes U+FFFD', async () => {
  await using api = await startHttpFixture();
  await newestLevel(api.env.node);
  await api.send('POST', '/v1/register', instance(SENT));
  await expectValid(api.env);
});

test('a lone surrogate in the Consul API becomes U+FFFD', async () => {
  await using api = await startWriteFixture();
  await api.register({ Name: 'web', Tags: SENT.tags });
  await expectValid(api.env, { tags: READ.tags });
});

test('a lone surrogate in gRPC becomes U+FFFD', async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  await rpc(env.registry(), 'Register', { instance: instance(SENT) });
  await expectValid(env);
});

test('a lone surrogate that 0.3.0 stored is served as U+FFFD', async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  const valid = itemOf({ ...READ, metadata: new Map(Object.entries(READ.metadata)) });
  const item = { ...valid, body: withSurrogates(valid.body) };
  const options = { requestId: '', actor: '', from: '' };
  await env.node.writes.execute({ kind: 'register', item, ifGeneration: NONE }, options);
  await expectValid(env);
});
