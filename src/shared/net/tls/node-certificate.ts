// Checks that peers will accept a node's certificate, so that a problem is reported at startup and
// not only in the peers' logs.
import { checkServerIdentity } from 'node:tls';
import { chainProblem } from './chain.ts';
import { subjectProblem, subjectOf } from './subject.ts';
import { certificatesIn } from '../../text/pem.ts';
import type { TlsContent } from './tls-files.ts';

export interface NodeIdentity {
  readonly cluster: string;
  readonly name: string;
  /** The advertised peer host name or address, without the port. */
  readonly host: string;
}

/** The extended key usages that a node needs, because it is both a TLS server and a TLS client. */
const PURPOSES = [
  ['1.3.6.1.5.5.7.3.1', 'serverAuth'],
  ['1.3.6.1.5.5.7.3.2', 'clientAuth'],
] as const;

/** Returns the problem, phrased to follow the name of the file, or undefined. */
export function nodeCertProblem(content: TlsContent, node: NodeIdentity): string | undefined {
  const { keyPair } = content;
  const [certificate] = keyPair === undefined ? [] : certificatesIn(keyPair.cert);
  if (certificate === undefined) return 'has no certificate';
  const { cluster, name, host } = node;
  const mismatch = subjectProblem(certificate, { cluster, kind: 'node', name });
  const certCluster = subjectOf(certificate)?.cluster ?? cluster;
  if (certCluster !== cluster) {
    return `${mismatch}: start the node with --cluster-id ${certCluster}, or create a CA with rollcall certs init --cluster-id ${cluster}`;
  }
  if (mismatch !== undefined) return `${mismatch}: create one with rollcall certs issue ${name}`;
  // A certificate without the extended key usage extension is valid for any purpose.
  const purposes: readonly string[] | undefined = certificate.keyUsage;
  const missing = purposes && PURPOSES.find(([id]) => !purposes.includes(id));
  if (missing !== undefined)
    return `lacks the extended key usage ${missing[1]}, which a node certificate requires`;
  // Use the same check as the peers: other checks treat a trailing dot as a different name.
  if (checkServerIdentity(host, certificate.toLegacyObject()) !== undefined) {
    return `is not valid for ${host}, this node's advertised peer host: issue it with --host ${host}, or correct --advertise-peer`;
  }
  return chainProblem(content);
}
