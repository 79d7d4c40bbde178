// Starts a gRPC server with the given methods on a real port.
import { createServer, type Server, type Socket } from 'node:net';
import type { Method } from '../../../../../src/shared/net/grpc/call.ts';
import { type GrpcStackName, loadGrpcStack } from '../../../../../src/api/grpc/server.ts';
import type { GrpcServerOptions, SocketServer } from '../../../../../src/shared/net/grpc/stack.ts';
import { systemClock } from '../../../../../src/programs/server/system-clock.ts';
import { Slicer } from '../../../../../src/shared/scheduling/time-slicing.ts';

export interface Served {
  readonly port: number;
  readonly server: SocketServer;
  /** The server-side sockets. */
  readonly sockets: readonly Socket[];
  stop(): void;
}

const limits: GrpcServerOptions['limits'] = {
  messageIn: 1 << 22,
  messageOut: 1 << 22,
  bufferedBytes: 1 << 25,
  streams: 100,
  headerBytes: 65_536,
  windowBytes: 1 << 20,
  floodLimits: { burst: 1000, perSecond: 100 },
};

export async function serveMethods(
  methods: Readonly<Record<string, Method>>,
  options: Partial<GrpcServerOptions> = {},
  stack: GrpcStackName = 'builtin',
): Promise<Served> {
  const server = (await loadGrpcStack(stack)).serve({
    methods: new Map(Object.entries(methods)),
    clock: systemClock,
    slicer: new Slicer({ ...systemClock, ...options.clock }),
    idleMs: 60_000,
    checkMs: 10_000,
    limits,
    ...options,
  });
  const sockets: Socket[] = [];
  const listener = createServer((socket) => {
    sockets.push(socket);
    server.accept(socket);
  });
  const port = await listening(listener);
  return {
    port,
    server,
    sockets,
    stop: () => {
      server.destroyAll();
      listener.close();
    },
  };
}

export const servedLimits = (more: Partial<typeof limits>): typeof limits => ({
  ...limits,
  ...more,
});

const listening = (listener: Server): Promise<number> =>
  new Promise((resolve, reject) => {
    listener.once('error', reject);
    listener.listen(0, '127.0.0.1', () => {
      const address = listener.address();
      resolve(typeof address === 'object' && address !== null ? address.port : 0);
    });
  });
