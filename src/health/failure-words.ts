// What went wrong with a probe, in the words that users read beside their instance.
import { isIPv6 } from 'node:net';

/** Codes of errors from sockets, name resolution, TLS and the parsers of HTTP. */
const WORDS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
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
  // To broadcast addresses, and where the rules of the node's host say no: it stays so until somebody changes that.
  EACCES: 'not permitted on the node',
  EPERM: 'not permitted on the node',
};

/** Of this node, not of the instance, and soon over: no sockets, no memory. */
const OWN_FAULTS = new Set(['EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM', 'EADDRNOTAVAIL']);

/** The other end was there to say no. */
const ANSWERS = new Set(['ECONNREFUSED', 'ECONNRESET', 'EPIPE', 'EPROTO']);

/** The TLS server supports none of the offered application protocols. */
export const ALPN_MISMATCH = 'another protocol over TLS';

export interface Failure {
  readonly words: string;
  readonly isOwnFault: boolean;
  readonly isAnswer: boolean;
}

/** By verification error of OpenSSL or Node. */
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
        ? 'certificate is from an unknown CA: set tls_ca'
        : (CERTIFICATE_ERRORS[code] ?? `certificate is invalid: ${code}`),
    );
  }
}

export function failureOf(error: unknown): Failure {
  if (error instanceof CertificateError) {
    return { words: error.message, isOwnFault: false, isAnswer: true };
  }
  const code = tellingCode(codesOf(error));
  return {
    words: WORDS[code] ?? wordsOfFamily(code),
    isOwnFault: OWN_FAULTS.has(code),
    isAnswer: ANSWERS.has(code),
  };
}

function wordsOfFamily(code: string): string {
  if (code.startsWith('HPE_')) return 'no HTTP answer';
  if (code.endsWith('NO_APPLICATION_PROTOCOL')) return ALPN_MISMATCH;
  if (code.startsWith('ERR_SSL') || code.startsWith('ERR_TLS')) return 'no TLS answer';
  if (code.startsWith('ERR_HTTP2')) return 'no HTTP/2 answer';
  return code === '' ? 'failed' : `failed: ${code}`;
}

/** One for each address that was tried. */
function codesOf(error: unknown): readonly string[] {
  if (error instanceof AggregateError) return error.errors.flatMap(codesOf);
  if (!(error instanceof Error && 'code' in error)) return [''];
  // A host without IPv6 has no address to send from, and never will: that is no lack of ports.
  const isWithoutIpv6 =
    error.code === 'EADDRNOTAVAIL' && 'address' in error && isIPv6(String(error.address));
  return [isWithoutIpv6 ? 'ENETUNREACH' : String(error.code)];
}

/** Whoever said no was there, whatever became of the other addresses. After that the last one speaks for all. */
function tellingCode(codes: readonly string[]): string {
  return codes.find((code) => ANSWERS.has(code)) ?? codes.at(-1) ?? '';
}
