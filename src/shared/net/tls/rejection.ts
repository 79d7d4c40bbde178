// Messages for rejected TLS connections: for the server's log, and for plaintext clients.
import type { TLSSocket } from 'node:tls';

/** The response to a plaintext client. It reveals nothing that a connection attempt would not. */
export const TLS_REQUIRED =
  'this port speaks TLS: connect with the CA certificate (--tls-ca) and a client certificate or token';

/** The response to a client without a certificate, until tokens can authenticate it. */
export const ACCESS_CONTROL_OFF =
  'this node cannot check tokens yet, so it requires a client certificate: wait until it has joined its cluster or, if access control is off, run rollcall token bootstrap with a certificate';

const UNKNOWN_ISSUER =
  'its certificate was issued by another CA, or an intermediate certificate is missing';

/** Rejection reasons, by Node's certificate verification error code. */
const VERIFY_ERRORS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'its certificate has expired',
  CERT_NOT_YET_VALID: 'its certificate is not valid yet: check the clocks of both hosts',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'its certificate is self-signed, not issued by the CA',
  INVALID_PURPOSE: 'its certificate lacks the extended key usage clientAuth',
  SELF_SIGNED_CERT_IN_CHAIN: 'its certificate was issued by another CA',
  UNABLE_TO_GET_ISSUER_CERT: UNKNOWN_ISSUER,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNKNOWN_ISSUER,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNKNOWN_ISSUER,
  CERT_SIGNATURE_FAILURE: 'its certificate was issued by another CA with the same name',
};

/** Returns why the client's certificate failed verification, or undefined if it did not. */
export function verificationError({ authorizationError }: TLSSocket): string | undefined {
  // A string at runtime, despite its declared type.
  const cause: unknown = authorizationError;
  if (typeof cause !== 'string') return undefined;
  return VERIFY_ERRORS[cause] ?? `its certificate was rejected: ${cause}`;
}

/** Returns the reason, or undefined if the client merely disconnected. */
export function rejectionReason(
  { code = '', message }: NodeJS.ErrnoException,
  socket: TLSSocket,
): string | undefined {
  const unverified = verificationError(socket);
  if (unverified !== undefined) return unverified;
  if (code === 'ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE') return 'it presented no certificate';
  if (code.includes('_ALERT_')) {
    const alert = code
      .replace(/^.*_ALERT_/, '')
      .replaceAll('_', ' ')
      .toLowerCase();
    return `it rejected the certificate of this node: ${alert}`;
  }
  if (code.startsWith('ERR_SSL_')) {
    return `the TLS handshake failed: ${code.slice(8).replaceAll('_', ' ').toLowerCase()}`;
  }
  return code === 'ECONNRESET' ? undefined : message;
}
