// A server that responds with its name, over gRPC and HTTP/1.1 on one port.
import { once } from 'node:events';
import { createServer as createHttpServer, type IncomingMessage } from 'node:http';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import type { Writable } from 'node:stream';

interface Options {
  readonly host?: string;
  readonly port?: number;
  readonly latencyMs?: number;
}

export class Backend implements Disposable {
  readonly name: string;
  /** `failing` responds with UNAVAILABLE or 503. `holding` responds only on `release`. */
  mode: 'serving' | 'failing' | 'holding' = 'serving';
  /** The status of a response over HTTP/1.1, unless the backend is failing. */
  statusOf: (request: IncomingMessage) => number = () => 200;
  /** The same over gRPC. */
  grpcStatus: () => number = () => 0;
  readonly held: (() => void)[] = [];
  readonly #latencyMs: number;
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  readonly #grpc = createHttp2Server().on('stream', (stream: ServerHttp2Stream) =>
    this.#serveGrpc(stream),
  );
  readonly #http = createHttpServer({ keepAliveTimeout: 0 }, (request, response) =>
    this.#serve(response, () => {
      response.statusCode = this.mode === 'failing' ? 503 : this.statusOf(request);
      response.end(this.name);
    }),
  ).on('upgrade', (_, socket) =>
    socket.end(
      'HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n',
    ),
  );
  readonly #sockets = new Set<Socket>();
  readonly #inFlight = new Set<Promise<void>>();
  #isFinishing = false;

  private constructor(name: string, latencyMs: number) {
    this.name = name;
    this.#latencyMs = latencyMs;
  }

  static async start(name: string, options: Options = {}): Promise<Backend> {
    const { host = '127.0.0.1', port = 0, latencyMs = 0 } = options;
    const backend = new Backend(name, latencyMs);
    await once(backend.#server.listen(port, host, 2048), 'listening');
    return backend;
  }

  /** The fields of its instance. */
  get address(): { readonly host: string; readonly port: number } {
    const { address: host, port } = this.#server.address() as AddressInfo;
    return { host, port };
  }

  release(): void {
    this.mode = 'serving';
    for (const finish of this.held.splice(0)) finish();
  }

  /** Fails new calls, and resolves once the others have finished. */
  async finish(): Promise<void> {
    this.#isFinishing = true;
    await Promise.all(this.#inFlight);
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(socket: Socket): void {
    this.#sockets.add(socket.on('error', () => undefined));
    socket.once('data', (first: Buffer) => {
      socket.pause().unshift(first);
      if (first.toString('latin1', 0, 3) === 'PRI')
        return void this.#grpc.emit('connection', socket);
      this.#http.emit('connection', socket);
      socket.resume();
    });
  }

  #serveGrpc(stream: ServerHttp2Stream): void {
    stream.on('error', () => undefined).resume();
    this.#serve(stream, () => {
      const status = this.mode === 'failing' ? 14 : this.grpcStatus();
      if (status !== 0)
        return stream.respond(
          { 'content-type': 'application/grpc', 'grpc-status': String(status) },
          { endStream: true },
        );
      const { length } = this.name;
      stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
      stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
      // A gRPC frame with a StringValue.
      stream.end(Buffer.from([0, 0, 0, 0, length + 2, 0x0a, length, ...Buffer.from(this.name)]));
    });
  }

  #serve(response: Writable, respond: () => void): void {
    if (this.#isFinishing) return void response.destroy(new Error('a call after the drain'));
    const call = new Promise<void>((resolve) => response.once('close', resolve));
    this.#inFlight.add(call);
    void call.then(() => this.#inFlight.delete(call));
    const finish = (): void => {
      if (!response.destroyed) respond();
    };
    if (this.mode === 'holding') this.held.push(finish);
    else setTimeout(finish, this.#latencyMs);
  }
}
