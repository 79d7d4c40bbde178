// DNS over TCP: pipelining, fragmented queries, large responses and connection limits.
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { encode } from 'dns-packet';
import { beforeAll, expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { itemOf } from '../../core/registry/fixtures.ts';
import { framed, queryOf, readResponse } from '../../../support/dns-client.ts';
import { pollUntil } from '../../../support/poll.ts';
import { startDnsFixture } from './dns-fixture.ts';

const dns = disposeAfterAll(await startDnsFixture());
beforeAll(async () => {
  for (let at = 0; at < 200; at++) {
    await dns.register(`c${at}`, { serviceName: 'crowd', host: `10.0.1.${at}` });
  }
});

const CROWD = 'crowd.default.svc.cluster.local';

const srvQuery = (id: number): Buffer => framed(encode({ ...queryOf(CROWD, 'SRV'), id }));

/** Collects all responses until the server closes the connection. */
async function exchange(
  write: (socket: Socket) => void,
): Promise<readonly ReturnType<typeof readResponse>[]> {
  const socket = connect({ port: dns.port, host: '127.0.0.1', allowHalfOpen: true });
  const parts: Buffer[] = [];
  socket.on('data', (bytes: Buffer) => parts.push(bytes));
  write(socket);
  await new Promise<void>((resolve, reject) => {
    socket.once('end', resolve);
    socket.once('error', reject);
  });
  socket.destroy();
  const all = Buffer.concat(parts);
  const responses: ReturnType<typeof readResponse>[] = [];
  for (let at = 0; at < all.length; at += 2 + all.readUInt16BE(at)) {
    responses.push(readResponse(all.subarray(at + 2, at + 2 + all.readUInt16BE(at))));
  }
  return responses;
}

test('an answer too large for UDP is complete over TCP', async () => {
  const [response] = await exchange((socket) => socket.end(srvQuery(1)));
  expect(response).toMatchObject({ id: 1, flag_tc: false });
  expect([response?.answers?.length, response?.additionals?.length]).toEqual([200, 200]);
  const targets = response?.answers?.map((one) => (one.type === 'SRV' ? one.data.target : ''));
  expect(response?.additionals?.map(({ name }) => name)).toEqual(targets);
});

test('an answer beyond 64 KiB is shortened without TC, and logged', async () => {
  const items = Array.from({ length: 1200 }, (_, index) =>
    itemOf({ instanceId: `h${index}`, serviceName: 'huge', host: '10.0.2.1' }),
  );
  const options = { requestId: '', actor: '', from: '' };
  await dns.env.node.writes.execute({ kind: 'registerBatch', items }, options);
  const query = framed(encode(queryOf('huge.default.svc.cluster.local', 'SRV')));
  const [response] = await exchange((socket) => socket.end(query));
  expect(response).toMatchObject({ rcode: 'NOERROR', flag_tc: false });
  expect(response?.answers?.length).toBeGreaterThan(1000);
  const isLogged = (): boolean => dns.logged.some(({ event }) => event === 'dns_answer_cut');
  await pollUntil(isLogged, { what: 'the log event' });
});

test('pipelined queries are answered in order', async () => {
  const ids = Array.from({ length: 100 }, (_, at) => at);
  const responses = await exchange((socket) => socket.end(Buffer.concat(ids.map(srvQuery))));
  expect(responses.map(({ id }) => id)).toEqual(ids);
});

test('a query may arrive byte by byte', async () => {
  const responses = await exchange((socket) => {
    socket.setNoDelay(true);
    const bytes = [...srvQuery(5)];
    const next = (): void => {
      const byte = bytes.shift();
      if (byte === undefined) socket.end();
      else socket.write(Buffer.from([byte]), () => setImmediate(next));
    };
    next();
  });
  expect(responses.map(({ id }) => id)).toEqual([5]);
});

test.for([
  ['without a length', [0, 0]],
  ['longer than any query', [0xff, 0xff]],
] as const)('a message %s closes the connection', async ([, bytes]) => {
  const responses = await exchange((socket) =>
    socket.write(Buffer.concat([srvQuery(1), Buffer.from(bytes)])),
  );
  expect(responses.map(({ id }) => id)).toEqual([1]);
});

test('connections over the limit are closed immediately and logged', async () => {
  await using small = await startDnsFixture({ dnsConnections: 1 });
  const first = connect({ port: small.port, host: '127.0.0.1' });
  await once(first, 'connect');
  const second = connect({ port: small.port, host: '127.0.0.1' });
  second.on('error', () => undefined);
  await once(second, 'close');
  const wasLogged = (): boolean =>
    small.logged.some(({ event }) => event === 'dns_connections_full');
  await pollUntil(wasLogged, { what: 'the log event' });
  first.destroy();
});
