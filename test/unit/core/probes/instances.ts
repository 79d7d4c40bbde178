// Small loopback servers to probe, each closed at the end of its test.
import { createServer as createHttpServer, type RequestListener } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { createServer, type Server, type Socket } from 'node:net';
import { Server as GrpcServer, ServerCredentials, status } from '@grpc/grpc-js';
import { afterEach } from 'vitest';
import { serviceNames } from '../../../../src/shared/schema/service-names.ts';
import { bindGrpc } from '../../../support/bind-grpc.ts';
import { rawService } from '../../../support/raw-service.ts';
import { cert, key } from './certificate.ts';
import { freePorts, listenLocally } from '../../../support/free-ports.ts';

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

/** Listens on a free port until the test ends. */
export async function listening(server: Server): Promise<number> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined);
  });
  cleanups.push(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return listenLocally(server);
}

export const httpInstance = (handler: RequestListener): Promise<number> =>
  listening(createHttpServer(handler));

export const httpsInstance = (handler: RequestListener, pair = { key, cert }): Promise<number> =>
  listening(createHttpsServer(pair, handler));

export const tcpInstance = (connected: (socket: Socket) => void): Promise<number> =>
  listening(createServer(connected));

/** Returns a port that has no listener. */
export async function closedPort(): Promise<number> {
  const [port = 0] = await freePorts(1);
  return port;
}

/**
 * A grpc.health.v1 server. Each service name maps to a ServingStatus number or to no response;
 * other names get NOT_FOUND.
 */
export async function grpcInstance(
  statuses: Readonly<Record<string, number | 'hangs'>>,
  { tls = false, serves = true, identity = { key, cert } } = {},
): Promise<number> {
  const server = new GrpcServer();
  if (serves) {
    server.addService(rawService(serviceNames.health), {
      Check(
        { request }: { readonly request: Buffer },
        done: (error: object | null, response?: Buffer) => void,
      ) {
        const found = statuses[request.subarray(2).toString()];
        if (found === 'hangs') return;
        if (found === undefined) done({ code: status.NOT_FOUND });
        else done(null, Buffer.from(found === 0 ? [] : [0x08, found]));
      },
    });
  }
  cleanups.push(() => server.forceShutdown());
  const pair = { private_key: Buffer.from(identity.key), cert_chain: Buffer.from(identity.cert) };
  const credentials = tls
    ? ServerCredentials.createSsl(null, [pair])
    : ServerCredentials.createInsecure();
  return bindGrpc(server, '127.0.0.1:0', credentials);
}
