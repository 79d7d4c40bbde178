// A gRPC proxy in front of a real node. It can fail calls, lose responses and drop watch messages.
import * as grpc from '@grpc/grpc-js';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import {
  encodeStatusDetails,
  STATUS_DETAILS_KEY,
} from '../../../../src/shared/schema/status-details.ts';
import { freeAddress } from '../../../support/free-ports.ts';

interface Faults {
  /** Each entry fails one call of that method, without forwarding it. */
  rejects: string[];
  /** Each entry forwards one call of that method, and then reports an unknown outcome. */
  loses: string[];
  dropsWatchMessages: boolean;
}

const raw = (bytes: Buffer): Buffer => bytes;

/** The retry delay exceeds any timeout, so the client returns the error at once. */
function failure(code: grpc.status) {
  const metadata = new grpc.Metadata();
  const status = { code, message: 'injected', reason: 'injected', retryAfterMs: 60_000 };
  metadata.set(STATUS_DETAILS_KEY, encodeStatusDetails(status));
  return { code, details: 'injected', metadata };
}

function take(methods: string[], method: string): boolean {
  const at = methods.indexOf(method);
  if (at >= 0) methods.splice(at, 1);
  return at >= 0;
}

export async function startFaultyProxy(target: string) {
  const faults: Faults = { rejects: [], loses: [], dropsWatchMessages: false };
  const node = new grpc.Client(target, grpc.credentials.createInsecure(), {
    'grpc.enable_http_proxy': 0,
  });
  const server = new grpc.Server();
  for (const [method, { path }] of Object.entries(clientConstructors().Registry.service)) {
    const unary: grpc.handleUnaryCall<Buffer, Buffer> = ({ request }, respond) => {
      if (take(faults.rejects, method)) return respond(failure(grpc.status.RESOURCE_EXHAUSTED));
      node.makeUnaryRequest(path, raw, raw, request, (error, response) => {
        respond(take(faults.loses, method) ? failure(grpc.status.INTERNAL) : error, response);
      });
    };
    const stream: grpc.handleBidiStreamingCall<Buffer, Buffer> = (call) => {
      const upstream = node.makeBidiStreamRequest(path, raw, raw);
      call.on('data', (message: Buffer) => upstream.write(message));
      call.on('end', () => upstream.end());
      call.on('cancelled', () => upstream.cancel());
      upstream.on('data', (message: Buffer) => faults.dropsWatchMessages || call.write(message));
      upstream.on('error', () => call.end());
    };
    if (method === 'Watch') server.register(path, stream, raw, raw, 'bidi');
    else server.register(path, unary, raw, raw, 'unary');
  }
  const address = await freeAddress();
  await new Promise<void>((resolve, reject) => {
    const insecure = grpc.ServerCredentials.createInsecure();
    server.bindAsync(address, insecure, (error) => (error === null ? resolve() : reject(error)));
  });
  return {
    address,
    faults,
    [Symbol.dispose](): void {
      server.forceShutdown();
      node.close();
    },
  };
}
