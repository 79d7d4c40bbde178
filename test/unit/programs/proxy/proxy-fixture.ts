// Test fixture: a proxy in front of in-process servers registered in an in-memory registry.
import { connect, createServer, type Server, type Socket } from 'node:net';
import { processRuntime } from '../../../../src/client/core/process.ts';
import { type TestRegistry, testRegistry } from '../../../../src/client/testing/test-registry.ts';
import type { ListenAddress, ProxyEvent } from '../../../../src/programs/proxy/events.ts';
import { Proxy, type ProxyOptions } from '../../../../src/programs/proxy/proxy.ts';
import { freePorts } from '../../../support/free-ports.ts';

export interface ProxyFixture extends AsyncDisposable {
  readonly registry: TestRegistry;
  readonly proxy: Proxy;
  readonly events: readonly ProxyEvent[];
  /** The proxy's port for the payment service. */
  readonly port: number;
}

export async function proxyFixture(
  setup: (registry: TestRegistry) => void,
  options: Partial<ProxyOptions> = {},
  at = { host: '127.0.0.1', port: 0 },
): Promise<ProxyFixture> {
  const registry = testRegistry();
  setup(registry);
  const client = registry.client();
  const events: ProxyEvent[] = [];
  const proxy = new Proxy({
    client,
    runtime: processRuntime,
    policy: 'balanced',
    zone: undefined,
    connectMs: 1000,
    maxConnections: 1000,
    http: false,
    emit: (event) => events.push(event),
    ...options,
  });
  const name = { namespace: 'default', service: 'payment', port: undefined };
  await proxy.open(name, at).firstAttempt;
  const [first] = events;
  return {
    registry,
    proxy,
    events,
    port: first?.kind === 'listening' ? first.at.port : 0,
    async [Symbol.asyncDispose]() {
      await proxy.shutDown(0);
      await client.close();
    },
  };
}

export interface TcpInstance extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
  /** Accepted connections, in order. */
  readonly sockets: readonly Socket[];
}

/** Starts a TCP server that allows half-open connections. */
export async function tcpInstance(
  serve: (socket: Socket) => void = () => undefined,
  givenPort?: number,
): Promise<TcpInstance> {
  const sockets: Socket[] = [];
  const server: Server = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.push(socket);
    socket.on('error', () => undefined);
    serve(socket);
  });
  const [port = 0] = givenPort === undefined ? await freePorts(1) : [givenPort];
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  return {
    host: '127.0.0.1',
    port,
    sockets,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

export const dialTo = (port: number, host = '127.0.0.1'): Socket =>
  connect({ port, host, allowHalfOpen: true });

/** Reads until the peer ends, leaving this side open. Rejects on a connection error. */
export const received = async (socket: Socket): Promise<string> =>
  String(Buffer.concat(await bytesOf(socket)));

export function bytesOf(socket: Socket): Promise<readonly Buffer[]> {
  const parts: Buffer[] = [];
  return new Promise((resolve, reject) => {
    socket.once('error', reject).once('end', () => resolve(parts));
    socket.on('data', (bytes: Buffer) => parts.push(bytes));
  });
}

/** A proxy in HTTP mode in front of these instances. */
export const httpProxy = (
  instances: readonly ListenAddress[],
  options: Partial<ProxyOptions> = {},
): Promise<ProxyFixture> =>
  proxyFixture(
    (registry) => {
      for (const { host, port } of instances) registry.put('payment', { host, port });
    },
    { http: true, ...options },
  );

/**
 * An instance that calls `respond` for each request head. A body is read as part of the next head.
 */
export const rawInstance = (
  respond: (socket: Socket, head: string) => void,
): Promise<TcpInstance> =>
  tcpInstance((socket) => {
    let text = '';
    socket.on('end', () => socket.end());
    socket.on('data', (bytes: Buffer) => {
      const heads = (text + bytes.toString('latin1')).split('\r\n\r\n');
      text = heads.pop() ?? '';
      for (const head of heads) respond(socket, head);
    });
  });

/** Reads Latin-1 text until it has `length` characters, or until the peer ends or resets. */
export function readUntil(socket: Socket, length = Number.POSITIVE_INFINITY): Promise<string> {
  let text = '';
  return new Promise((resolve) => {
    const done = (): void => resolve(text);
    socket.on('end', done).on('error', done);
    socket.resume().on('data', (bytes: Buffer) => {
      text += bytes.toString('latin1');
      if (text.length >= length) done();
    });
  });
}
