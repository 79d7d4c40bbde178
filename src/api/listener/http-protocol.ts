// HTTP/1.1 for a listener: Node's HTTP servers, their timeouts and their graceful shutdown.
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { Socket } from 'node:net';
import { endWith } from '../../shared/net/tls/acceptor.ts';
import { clientAuthOptions, syncCertificate } from '../../shared/net/tls/secure-server.ts';
import { HANDSHAKE_MS, type Protocol } from './listener.ts';
import { Pipelines } from './pipelining.ts';

export interface HttpProtocolOptions {
  readonly onRequest: RequestListener;
  /** Returns the raw response to an unparsable request, given the error code of Node's parser. */
  readonly malformedResponse: (errorCode: string | undefined) => string;
  /** Ends streaming responses when shutdown begins. */
  readonly endStreams: () => void;
}

/** How long a client has to read the response to a malformed request. */
const LINGER_MS = 2000;

const SERVER_OPTIONS = {
  noDelay: true,
  headersTimeout: 5000,
  requestTimeout: 10_000,
  connectionsCheckingInterval: 1000,
  // Longer than heartbeat intervals and than the idle timeout of proxies, so that the client closes
  // an idle connection first.
  keepAliveTimeout: 75_000,
};

export function httpProtocol(options: HttpProtocolOptions): Protocol {
  const { onRequest, malformedResponse, endStreams } = options;
  const servers: Server[] = [];
  /** Plaintext servers that share a port with the TLS servers when TLS is optional. */
  const unbound: Server[] = [];
  let draining = false;
  const pipelines = new Pipelines((request, response) => {
    // Makes the client reconnect, so that its next request goes to another node.
    if (draining) response.setHeader('connection', 'close');
    onRequest(request, response);
  });
  const serve = (server: Server): Server => {
    server.on('request', pipelines.onRequest);
    server.on('checkContinue', pipelines.onRequest);
    server.on('clientError', (error: NodeJS.ErrnoException, socket: Socket) => {
      // The request is incomplete because the node has stopped reading.
      if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT' && pipelines.isPaused(socket)) return;
      if (!socket.writable) return void socket.destroy();
      socket.end(malformedResponse(error.code));
      // The client may never close its side, or its close may be behind an unread body.
      const timer = setTimeout(() => socket.destroy(), LINGER_MS);
      socket.once('close', () => clearTimeout(timer));
    });
    servers.push(server);
    return server;
  };
  return {
    createServer: () => serve(createServer(SERVER_OPTIONS)),
    createTlsServer(files, needsCertificate) {
      const tlsOptions = { ...clientAuthOptions(needsCertificate), handshakeTimeout: HANDSHAKE_MS };
      const server = createHttpsServer({ ...SERVER_OPTIONS, ...tlsOptions });
      syncCertificate(server, files);
      return serve(server);
    },
    anonymousHandler: () => (socket) =>
      endWith(socket, malformedResponse('ERR_SSL_NO_CERTIFICATE'), HANDSHAKE_MS),
    plaintextHandler(allowed) {
      if (!allowed) {
        return (socket) => endWith(socket, malformedResponse('ERR_SSL_HTTP_REQUEST'), HANDSHAKE_MS);
      }
      const server = serve(createServer(SERVER_OPTIONS));
      // This server is handed its connections and never listens. Emitting `listening` starts Node's
      // timeout checks.
      server.emit('listening');
      unbound.push(server);
      return (socket) => void server.emit('connection', socket);
    },
    drain() {
      draining = true;
      endStreams();
      for (const server of unbound) server.close();
    },
    abort() {
      for (const server of servers) server.closeAllConnections();
    },
  };
}
