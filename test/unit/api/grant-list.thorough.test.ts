// Pagination of the grant list over gRPC and HTTP. Every page includes the client's own grant.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { allGrants, RegistryClient, TokenSource } from '../../../src/client/index.ts';
import type { Grants, ListedGrant } from '../../../src/programs/console/model/permissions.ts';
import { clientFor } from '../../support/client-for.ts';
import { disposeAfterAll } from '../../support/hooks.ts';
import { newestLevel } from './grpc/server-fixture.ts';
import { startHttpFixture } from './http/http-fixture.ts';

const COUNT = 40;
const names = Array.from({ length: COUNT }, (_, at) => `ci-${String(at).padStart(2, '0')}`);
/** 6 KiB of rules. */
const allow = Array.from(
  { length: 64 },
  (_, at) => `register:${'n'.repeat(40)}/${'s'.repeat(40)}${at}`,
);

let admin: RegistryClient;
let token: string;
const clientWith = (from?: string): RegistryClient =>
  clientFor([http.env.address], {
    token: from === undefined ? undefined : new TokenSource({ sourceName: 'token', from }, () => 0),
  });
const http = disposeAfterAll(await startHttpFixture({ limits: { messageOutBytes: 128 * 1024 } }));
await newestLevel(http.env.node);
beforeAll(async () => {
  const first = clientWith();
  for (const name of names) await first.access.create({ name, allow, request_id: name });
  ({ token } = await first.access.bootstrap({ request_id: 'first' }));
  first.close();
  admin = clientWith(token);
});
afterAll(() => admin.close());

test('a response holds what fits into one message and indicates a next page', async () => {
  const one = await admin.access.list({});
  expect(one.next_page_token).not.toBe('');
  expect(one.grants.length).toBeGreaterThan(10);
  const { grants, next_page_token: rest } = await allGrants(admin);
  expect(grants.map(({ name }) => name)).toEqual(['bootstrap', ...names]);
  expect(rest).toBe('');
});

test("HTTP returns the same pages, each with the client's own grant", async () => {
  const headers = { authorization: `Bearer ${token}` };
  const list = async (query: string) =>
    (await http.fetch(`/v1/tokens?page_size=2${query}`, { headers })).json as Grants & {
      readonly grants: readonly ListedGrant[];
      readonly next_page_token: string;
    };
  const first = await list('');
  expect(first).toMatchObject({ caller: 'bootstrap', own: { name: 'bootstrap' } });
  const second = await list(`&page_token=${first.next_page_token}`);
  expect(second.grants.map(({ name }) => name)).toEqual(names.slice(1, 3));
  expect(second.own?.allow).toEqual(['all:*']);
  const same = await admin.access.list({ page_size: 2 });
  expect(same.next_page_token).toBe(first.next_page_token);
});
