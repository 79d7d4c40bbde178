// The validity periods of a node's certificate and of its CA.
import type { X509Certificate } from 'node:crypto';
import type { Validity } from '../../model/access/grant-expiry.ts';
import { certificatesIn } from '../../text/pem.ts';
import type { TlsContent } from './tls-files.ts';

export interface CertificateValidity {
  readonly node?: Validity;
  /**
   * The validity of the issuer that expires first. Trusted CAs outside the node's chain are
   * ignored.
   */
  readonly ca?: Validity;
}

const validityOf = ({ validFrom, validTo }: X509Certificate): Validity => ({
  createdAtMs: Date.parse(validFrom),
  expiresAtMs: Date.parse(validTo),
});

const byExpiry = (a: Validity, b: Validity): number => a.expiresAtMs - b.expiresAtMs;

export function certificateValidity({ ca, keyPair }: TlsContent): CertificateValidity {
  const chain = keyPair === undefined ? [] : certificatesIn(keyPair.cert);
  const [node, ...intermediates] = chain.map(validityOf);
  // The file may contain a renewed CA and its predecessor with the same key. The one that expires
  // last counts.
  const roots = certificatesIn(ca)
    .filter((root) => chain.some((one) => one.checkIssued(root)))
    .map(validityOf)
    .toSorted(byExpiry);
  const [issuer] = [...intermediates, ...roots.slice(-1)].toSorted(byExpiry);
  return { ...(node && { node }), ...(issuer && { ca: issuer }) };
}
