// No client can use up a limit that it shares with others, and a disconnect frees what it held.
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { credentials, status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { UnreadResponses } from '../../../src/api/listener/unread-responses.ts';
import { clientConstructors } from '../../../src/shared/schema/clients.ts';
import { AdsClient } from '../../support/ads-client.ts';
import { closing } from '../../support/disposable.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { rpc, withToken } from '../../support/grpc-client.ts';
import { until } from '../../support/poll.ts';
import { startConsulFixture } from '../integrations/consul/api/consul-fixture.ts';
import { blocked, put } from '../integrations/consul/api/read-fixture.ts';
import { newestLevel } from './grpc/server-fixture.ts';
import { readEvents } from './http/event-reader.ts';
import { type HttpFixture, startHttpFixture } from './http/http-fixture.ts';

const WATCH = '/v1/services/app/watch';
const BLOCKING = '/v1/kv/a?index=1&wait=10m';
const times = <T>(length: number, create: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => create(at));
const get = (path: string, token = ''): string =>
  `GET ${path} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer ${token}\r\n\r\n`.replace(
    'Bearer \r',
    '\r',
  );

/** Sends the text over a new connection, and collects the statuses of the responses. */
function send({ port }: HttpFixture, text: string) {
  const socket = connect(port, '127.0.0.1').on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  let received = '';
  socket.on('data', (bytes) => (received += bytes.toString())).write(text);
  const statuses = (): number[] => received.match(/(?<=HTTP\/1.1 )\d+/g)?.map(Number) ?? [];
  const outcome = async (): Promise<number | 'closed'> => {
    await until('a response', () => received !== '' || socket.destroyed);
    return statuses()[0] ?? 'closed';
  };
  return { socket, statuses, outcome };
}

/** Enables access control, and returns the tokens of two grants. */
async function twoTokens({ env }: HttpFixture): Promise<readonly [string, string]> {
  await newestLevel(env.node);
  const { Access } = clientConstructors();
  using anonymous = closing(new Access(env.address, credentials.createInsecure()));
  const { token } = await rpc(anonymous, 'bootstrap', { request_id: 'first' });
  using admin = closing(new Access(env.address, credentials.createInsecure(), withToken(token)));
  const request = { name: 'shop', allow: ['read:*'], request_id: 'second' };
  return [(await rpc(admin, 'createGrant', request)).token, token];
}

test('watches are reclaimed from anonymous clients, then from the largest grant', async () => {
  await using http = await startHttpFixture({ limits: { maxWatches: 4 } });
  await using consul = await startConsulFixture({ env: http.env, settings: { kvReads: 'empty' } });
  const [shop, bank] = await twoTokens(http);
  const anonymous = times(4, () => send(consul, get(BLOCKING)));
  await blocked(http, 4);
  await using oldest = await readEvents(http.url + WATCH, { authorization: shop });
  expect((await oldest.next())?.event).toBe('reset');
  for (const expected of [200, 200, 200, 429])
    expect(await send(http, get(WATCH, shop)).outcome()).toBe(expected);
  for (const one of [...anonymous, send(consul, get(BLOCKING))])
    expect(await one.outcome()).toBe(429);
  using xds = new AdsClient(http.env.address, { authorization: bank });
  await xds.roundTrip();
  expect((await oldest.next())?.event).toBe('end');
  expect(await oldest.next()).toBeUndefined();
  for (const expected of [200, 429])
    expect(await send(http, get(WATCH, bank)).outcome()).toBe(expected);
});

test('connections are reclaimed from anonymous clients, then from the largest grant', async () => {
  await using http = await startHttpFixture({ limits: { connections: 10 } });
  const [shop, bank] = await twoTokens(http);
  await Promise.all(times(30, () => send(http, get('/healthz')).outcome()));
  const fill = async (token: string): Promise<number> => {
    let count = 0;
    while (count < 20 && (await send(http, get('/v1/services', token)).outcome()) === 200) count++;
    return count;
  };
  // The connection that created the grant may still be open.
  expect(await fill(shop)).toBeOneOf([9, 10]);
  expect(await fill(bank)).toBeOneOf([4, 5]);
});

test('one grant can use all xDS targets, until another needs some', async () => {
  await using http = await startHttpFixture();
  await put(http, { serviceName: 'pay' });
  const [shop, bank] = await twoTokens(http);
  const subscribe = (authorization: string, names: readonly string[]): AdsClient => {
    const client = new AdsClient(http.env.address, { authorization });
    onTestFinished(() => client[Symbol.dispose]());
    client.subscribe('eds', names);
    return client;
  };
  const streams = times(5, (stream) =>
    subscribe(
      shop,
      times(10_000, (at) => `s${stream}-${at}.shop`),
    ),
  );
  await until('all responses', () => streams.every((one) => one.unread('eds') > 0), 50_000);
  expect((await subscribe(shop, ['more']).ended).code).toBe(status.RESOURCE_EXHAUSTED);
  expect((await subscribe(bank, ['pay']).next('eds')).endpoints['pay']).toHaveLength(1);
  await blocked(http, 5);
}, 60_000);

test.for([5, 10_000])('a disconnect frees %i pipelined watches and queries', async (count) => {
  await using http = await startHttpFixture();
  await using consul = await startConsulFixture({ env: http.env, settings: { kvReads: 'empty' } });
  for (const [api, path] of [
    [http, WATCH],
    [consul, BLOCKING],
  ] as const) {
    const { socket } = send(api, get('/') + get(path).repeat(count));
    await until('a watch', () => http.env.node.watches.count > 0 || socket.destroyed);
    expect(http.env.node.watches.count).toBeLessThan(2);
    socket.destroy();
    await blocked(http, 0);
  }
});

test('pipelined requests are all served, each after the previous one', async () => {
  await using http = await startHttpFixture();
  const body = JSON.stringify({ service_name: 'a', instance_id: 'a', host: 'h', port: 1 }).padEnd(
    60_000,
  );
  const post = `POST /v1/register HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
  const client = send(
    http,
    get('/healthz').repeat(3000) + post + get('/v1/instances/a?consistency=stale'),
  );
  await until('all responses', () => client.statuses().length === 3002);
  expect(new Set(client.statuses())).toEqual(new Set([200]));
});

const fillService = (api: HttpFixture, count: number): Promise<void> =>
  put(
    api,
    ...times(count, (at) => ({
      serviceName: 'app',
      instanceId: `i${at}`,
      tags: times(8, (tag) => `${tag}`.repeat(1000)),
    })),
  );

test('a large Consul list is served behind 20 unread ones of the same client', async () => {
  await using consul = await startConsulFixture({
    unread: new UnreadResponses(new FakeClock(), 16 << 20),
  });
  await fillService(consul, 400);
  const unread = times(20, (at) =>
    send(consul, get(`/v1/health/service/app?filter=Service.Port!=${at}`)),
  );
  await Promise.all(unread.map(({ socket }) => once(socket, 'data').then(() => socket.pause())));
  expect((await consul.fetch('/v1/health/service/app')).json).toHaveLength(400);
  expect(unread.flatMap((one) => one.statuses())).toEqual(times(20, () => 200));
}, 60_000);

test('unread responses yield to another grant at once, and to their own once stalled', async () => {
  const clock = new FakeClock();
  const unread = new UnreadResponses(clock, 1 << 20);
  await using http = await startHttpFixture({ unread, limits: { listCacheBytes: 0 } });
  await fillService(http, 40);
  const [shop, bank] = await twoTokens(http);
  const leaveUnread = async (): Promise<unknown> => {
    const session = connectHttp2(`http://${http.env.address}`).on('error', () => undefined);
    onTestFinished(() => session.destroy());
    const path = '/rollcall.v1.Registry/ListInstances';
    const stream = session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      authorization: shop,
    });
    stream.on('error', () => undefined).end(Buffer.alloc(5));
    const [headers] = (await once(stream, 'response')) as [Record<string, string>];
    return headers['grpc-status'];
  };
  const list = async (authorization: string): Promise<number> =>
    (await http.fetch('/v1/services/app/instances', { headers: { authorization } })).status;
  for (const code of [undefined, undefined, undefined, '8']) expect(await leaveUnread()).toBe(code);
  expect([await list(shop), await list(bank)]).toEqual([429, 200]);
  expect([await leaveUnread(), await list(shop)]).toEqual([undefined, 429]);
  await clock.advance(3000);
  expect(await list(shop)).toBe(200);
});
