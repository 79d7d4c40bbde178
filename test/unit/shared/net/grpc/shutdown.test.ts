// Graceful shutdown: the server lets clients close their connections while they are still reading.
import { connect } from 'node:net';
import { expect, test } from 'vitest';
import { frame, HELLO } from '../http2/pair.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { until } from '../../../../support/poll.ts';
import { serveMethods } from './serve-methods.ts';

test('a client is not disconnected while it keeps sending', async () => {
  const clock = new FakeClock();
  const served = await serveMethods({}, { clock });
  const socket = connect({ port: served.port, host: '127.0.0.1', allowHalfOpen: true });
  let hasEnded = false;
  const received = (): number => served.sockets[0]?.bytesRead ?? 0;
  socket.resume().on('end', () => {
    hasEnded = true;
  });
  socket.on('error', () => undefined);
  socket.write(HELLO);
  await until('the settings', () => socket.bytesRead > 0);
  served.server.shutdown();
  await until('GOAWAY', () => hasEnded);
  for (let sent = 0; sent < 5; sent++) {
    const before = received();
    socket.write(frame(8, 0, 0, Buffer.from([0, 0, 0, 1])));
    await until('a client frame', () => received() > before);
    await clock.advance(4900);
    expect(socket.destroyed).toBe(false);
  }
  await clock.advance(10_000);
  await until('the end', () => served.sockets[0]?.destroyed === true);
  socket.destroy();
  served.stop();
});

test('a connection accepted after shutdown began also gets GOAWAY', async () => {
  const served = await serveMethods({});
  served.server.shutdown();
  const socket = connect(served.port, '127.0.0.1').resume();
  socket.on('error', () => undefined);
  socket.write(HELLO);
  await until('the end', () => socket.destroyed);
  served.stop();
});
