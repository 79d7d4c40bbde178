// The grant audit log over gRPC and HTTP: content, permissions, pagination, and the error before
// history is recorded.
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Grant__Output } from '../../../src/shared/schema/gen/rollcall/v1/Grant.ts';
import type { GrantHistoryRequest } from '../../../src/shared/schema/gen/rollcall/v1/GrantHistoryRequest.ts';
import type { GrantHistoryResponse__Output } from '../../../src/shared/schema/gen/rollcall/v1/GrantHistoryResponse.ts';
import type { RegistryClient } from '../../../src/client/index.ts';
import { clientFor } from '../../support/client-for.ts';
import { disposeAfterAll } from '../../support/hooks.ts';
import { newestLevel } from './grpc/server-fixture.ts';
import { startHttpFixture } from './http/http-fixture.ts';

let client: RegistryClient;
const http = disposeAfterAll(await startHttpFixture());
beforeAll(async () => {
  client = clientFor([http.env.address]);
  await newestLevel(http.env.node);
  await http.send('POST', '/v1/tokens', { name: 'ci', allow: 'read:*' });
  const office = { name: 'office', allow: 'read:*', proof: 'network', networks: '10.0.0.0/8' };
  await http.send('POST', '/v1/tokens', office);
  await http.send('PUT', '/v1/tokens/ci', { allow: 'register:shop/*' });
  await http.send('PUT', '/v1/tokens/ci', { expires: '1d' });
  await http.send('DELETE', '/v1/tokens/ci');
});
afterAll(() => client.close());

const history = (request: GrantHistoryRequest): Promise<GrantHistoryResponse__Output> =>
  client.access.history(request);
const revisions = async (request: GrantHistoryRequest): Promise<readonly number[]> =>
  (await history(request)).entries.map(({ revision }) => Number(revision));

/** HTTP uses lower-case enums. */
const lowerCased = (grant: Grant__Output | null): unknown =>
  grant && { ...grant, proof: grant.proof.toLowerCase() };

test('is the same over gRPC and HTTP, and contains no token', async () => {
  const byGrpc = await history({});
  expect(byGrpc).toMatchObject({ revision: '5', next_page_token: '' });
  expect(byGrpc.entries.map(({ name, from, what }) => [name, from, what])).toEqual([
    ['ci', '127.0.0.1', 'revoked, was register:shop/*'],
    ['ci', '127.0.0.1', expect.stringMatching(/^until \d{4}-\d\d-\d\d \d\d:\d\d, was no expiry$/)],
    ['ci', '127.0.0.1', 'allows register:shop/*, was read:*'],
    ['office', '127.0.0.1', 'created for 10.0.0.0/8, allows read:*'],
    ['ci', '127.0.0.1', 'created, allows read:*'],
  ]);
  expect(byGrpc.entries[0]).toMatchObject({ before: { allow: ['register:shop/*'] }, after: null });
  expect(byGrpc.entries[3]).toMatchObject({ before: null, after: { networks: ['10.0.0.0/8'] } });
  const { json, text } = await http.fetch('/v1/tokens/history');
  const { entries, ...rest } = byGrpc;
  const expected = entries.map((one) => ({
    ...one,
    before: lowerCased(one.before),
    after: lowerCased(one.after),
  }));
  expect(json).toEqual({ ...rest, entries: expected });
  expect(text).not.toMatch(/rct_|digest/);
});

test('paginates, and filters by name and time', async () => {
  expect(await revisions({ name: 'ci' })).toEqual([5, 4, 3, 1]);
  expect(await revisions({ since_ms: Date.now() + 60_000 })).toEqual([]);
  const page = await history({ name: 'ci', page_size: 3 });
  const { next_page_token: page_token } = page;
  expect(await history({ name: 'ci', page_token })).toMatchObject({
    entries: [{ revision: '1' }],
    next_page_token: '',
  });
  await expect(history({ page_token })).rejects.toThrow('for another list');
  expect((await http.fetch('/v1/tokens/history?name=c!')).text).toContain(
    'name: has the character !',
  );
});

test('a grant may be named "history", like the route', async () => {
  await http.send('POST', '/v1/tokens', { name: 'history', allow: 'read:*' });
  const changed = await http.send('PUT', '/v1/tokens/history', { allow: 'read:shop/*' });
  expect(changed.json).toMatchObject({ grant: { name: 'history', allow: ['read:shop/*'] } });
  expect((await http.send('DELETE', '/v1/tokens/history')).json).toMatchObject({ existed: true });
  const wrong = await http.send('PATCH', '/v1/tokens/history');
  expect([wrong.status, wrong.headers.get('allow')]).toEqual([405, 'GET, HEAD, PUT, DELETE']);
});

const as = (token: string) => ({ headers: { authorization: `Bearer ${token}` } });

test('requires permission to see all grants', async () => {
  const { token } = await client.access.bootstrap({ request_id: 'first' });
  const body = { name: 'reader', allow: 'read:*' };
  const created = await http.send('POST', '/v1/tokens', body, as(token).headers);
  const reader = (created.json as { readonly token: string }).token;
  expect((await http.fetch('/v1/tokens/history')).status).toBe(401);
  expect((await http.fetch('/v1/tokens/history', as(reader))).status).toBe(403);
  const { json } = await http.fetch('/v1/tokens/history?page_size=1', as(token));
  expect(json).toMatchObject({ entries: [{ actor: 'bootstrap', name: 'reader' }] });
});
