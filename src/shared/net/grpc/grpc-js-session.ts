// Workarounds that access Node's HTTP/2 server directly, where grpc-js has no option.
import type { Http2Server, IncomingHttpHeaders, ServerHttp2Session } from 'node:http2';
import { Server as NetServer, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { type ConnectionInjector, type Server, ServerCredentials } from '@grpc/grpc-js';
import { isGrpcContentType } from './response-headers.ts';
import { MAX_TIMEOUT_MS, timeoutMs } from './deadline.ts';
import { decompress, MessageError } from './message-reader.ts';
import { status } from './status.ts';

/**
 * The header to which grpc-encoding is renamed, so that grpc-js does not decompress the request
 * itself.
 */
export const ENCODING_HEADER = 'rollcall-encoding';

/** Hands a socket to grpc-js. Returns its session, unless Node has rejected the socket. */
export type Inject = (socket: Socket) => ServerHttp2Session | undefined;

export function createInjector(server: Server): Inject {
  // grpc-js gets insecure credentials, because the listener has already done any TLS handshake.
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  const http2 = http2ServerOf(injector);
  http2.prependListener('stream', (_stream, headers) => adjustHeaders(headers));
  let latest: ServerHttp2Session | undefined;
  http2.on('session', (session) => {
    latest = session;
  });
  return (socket) => {
    injector.injectConnection(socket);
    const session = latest;
    latest = undefined;
    return session;
  };
}

/**
 * Finds the HTTP/2 server inside grpc-js by injecting a dummy connection: Node stores the server on
 * each connection, under an undocumented symbol.
 */
function http2ServerOf(injector: ConnectionInjector): Http2Server {
  const dummy = new Duplex({ read: () => undefined, write: (_bytes, _encoding, done) => done() });
  injector.injectConnection(dummy);
  const found = Object.getOwnPropertySymbols(dummy)
    .map((symbol): unknown => Reflect.get(dummy, symbol))
    .find((value) => value instanceof NetServer);
  dummy.destroy();
  if (found !== undefined) return found as Http2Server;
  throw new Error(`--grpc-server grpc-js does not work on Node ${process.version}: use builtin`);
}

/**
 * Sends a keepalive that the client must acknowledge: PING, or empty SETTINGS after GOAWAY. The
 * keepalive of grpc-js cannot be used: Node rejects pings after GOAWAY, and grpc-js then destroys
 * the connection along with its open calls.
 */
export function sendKeepalive(session: ServerHttp2Session): void {
  if (session.destroyed) return;
  if (!session.closed) session.ping(() => undefined);
  else if (!session.pendingSettingsAck) session.settings({});
}

/** Rewrites the headers that grpc-js would mishandle, before it reads them. */
function adjustHeaders(headers: IncomingHttpHeaders): void {
  // grpc-js accepts gRPC-Web, whose clients cannot read its responses.
  if (!isGrpcContentType(headers['content-type'] ?? '')) delete headers['content-type'];
  // grpc-js ignores the method. Without a content type, it rejects the request.
  if (headers[':method'] !== 'POST') delete headers['content-type'];
  // grpc-js truncates a timeout to 32 bits, so a 30-day timeout would expire at once.
  if (timeoutMs(String(headers['grpc-timeout'])) > MAX_TIMEOUT_MS) delete headers['grpc-timeout'];
  // grpc-js decompresses all requests concurrently: 1 MB of input can expand to 1 GB.
  const encoding = headers['grpc-encoding'];
  delete headers[ENCODING_HEADER];
  if (encoding === 'gzip' || encoding === 'deflate') {
    headers[ENCODING_HEADER] = encoding;
    delete headers['grpc-encoding'];
  }
}

/**
 * Decompresses a message of a call that has an encoding. The client may still send any message
 * uncompressed, and grpc-js drops the compressed flag, so compression is detected from the content.
 * No protobuf message starts with the gzip magic byte, and a message that happens to start like
 * zlib data fails the zlib checksum. Throws a MessageError.
 */
export function decompressIfNeeded(message: Buffer, encoding: string, maxBytes: number): Buffer {
  if (encoding === 'gzip') {
    return message[0] === 0x1f ? decompress(message, encoding, maxBytes) : message;
  }
  try {
    return decompress(message, encoding, maxBytes);
  } catch (error) {
    if (error instanceof MessageError && error.code === status.INTERNAL) return message;
    throw error;
  }
}
