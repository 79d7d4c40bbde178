// Maps probe errors to the check output that users see on an instance.
import { isIPv6 } from 'node:net';
import { CONNECTION_REFUSED } from '../ports/prober.ts';

/** Check output for each socket, name resolution, TLS and HTTP parser error code. */
const MESSAGES: Readonly<Record<string, string>> = {
  ECONNREFUSED: CONNECTION_REFUSED,
  ECONNRESET: 'connection closed without an answer',
  EPIPE: 'connection closed without an answer',
  ETIMEDOUT: 'timed out',
  EHOSTUNREACH: 'host unreachable',
  EHOSTDOWN: 'host unreachable',
  ENETUNREACH: 'network unreachable',
  ENOTFOUND: 'name not found',
  ENODATA: 'name not found',
  EAI_AGAIN: 'name server does not answer',
  EPROTO: 'no TLS answer',
  HPE_HEADER_OVERFLOW: 'response headers exceed 300 KiB',
  HPE_INVALID_STATUS: 'invalid HTTP response: status line',
  HPE_INVALID_HEADER_TOKEN: 'invalid HTTP response: header syntax',
  HPE_INVALID_CONTENT_LENGTH: 'invalid HTTP response: Content-Length',
  HPE_UNEXPECTED_CONTENT_LENGTH: 'invalid HTTP response: Content-Length',
  // These two are caused by a broadcast address, or by a security rule on the node's host. They are
  // not transient, so they fail the check instead of counting as local faults.
  EACCES: 'not permitted on the node',
  EPERM: 'not permitted on the node',
};

/** Transient resource errors of this node (sockets, memory), which are not the instance's fault. */
const LOCAL_FAULTS = new Set(['EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM', 'EADDRNOTAVAIL']);

/** Errors that prove that the host was reachable. */
const REACHABLE_CODES = new Set(['ECONNREFUSED', 'ECONNRESET', 'EPIPE', 'EPROTO']);

/** The TLS server supports none of the offered application protocols. */
export const ALPN_MISMATCH = 'TLS server supports none of the offered protocols';

export interface Failure {
  readonly message: string;
  /** This node lacked a resource, so the probe says nothing about the instance. */
  readonly isLocalFault: boolean;
  /** The error proves that the instance's host was reachable. */
  readonly isReachable: boolean;
  readonly isRefused?: true;
}

/** Check output for each certificate verification error of OpenSSL or Node. */
const CERTIFICATE_ERRORS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'certificate has expired',
  CERT_NOT_YET_VALID: 'certificate is not yet valid',
  ERR_TLS_CERT_ALTNAME_INVALID: 'certificate is for another name: set tls_server_name',
};
const UNKNOWN_ISSUER = /^UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)|SELF_SIGNED/;

/** The instance's certificate failed verification. */
export class CertificateError extends Error {
  constructor(code: string) {
    super(
      UNKNOWN_ISSUER.test(code)
        ? 'certificate is from an unknown CA: set tls_ca, or add the CA to the trust store'
        : (CERTIFICATE_ERRORS[code] ?? `certificate is invalid: ${code}`),
    );
  }
}

const NEEDS_CERTIFICATE = 'the server requires a client certificate, which checks do not send';

/** Check output for each TLS alert number that the server may send (RFC 8446, section 6). */
const ALERTS: Readonly<Record<string, string>> = {
  // handshake_failure, which TLS 1.2 also uses for a missing client certificate.
  40: 'TLS handshake rejected: the server may require a client certificate, or other ciphers',
  42: NEEDS_CERTIFICATE,
  70: 'the server supports neither TLS 1.2 nor 1.3',
  112: 'the server rejects the TLS server name: set tls_server_name',
  116: NEEDS_CERTIFICATE,
  120: ALPN_MISMATCH,
};

/** Parses the message, because the error code varies with OpenSSL version and alert timing. */
function tlsAlertMessage(error: unknown): string | undefined {
  const number = error instanceof Error && /SSL alert number (\d+)/.exec(error.message)?.[1];
  return number ? (ALERTS[number] ?? `TLS handshake rejected with alert ${number}`) : undefined;
}

export function classifyError(error: unknown): Failure {
  if (error instanceof CertificateError) {
    return { message: error.message, isLocalFault: false, isReachable: true };
  }
  const alert = tlsAlertMessage(error);
  if (alert !== undefined) return { message: alert, isLocalFault: false, isReachable: true };
  const code = mostSpecificCode(codesOf(error));
  return {
    message: MESSAGES[code] ?? fallbackMessage(code),
    isLocalFault: LOCAL_FAULTS.has(code),
    isReachable: REACHABLE_CODES.has(code),
    ...(code === 'ECONNREFUSED' && { isRefused: true }),
  };
}

function fallbackMessage(code: string): string {
  if (code.startsWith('HPE_')) return 'no HTTP answer';
  if (code.endsWith('NO_APPLICATION_PROTOCOL')) return ALPN_MISMATCH;
  if (code.startsWith('ERR_SSL') || code.startsWith('ERR_TLS')) return 'no TLS answer';
  if (code.startsWith('ERR_HTTP2')) return 'no HTTP/2 answer';
  return code === '' ? 'failed' : `failed: ${code}`;
}

/** Returns one code for each address that was tried. */
function codesOf(error: unknown): readonly string[] {
  if (error instanceof AggregateError) return error.errors.flatMap(codesOf);
  if (!(error instanceof Error && 'code' in error)) return [''];
  // On a host without IPv6, EADDRNOTAVAIL is permanent and does not mean port exhaustion.
  const isWithoutIpv6 =
    error.code === 'EADDRNOTAVAIL' && 'address' in error && isIPv6(String(error.address));
  return [isWithoutIpv6 ? 'ENETUNREACH' : String(error.code)];
}

/** Prefers an error that proves that a host was reachable; otherwise uses the last one. */
function mostSpecificCode(codes: readonly string[]): string {
  return codes.find((code) => REACHABLE_CODES.has(code)) ?? codes.at(-1) ?? '';
}
