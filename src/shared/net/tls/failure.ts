// Translates TLS errors of OpenSSL and Node, as passed on by grpc-js, into actionable messages.
import type { TlsFiles } from './tls-files.ts';

export type LocalCert = Pick<TlsFiles, 'certProblem'>;

/** The only symptom when a peer rejects the client certificate after the TLS handshake. */
export const CLOSED_BEFORE_DATA = 'the connection was closed before any data arrived';

/**
 * A pattern for an error text and its explanation. `found` is the pattern's first capture group.
 * `cause` marks certificate errors, and those that the local client certificate may explain.
 */
type KnownFailure = readonly [
  pattern: RegExp,
  explain: (endpoint: string, found: string) => string,
  cause?: 'certificate' | 'clientCertificate',
];

/** OpenSSL's errors when the server responds in plaintext. */
const NO_TLS = /wrong version number|packet length too long/;

const FAILURES: readonly KnownFailure[] = [
  [
    // Extracts Rollcall's own certificate error, without the text that grpc-js appends.
    /its certificate ((?:is|does) .+?)(?= \(\d{4}-|\. Resolution note|$)/,
    (endpoint, certError) => `the certificate of ${endpoint} ${certError}`,
    'certificate',
  ],
  [/^this port (speaks TLS: .+)/, (endpoint, advice) => `${endpoint} ${advice}`, 'certificate'],
  [
    /alert certificate required|alert handshake failure/,
    (endpoint) => `${endpoint} requires a client certificate: set tls-cert and tls-key`,
    'certificate',
  ],
  [NO_TLS, (endpoint) => `${endpoint} does not use TLS: connect without certificates`],
  [
    /alert no application protocol/,
    (endpoint) => `${endpoint} does not serve gRPC: use the port set with --listen-client`,
  ],
  [
    /ERR_TLS_CERT_ALTNAME_INVALID/,
    (endpoint) =>
      `the certificate of ${endpoint} is not valid for this host name: connect with a name that it lists, or reissue it for this host`,
    'certificate',
  ],
  [
    /certificate has expired/,
    (endpoint) => `the certificate of ${endpoint} has expired`,
    'certificate',
  ],
  [
    /self-signed certificate|unable to (?:get|verify)|certificate signature failure/,
    (endpoint) => `the certificate of ${endpoint} was not issued by the configured CA (tls-ca)`,
    'certificate',
  ],
  [
    /alert (?:unknown ca|bad certificate|certificate expired)/,
    (endpoint) =>
      `${endpoint} rejected the client certificate: it was issued by another CA, or has expired`,
    'clientCertificate',
  ],
  [
    // With TLS 1.3, this is all that a client sees when its certificate is rejected.
    new RegExp(`Last error: Failed to connect\\b|${CLOSED_BEFORE_DATA}`),
    (endpoint) =>
      `${endpoint} closed the connection immediately: it does not serve gRPC, or it rejected the client certificate`,
    'clientCertificate',
  ],
];

/** The symptom of a rejected certificate when the connection closes before the alert arrives. */
const CONNECTION_RESET = /(?:read|write) (?:ECONNRESET|EPIPE)/;

/** Whether the error needs an operator, who must replace or configure a certificate. */
export function isCertificateFailure(details: string, localCert?: LocalCert): boolean {
  const known = FAILURES.find(([pattern]) => pattern.test(details));
  if (known !== undefined) return known[2] !== undefined;
  return CONNECTION_RESET.test(details) && localCert?.certProblem !== undefined;
}

/** Like `explainTlsError`, for connections between nodes. */
export const explainPeerError = (details: string, address: string): string | undefined =>
  NO_TLS.test(details)
    ? `${address} does not use TLS: until it has certificates, this node needs --tls-mode optional`
    : explainTlsError(details, address);

/**
 * Explains a TLS error, or returns undefined for other errors. `localCert` supplies any known problem
 * with the client's own certificate.
 */
export function explainTlsError(
  details: string,
  endpoint: string,
  localCert?: LocalCert,
): string | undefined {
  const rejected = (problem: string): string =>
    `${endpoint} rejected the client certificate, which ${problem}`;
  for (const [pattern, explain, cause] of FAILURES) {
    const found = pattern.exec(details);
    if (found === null) continue;
    const message = explain(endpoint, found[1] ?? '');
    const problem = cause === 'clientCertificate' ? localCert?.certProblem : undefined;
    return problem === undefined ? message : rejected(problem);
  }
  const certError = CONNECTION_RESET.test(details) ? localCert?.certProblem : undefined;
  return certError && rejected(certError);
}
