// The identity in a cluster certificate: a node or a client. It is a SPIFFE ID in a URI SAN, so it
// cannot be confused with a host name.
import type { X509Certificate } from 'node:crypto';

export interface CertificateSubject {
  /** The --cluster-id. */
  readonly cluster: string;
  readonly kind: 'node' | 'client';
  readonly name: string;
}

type AltNames = Pick<X509Certificate, 'subjectAltName'>;

export const spiffeIdOf = ({ cluster, kind, name }: CertificateSubject): string =>
  `spiffe://${cluster}/${kind}/${name}`;

/** The SPIFFE ID of a cluster's own CA. */
export const clusterUri = (cluster: string): string => `spiffe://${cluster}`;

/** Returns the identity and its hosts, or undefined unless there is exactly one valid SPIFFE ID. */
export function subjectOf(
  certificate: AltNames,
): (CertificateSubject & { readonly hosts: readonly string[] }) | undefined {
  const names = altNamesOf(certificate);
  const subjects = names.flatMap((one) => {
    const found = /^URI:spiffe:\/\/([a-z0-9-]+)\/(node|client)\/([a-z0-9-]+)$/.exec(one);
    const [, cluster = '', kind, name = ''] = found ?? [];
    return kind === 'node' || kind === 'client' ? ({ cluster, kind, name } as const) : [];
  });
  const [subject, ...others] = subjects;
  if (subject === undefined || others.length > 0) return undefined;
  const hosts = names.flatMap((one) => /^(?:DNS|IP Address):(.+)$/.exec(one)?.[1] ?? []);
  return { ...subject, hosts };
}

export const clusterOf = (ca: AltNames): string | undefined =>
  altNamesOf(ca).flatMap((one) => /^URI:spiffe:\/\/([a-z0-9-]+)$/.exec(one)?.[1] ?? [])[0];

/**
 * Returns why the certificate does not match `expected`, phrased to follow "the certificate", or
 * undefined. Without a name, any subject of that kind matches.
 */
export function subjectProblem(
  certificate: AltNames,
  expected: Omit<CertificateSubject, 'name'> & { readonly name?: string },
): string | undefined {
  const subject = subjectOf(certificate);
  const { cluster, kind, name = subject?.name } = expected;
  if (subject === undefined)
    return `does not contain a lower-case SPIFFE ID of the form spiffe://${cluster}/${kind}/NAME`;
  const actual = `is for ${subject.kind} ${subject.name}`;
  if (subject.cluster !== cluster)
    return `${actual} in cluster ${subject.cluster}, not cluster ${cluster}`;
  if (subject.kind !== kind) return `${actual}, not for a ${kind}`;
  return subject.name === name ? undefined : `${actual}, not for ${name}`;
}

/**
 * Like `subjectProblem`, but rejects only identities of another cluster. A CA may also issue
 * certificates without a cluster identity.
 */
export function wrongClusterProblem(certificate: AltNames, cluster: string): string | undefined {
  const subject = subjectOf(certificate);
  return subject && subjectProblem(certificate, { ...subject, cluster });
}

/**
 * Node quotes SANs that contain ambiguous characters. Rollcall's SANs never contain any, so quoted
 * SANs are ignored.
 */
const altNamesOf = ({ subjectAltName = '' }: AltNames): readonly string[] =>
  subjectAltName.replaceAll(/"(?:[^"\\]|\\.)*"/g, '""').split(', ');

/**
 * The name that a client's changes are attributed to; nodes get the prefix "node ". Without a
 * SPIFFE ID it is the common name, or '' if that could impersonate a node.
 */
export function actorOf(certificate: AltNames & Pick<X509Certificate, 'subject'>): string {
  const subject = subjectOf(certificate);
  if (subject !== undefined) return subject.kind === 'node' ? `node ${subject.name}` : subject.name;
  const [, name = ''] = /^CN=(.+)$/m.exec(certificate.subject) ?? [];
  return name.startsWith('node ') ? '' : name;
}
