// A client after an outage in which the kernel really drops its packets.
import { connect, createServer } from 'node:net';
import { expect, test } from 'vitest';
import { splitAddress } from '../../../src/shared/net/address/address.ts';
import { clientFor } from '../../support/client-for.ts';
import { startFullListener } from '../../support/full-listener.ts';
import { ScriptedRegistry } from '../../support/scripted-registry.ts';

/** Linux then sends the next SYN of the first attempt 3 s later or more. */
const OUTAGE_MS = 12_000;

test('G26: a client dials again instead of waiting for the next SYN', async () => {
  await using registry = await ScriptedRegistry.start(() => ({ kind: 'ok', message: {} }));
  const listener = await startFullListener();
  const { address } = listener;
  using client = clientFor([address]);
  const waiting = client.status(address, 60_000).catch((error: unknown) => error);
  await expect(client.status(address, OUTAGE_MS)).rejects.toThrow('did not respond in time');
  await listener[Symbol.asyncDispose]();
  const relay = createServer((socket) => {
    const upstream = connect(splitAddress(registry.endpoint));
    for (const side of [socket, upstream]) side.on('error', () => side.destroy());
    socket.pipe(upstream).pipe(socket);
  }).listen(splitAddress(address));
  try {
    expect(await waiting).toMatchObject({ fate: 'retry', unreachable: true });
    await client.listServices({});
  } finally {
    relay.close();
  }
}, 90_000);
