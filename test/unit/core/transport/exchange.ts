// The peer method as a grpc-js definition, which is how 0.1.0 nodes talk to current ones.
import { Client, type ClientOptions, credentials, type MethodDefinition } from '@grpc/grpc-js';
import { EXCHANGE_PATH } from '../../../../src/core/transport/wire.ts';

const asBytes = (bytes: Buffer): Buffer => bytes;

const exchange = {
  path: EXCHANGE_PATH,
  requestStream: true,
  responseStream: true,
  requestSerialize: asBytes,
  requestDeserialize: asBytes,
  responseSerialize: asBytes,
  responseDeserialize: asBytes,
} as const satisfies MethodDefinition<Buffer, Buffer>;

export const peerService = { exchange };

/** Opens the peer stream as a scripted client, which sends only what the test writes. */
export function openExchange(
  address: string,
  channel = credentials.createInsecure(),
  options: ClientOptions = { 'grpc.enable_retries': 0 },
) {
  const client = new Client(address, channel, { ...options, 'grpc.use_local_subchannel_pool': 1 });
  const call = client.makeBidiStreamRequest(EXCHANGE_PATH, asBytes, asBytes);
  const received: Buffer[] = [];
  const ended: { code: number; details: string }[] = [];
  call.on('data', (message: Buffer) => received.push(message));
  call.on('error', () => undefined);
  call.on('status', ({ code, details }) => ended.push({ code, details }));
  return { call, received, ended, [Symbol.dispose]: () => client.close() };
}
