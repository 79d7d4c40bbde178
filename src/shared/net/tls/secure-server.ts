// An mTLS server that accepts certificates issued by the CA, and rotates its own without a restart.
import { createServer, type Server, type TlsOptions, type TLSSocket } from 'node:tls';
import { withRoot } from './chain.ts';
import { anchorsOf } from './trust.ts';
import type { TlsFiles } from './tls-files.ts';

export function createTlsServer(
  files: TlsFiles,
  handshakeTimeout: number,
  onSecure: (socket: TLSSocket) => void,
  needsCertificate = true,
): Server {
  const options = { ...clientAuthOptions(needsCertificate), handshakeTimeout };
  const server = createServer({ ...options, ALPNProtocols: ['h2'] }, onSecure);
  syncCertificate(server, files);
  return server;
}

/** Without `needsCertificate`, the handshake accepts any client, and acceptor.ts decides. */
export const clientAuthOptions = (needsCertificate: boolean): TlsOptions => ({
  requestCert: true,
  rejectUnauthorized: needsCertificate,
});

/** Keeps the server's certificate and CA in sync with the files until the server closes. */
export function syncCertificate(server: Server, files: TlsFiles): void {
  const unsubscribe = files.subscribe(({ ca, keyPair }) =>
    server.setSecureContext({
      ca: anchorsOf(ca),
      key: keyPair?.key,
      cert: keyPair && withRoot(keyPair.cert, ca),
    }),
  );
  server.once('close', unsubscribe);
}
