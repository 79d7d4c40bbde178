// Backpressure: request-response streams stop reading while the client does not read responses.
import { expect, test } from 'vitest';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { framed, RawSession } from '../../shared/net/grpc/raw-call.ts';
import { startFixture } from './server-fixture.ts';

const { HeartbeatStream } = clientConstructors().Registry.service;
const REFLECTION = '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo';
/** Several times the server's stream window and its own buffers together. */
const MAX_SENT_BYTES = 6 << 20;

const unknownIds = Array.from({ length: 1000 }, (_, n) => ({
  instance_id: `${n}`.padStart(50, 'x'),
}));
/** A 50,000-byte `host`, which the response echoes, and an empty `list_services`. */
const listServices = Buffer.concat([
  Buffer.from([0x0a, 0xd0, 0x86, 0x03]),
  Buffer.alloc(50_000, 'h'),
  Buffer.from([0x3a, 0]),
]);

test.for([
  [
    'HeartbeatStream',
    HeartbeatStream.path,
    HeartbeatStream.requestSerialize({ beats: unknownIds }),
  ],
  ['reflection', REFLECTION, listServices],
] as const)('%s blocks a client that never reads, and loses nothing', async ([, path, request]) => {
  await using env = await startFixture();
  const client = env.registry();
  using raw = new RawSession(env.address);
  const stream = raw.call(path);
  // The first response shows that the handler is loaded.
  stream.stream.write(framed(request));
  await new Promise((resolve) => stream.stream.once('data', resolve));
  stream.stream.pause();
  let sent = 1;
  // One message at a time, so that the limit on requests in flight is never what stops the client.
  while (stream.stream.writableLength < 1 << 20 && sent * request.length < MAX_SENT_BYTES) {
    stream.stream.write(framed(request));
    sent += 1;
    await raw.roundTrip();
    await rpc(client, 'heartbeat', { beats: [{ instance_id: 'none' }] });
  }
  expect(sent * request.length).toBeLessThan(MAX_SENT_BYTES);
  stream.stream.resume().end();
  await new Promise((resolve) => stream.stream.once('end', resolve));
  expect([await stream.status, stream.messages().length]).toEqual([0, sent]);
});

test('reflection rejects a large request without decoding it', async () => {
  await using env = await startFixture();
  using raw = new RawSession(env.address);
  expect(await raw.send(REFLECTION, framed(Buffer.alloc(100_000, 0xff)))).toBe(8);
});
