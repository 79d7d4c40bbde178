// Outgoing mTLS connections, with verification of the server's identity.
import { isIP } from 'node:net';
import { checkServerIdentity, connect, type PeerCertificate, type TLSSocket } from 'node:tls';
import { anchorsOf } from './trust.ts';
import { ExpiryWatch } from './expiry.ts';
import { subjectProblem } from './subject.ts';
import type { TlsFiles } from './tls-files.ts';

/** The identity that the server certificate must have, in addition to matching the host. */
export type ExpectedSubject = Parameters<typeof subjectProblem>[1];

/** Builds the `checkServerIdentity` callback for `host`. */
export const identityCheck =
  (host: string, expected: ExpectedSubject | undefined) =>
  (_name: string, certificate: PeerCertificate): Error | undefined =>
    checkServerIdentity(host, certificate) ??
    (expected && subjectMismatch(certificate.subjectaltname, expected));

function subjectMismatch(
  subjectAltName: string | undefined,
  expected: ExpectedSubject,
): Error | undefined {
  const problem = subjectProblem({ subjectAltName }, expected);
  return problem === undefined ? undefined : new Error(`its certificate ${problem}`);
}

export interface SecurePeer {
  readonly files: TlsFiles;
  readonly expected: ExpectedSubject;
}

const expiry = new ExpiryWatch((socket) =>
  socket.destroy(new Error('its certificate has expired')),
);

/** Opens a TLS connection for HTTP/2. Failures are emitted as socket errors. */
export function connectSecurely(
  { files, expected }: SecurePeer,
  host: string,
  port: number,
  certifiedHost = host,
): TLSSocket {
  const { ca, keyPair } = files.content;
  const socket = connect({
    host,
    port,
    ca: anchorsOf(ca),
    ...keyPair,
    ALPNProtocols: ['h2'],
    checkServerIdentity: identityCheck(certifiedHost, expected),
    // SNI does not allow IP addresses (RFC 6066, section 3).
    ...(isIP(host) === 0 ? { servername: host } : {}),
  });
  return socket.once('secureConnect', () => expiry.add(socket, socket.getPeerCertificate(true)));
}
