// Creates CA, node and client certificate files for `rollcall certs` and `rollcall dev --secure`.
import type { CertificateAuthority, Issuance } from '../../shared/net/tls/certificate.ts';
import { clusterUri, type CertificateSubject, spiffeIdOf } from '../../shared/net/tls/subject.ts';
import {
  CA_NAME,
  type CertificatePaths,
  certificatePaths,
  writeCertAndKey,
} from './certificate-files.ts';
import { type CliContext, CommandFailed } from './context.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';

export interface CreatedCertificate extends CertificatePaths {
  /** When the certificate expires. */
  readonly until: Date;
}

interface LeafOptions {
  readonly directory: string;
  readonly issuer: CertificateAuthority;
  readonly subject: CertificateSubject;
  /** Subject alternative names (host names and IP addresses); empty for a client. */
  readonly hosts: readonly string[];
  readonly days: number;
  readonly replace: boolean;
}

export const CA_DAYS = 3650;
export const LEAF_DAYS = 365;
export const DAY_MS = 86_400_000;
/** Backdates certificates to allow for clock skew. */
const BACKDATE_MS = 3_600_000;
const SERIAL_BYTES = 16;

/** The hosts in a node certificate: the node's name, loopback and `others`. */
export const nodeHosts = (name: string, others: readonly string[]): readonly string[] => [
  ...new Set([name, 'localhost', '127.0.0.1', '::1', ...others]),
];

/** Never overwrites existing files. */
export async function createCaFiles(
  directory: string,
  cluster: string,
  days: number,
  context: CliContext,
): Promise<CreatedCertificate> {
  // Imported lazily: no other command needs the certificate library.
  const { createCa } = await import('../../shared/net/tls/certificate.ts');
  const now = context.runtime.unixNow();
  const until = new Date(now + days * DAY_MS);
  const pair = createCa({
    name: 'Rollcall authority',
    from: new Date(now - BACKDATE_MS),
    until,
    serial: context.randomHex(SERIAL_BYTES),
    uri: clusterUri(cluster),
  });
  return { ...writeCertAndKey(directory, CA_NAME, pair, false), until };
}

export async function createLeafFiles(
  options: LeafOptions,
  context: CliContext,
): Promise<CreatedCertificate> {
  const { issueCertificate } = await import('../../shared/net/tls/certificate.ts');
  const { directory, issuer, subject, hosts, replace } = options;
  const issuance = issuanceOf(options, context);
  const { name } = subject;
  const pair = issueCertificate({ ...issuance, name, hosts, uri: spiffeIdOf(subject) }, issuer);
  return { ...writeCertAndKey(directory, name, pair, replace), until: issuance.until };
}

export type Signer = Pick<LeafOptions, 'directory' | 'issuer' | 'days'>;

/** A certificate is valid for `days`, but expires no later than the CA. */
export function issuanceOf({ directory, issuer, days }: Signer, context: CliContext): Issuance {
  const now = context.runtime.unixNow();
  const { validFrom, validTo } = issuer.certificate;
  const end = Math.min(now + days * DAY_MS, Date.parse(validTo));
  if (end <= now) {
    throw new CommandFailed(
      `${certificatePaths(directory, CA_NAME).certificate} expired on ${validTo}: create a new CA in another directory`,
      EXIT.failed,
    );
  }
  return {
    from: new Date(Math.max(now - BACKDATE_MS, Date.parse(validFrom))),
    until: new Date(end),
    serial: context.randomHex(SERIAL_BYTES),
  };
}
