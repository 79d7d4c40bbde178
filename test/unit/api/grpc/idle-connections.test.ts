// Keepalive and idle timeouts. The listener's clock is advanced manually, one check interval at a
// time.
import { type ClientHttp2Session, connect } from 'node:http2';
import { createConnection } from 'node:net';
import { expect, test } from 'vitest';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { until } from '../../../support/poll.ts';
import { frame, HELLO } from '../../shared/net/http2/pair.ts';
import { startFixture } from './server-fixture.ts';

const CHECK_MS = 10_000;
const PING = 6;

/** Records what a client receives if it sends nothing after the connection preface. */
async function silentClient(address: string) {
  const socket = createConnection(Number(address.split(':')[1]), '127.0.0.1');
  let received = Buffer.alloc(0);
  socket.on('data', (chunk: Buffer) => {
    received = Buffer.concat([received, chunk]);
  });
  socket.on('error', () => undefined);
  socket.write(HELLO);
  await until('the settings', () => received.length > 0, 5000);
  return {
    socket,
    wasPinged: () => received.includes(frame(PING, 0, 0, Buffer.alloc(8)).subarray(0, 9)),
  };
}

async function openSession(address: string): Promise<ClientHttp2Session> {
  const session = connect(`http://${address}`);
  session.on('error', () => undefined);
  await new Promise((resolve) => session.once('remoteSettings', resolve));
  return session;
}

const roundTrip = (session: ClientHttp2Session): Promise<void> =>
  new Promise((resolve, reject) => {
    session.ping((error) => (error === null ? resolve() : reject(error)));
  });

test('pings an idle client, and disconnects it only if it does not respond', async () => {
  const clock = new FakeClock();
  await using fixture = await startFixture({ clock });
  const { socket, wasPinged } = await silentClient(fixture.address);
  const session = await openSession(fixture.address);
  let pings = 0;
  session.on('ping', () => {
    pings += 1;
  });
  await clock.advance(CHECK_MS);
  expect(wasPinged()).toBe(false);
  await clock.advance(CHECK_MS);
  await until('both pings', () => wasPinged() && pings === 1, 5000);
  await clock.advance(CHECK_MS);
  expect(socket.closed).toBe(false);
  await clock.advance(CHECK_MS);
  await until('the disconnect', () => socket.closed, 5000);
  for (let checks = 0; checks < 10; checks++) await clock.advance(CHECK_MS);
  await roundTrip(session);
  expect(pings).toBeGreaterThan(3);
  session.destroy();
});

test('sends GOAWAY after 30 minutes without a call, but not during a watch', async () => {
  const clock = new FakeClock();
  await using fixture = await startFixture({ clock });
  const [idle, watching] = [await openSession(fixture.address), await openSession(fixture.address)];
  const goAways: number[] = [];
  idle.on('goaway', (code: number) => goAways.push(code));
  const { path } = clientConstructors().Registry.service.Watch;
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
  const watch = watching.request(headers);
  watch.on('error', () => undefined);
  // An empty message selects everything.
  watch.write(Buffer.alloc(5));
  await new Promise((resolve) => watch.once('data', resolve));
  for (let elapsedMs = 0; elapsedMs < 30 * 60_000; elapsedMs += CHECK_MS) {
    await clock.advance(CHECK_MS);
    await Promise.all([idle, watching].map(roundTrip));
  }
  expect(goAways).toEqual([]);
  await clock.advance(CHECK_MS);
  await until('the idle session to close', () => idle.closed, 5000);
  expect(new Set(goAways)).toEqual(new Set([0]));
  await roundTrip(watching);
  expect(watch.closed).toBe(false);
  watching.destroy();
  await until('the watch to end', () => fixture.node.watches.count === 0, 5000);
});

test('never sends GOAWAY to a client that keeps making short calls', async () => {
  const clock = new FakeClock();
  await using fixture = await startFixture({ clock });
  const busy = await openSession(fixture.address);
  const headers = { ':method': 'POST', ':path': '/grpc.health.v1.Health/Check' };
  for (let elapsedMs = 0; elapsedMs < 35 * 60_000; elapsedMs += 20 * CHECK_MS) {
    const call = busy.request({ ...headers, 'content-type': 'application/grpc' });
    call.end(Buffer.alloc(5));
    await new Promise((resolve) => call.resume().once('close', resolve));
    for (let check = 0; check < 20; check++) {
      await clock.advance(CHECK_MS);
      await roundTrip(busy);
    }
  }
  expect(busy.closed).toBe(false);
  busy.destroy();
});
