// The chain from the local certificate through its intermediates to the configured CA.
import type { X509Certificate } from 'node:crypto';
import { certificatesIn } from '../../text/pem.ts';

/** The CA and the local certificate, in PEM format. */
interface ChainPem {
  readonly ca: string;
  readonly keyPair: { readonly cert: string } | undefined;
}

/**
 * Returns why peers that trust the same CA would reject the local certificate, phrased to follow
 * "the certificate", or undefined.
 */
export function chainProblem({ ca, keyPair }: ChainPem): string | undefined {
  const [certificate, ...intermediates] = keyPair === undefined ? [] : certificatesIn(keyPair.cert);
  if (certificate === undefined || chainsTo(certificatesIn(ca), certificate, intermediates))
    return undefined;
  let last = certificate;
  for (const candidate of intermediates) if (last.checkIssued(candidate)) last = candidate;
  const issuer = last.issuer.replaceAll('\n', ', ');
  // Two CAs have the same name if `rollcall certs init` was run twice.
  if (certificatesIn(ca).some(({ subject }) => subject === last.issuer)) {
    return `was issued by a different CA with the same name (${issuer}) as the configured CA (tls-ca): use a matching certificate and CA`;
  }
  return `chains to ${issuer}, not to the configured CA (tls-ca): check its file for a missing intermediate certificate`;
}

/** Whether a signature path leads from the certificate through the intermediates to a CA. */
function chainsTo(
  roots: readonly X509Certificate[],
  certificate: X509Certificate,
  intermediates: readonly X509Certificate[],
): boolean {
  const signs = (issuer: X509Certificate): boolean =>
    certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
  if (roots.some(signs)) return true;
  const next = intermediates.find(signs);
  return (
    next !== undefined &&
    chainsTo(
      roots,
      next,
      intermediates.filter((candidate) => candidate !== next),
    )
  );
}

/**
 * Appends the root CA to a lone certificate that it has issued. OpenSSL sends that chain anyway, but
 * would build it, and verify its signature, in every handshake.
 */
export function withRoot(cert: string, ca: string): string {
  const [certificate, intermediate] = certificatesIn(cert);
  if (certificate === undefined || intermediate !== undefined) return cert;
  if (certificate.checkIssued(certificate)) return cert;
  const [root, another] = certificatesIn(ca).filter((one) => chainsTo([one], certificate, []));
  return root?.checkIssued(root) && another === undefined ? [certificate, root].join('') : cert;
}
