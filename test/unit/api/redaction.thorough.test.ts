// Which principals see the credentials of checks. secrets-process.test.ts searches every API.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { RegistryClient, TokenSource } from '../../../src/client/index.ts';
import { watch } from '../../../src/client/core/watch/watch.ts';
import { clientFor } from '../../support/client-for.ts';
import { disposeAfterAll } from '../../support/hooks.ts';
import { runAt } from '../programs/cli/live-cli.ts';
import { newestLevel } from './grpc/server-fixture.ts';
import { readEvents } from './http/event-reader.ts';
import { startHttpFixture } from './http/http-fixture.ts';

const RULES = {
  reader: ['read:*'],
  operator: ['operate,deregister:default/*'],
  billing: ['read:*', 'register:default/billing'],
  demoted: ['all:*'],
};
type Principal = keyof typeof RULES | 'admin';

let admin: RegistryClient;
let firstRevision: string;
const tokens = new Map<string, string>();
const tokenOf = (name: Principal): string => tokens.get(name) ?? '';
const headersOf = (name: Principal) => ({ authorization: `Bearer ${tokenOf(name)}` });

function clientOf(name?: Principal): RegistryClient {
  const token = name && new TokenSource({ sourceName: 'token', from: tokenOf(name) }, () => 0);
  return clientFor([http.env.address], { token });
}

let version = 0;
async function register(service: string, id = service): Promise<string> {
  const checks = [
    {
      http: { path: `/up?key=${service}-secret`, headers: { Authorization: `${service}-secret` } },
    },
    { http: { method: 'POST', body: `${service}-secret` } },
  ];
  const address = { host: '127.0.0.1', port: 1, version: String(++version) };
  const instance = { service_name: service, instance_id: id, ...address, checks };
  return (await admin.register({ instance })).revision;
}

const rollcall = (name: Principal, line: string, files = {}) =>
  runAt(http.env.address, line, { environment: { ROLLCALL_TOKEN: tokenOf(name) }, files });

const http = disposeAfterAll(await startHttpFixture());
await newestLevel(http.env.node);
beforeAll(async () => {
  const anonymous = clientOf();
  tokens.set('admin', (await anonymous.access.bootstrap({ request_id: 'first' })).token);
  anonymous.close();
  admin = clientOf('admin');
  for (const [name, allow] of Object.entries(RULES)) {
    tokens.set(name, (await admin.access.create({ name, allow, request_id: name })).token);
  }
  await register('shop');
  firstRevision = await register('billing');
  await register('billing');
  await register('billing', 'gone');
  await admin.deregister({ instance_id: 'gone' });
});
afterAll(() => admin.close());

const secretsIn = (response: unknown): readonly string[] =>
  [...new Set(JSON.stringify(response).match(/\w+-secret|\[redacted\]/g))].toSorted();

const EXPECTED = [
  ['admin', ['billing-secret', 'shop-secret']],
  ['reader', ['[redacted]']],
  ['operator', ['[redacted]']],
  ['billing', ['[redacted]', 'billing-secret']],
  // Again, now that the caches hold redacted encodings.
  ['admin', ['billing-secret', 'shop-secret']],
] as const;

describe.for(EXPECTED)('%s', ([name, secrets]) => {
  test.for([
    ['get billing', 'get shop'],
    ['get billing --consistency stale', 'get shop --consistency stale'],
    ['get billing --at-revision N', 'get shop --at-revision N'],
    ['instances billing', 'instances shop'],
    ['instances billing --at-revision N', 'instances shop --at-revision N'],
    ['history'],
    ['history gone', 'history shop'],
  ])('reads only permitted secrets over gRPC: %s', async (lines) => {
    const responses = await Promise.all(
      lines.map((line) => rollcall(name, `${line.replace(' N', ` ${firstRevision}`)} --json`)),
    );
    expect(responses.map(({ err }) => err).join('')).toBe('');
    expect(secretsIn(responses)).toEqual(secrets);
  });

  test.for([
    ['/v1/instances/billing', '/v1/instances/shop'],
    ['/v1/services/*/instances'],
    ['/services/*/instances'],
    ['/v1/history'],
  ])('reads only permitted secrets over HTTP: %s', async (paths) => {
    const headers = headersOf(name);
    const responses = await Promise.all(paths.map((path) => http.fetch(path, { headers })));
    expect(secretsIn(responses.map(({ text }) => text))).toEqual(secrets);
  });
});

test('watchers of one selector each get their own encoding of the state and of changes', async () => {
  const stop = new AbortController();
  const clients = EXPECTED.map(([name]) => clientOf(name));
  const grpc = clients.map((client) =>
    watch(client, { selector: {}, resumeToken: '', signal: stop.signal }),
  );
  const sse = await Promise.all(
    EXPECTED.map(([name]) => readEvents(`${http.url}/v1/services/*/watch`, headersOf(name))),
  );
  const next = (): Promise<unknown[]> => Promise.all([...grpc, ...sse].map((one) => one.next()));
  const expected = [...EXPECTED, ...EXPECTED].map(([, secrets]) => secrets);
  try {
    expect((await next()).map(secretsIn)).toEqual(expected);
    await register('billing');
    const first = await next();
    await register('shop');
    expect((await next()).map((second, at) => secretsIn([first[at], second]))).toEqual(expected);
  } finally {
    stop.abort();
    for (const client of clients) client.close();
    for (const events of sse) await events[Symbol.asyncDispose]();
  }
});

test('an open watch is redacted as soon as its token loses the register permission', async () => {
  await using events = await readEvents(`${http.url}/v1/services/*/watch`, headersOf('demoted'));
  expect(secretsIn(await events.next())).toContain('billing-secret');
  expect(await rollcall('admin', 'token change demoted --allow read:*')).toMatchObject({
    exitCode: 0,
  });
  await register('billing');
  expect(secretsIn(await events.next())).toEqual(['[redacted]']);
});

test('a redacted record cannot be registered again', async () => {
  const { out } = await rollcall('reader', 'get billing --json');
  expect(await rollcall('admin', 'register --file f', { f: out })).toMatchObject({
    exitCode: 2,
    err: expect.stringContaining('checks[0].http.path: the query string is [redacted]: supply the'),
  });
  const f = out.replace('?[redacted]', '');
  expect(await rollcall('admin', 'register --file f', { f })).toMatchObject({
    exitCode: 2,
    err: expect.stringContaining('checks[0].http.headers: authorization is [redacted]: supply the'),
  });
  expect(secretsIn(await rollcall('admin', 'get billing --json'))).toEqual(['billing-secret']);
});

test('the owner can read, modify and register again, and keeps its credentials', async () => {
  const { instance } = JSON.parse((await rollcall('billing', 'get billing --json')).out);
  const f = JSON.stringify({ ...instance, zone: 'b' });
  expect(await rollcall('billing', 'register --file f', { f })).toMatchObject({ exitCode: 0 });
  const after = JSON.parse((await rollcall('admin', 'get billing --json')).out).instance;
  expect(after).toMatchObject({ zone: 'b', checks: instance.checks });
  expect(after.checks[0].http.path).toBe('/up?key=billing-secret');
});
