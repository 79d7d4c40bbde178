// The grpc-js hooks of src/shared/schema/grpc-internals.ts, over real sockets.
import { createServer } from 'node:net';
import { type ChannelCredentials, Client, credentials } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { connectUntil } from '../../../../src/shared/schema/grpc-internals.ts';
import { until } from '../../../support/poll.ts';
import { freePorts } from '../../../support/free-ports.ts';

const asBytes = (bytes: Buffer): Buffer => bytes;

/** Makes one call and closes the channel as soon as the connection is refused. */
function callOnce(port: number, creds: ChannelCredentials, backoffMs: number): Promise<void> {
  const client = new Client(`127.0.0.1:${port}`, creds, {
    'grpc.use_local_subchannel_pool': 1,
    'grpc.initial_reconnect_backoff_ms': backoffMs,
    'grpc.enable_retries': 0,
  });
  return new Promise((resolve) => {
    client.makeUnaryRequest('/a/B', asBytes, asBytes, Buffer.alloc(0), () => {
      client.close();
      resolve();
    });
  });
}

test('a closed channel reconnects after a refused connection unless connectUntil prevents it', async () => {
  const [guarded = 0, unguarded = 0] = await freePorts(2);
  const stop = new AbortController();
  const quiet = callOnce(guarded, connectUntil(stop.signal, credentials.createInsecure()), 20);
  void quiet.then(() => stop.abort());
  await Promise.all([quiet, callOnce(unguarded, credentials.createInsecure(), 500)]);
  const accepted: number[] = [];
  const servers = [guarded, unguarded].map((port) =>
    createServer((socket) => {
      accepted.push(port);
      socket.destroy();
    }).listen(port, '127.0.0.1'),
  );
  try {
    await until('the unguarded channel to reconnect', () => accepted.includes(unguarded));
    expect(accepted).not.toContain(guarded);
  } finally {
    for (const server of servers) server.close();
  }
});
