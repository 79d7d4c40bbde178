// The gRPC port of the service under test. Every method responds with the instance id.
import { once } from 'node:events';
import { createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';

export interface GrpcService {
  readonly port: number;
  /** Resolves once the calls in flight have completed. */
  close(): Promise<unknown>;
}

export async function serveGrpc(
  id: string,
  host: string | undefined,
  workMs: number,
  port = 0,
): Promise<GrpcService> {
  const message = Buffer.from([0, 0, 0, 0, id.length, ...Buffer.from(id)]);
  const server = createServer();
  server.on('stream', (stream: ServerHttp2Stream) => {
    stream.on('error', () => undefined).resume();
    setTimeout(() => {
      if (stream.destroyed) return;
      stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
      stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
      stream.end(message);
    }, workMs);
  });
  await once(server.listen(port, host), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    close: () => new Promise((resolve) => server.close(resolve)),
  };
}
