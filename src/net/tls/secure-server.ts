// An mTLS server that accepts certificates issued by the CA, and rotates its own without a restart.
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { TlsFiles } from './tls-files.ts';

export function createTlsServer(
  files: TlsFiles,
  handshakeTimeout: number,
  onSecure: (socket: TLSSocket) => void,
): Server {
  const options = { requestCert: true, handshakeTimeout, ALPNProtocols: ['h2'] };
  const server = createServer(options, onSecure);
  syncCertificate(server, files);
  return server;
}

/** Keeps the server's certificate and CA in sync with the files until the server closes. */
export function syncCertificate(server: Server, files: TlsFiles): void {
  const unsubscribe = files.subscribe(({ ca, keyPair }) =>
    server.setSecureContext({ ca, ...keyPair }),
  );
  server.once('close', unsubscribe);
}
