// Renews the certificates in the CA's directory. They are the record of each node's public key, so
// nothing that arrives over the network is ever signed.
import type { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { basename } from 'node:path';
import { utcMinute } from '../../../shared/model/access/grant-expiry.ts';
import { reissueCertificate } from '../../../shared/net/tls/certificate.ts';
import { expiryOf, leafOf, storeRenewal } from '../../../shared/net/tls/renewal.ts';
import { subjectOf } from '../../../shared/net/tls/subject.ts';
import { certificatePaths, readCertificate } from '../certificate-files.ts';
import type { CliContext } from '../context.ts';
import { hostDirectoryOf } from '../init/cluster-directory.ts';
import { issuanceOf, type Signer } from '../make-certificates.ts';

export interface RenewalPolicy extends Signer {
  /** Also renews certificates that are not due. */
  readonly force: boolean;
}

/** In the last third of the lifetime, or not valid yet because a wrong clock issued it. */
export function isDue(certificate: X509Certificate, nowMs: number): boolean {
  const [fromMs, untilMs] = [Date.parse(certificate.validFrom), expiryOf(certificate)];
  return nowMs < fromMs || nowMs >= untilMs - (untilMs - fromMs) / 3;
}

/** Resolves with the certificate that the file has afterwards. */
export async function renewFile(
  path: string,
  policy: RenewalPolicy,
  context: CliContext,
): Promise<X509Certificate> {
  const { issuer, directory } = policy;
  const [current, nowMs] = [readCertificate(path), context.runtime.unixNow()];
  if (!current.verify(issuer.certificate.publicKey))
    throw new Error(`${path} is not from the CA in ${directory}: check --dir`);
  if (!policy.force && !isDue(current, nowMs)) return current;
  const next = leafOf(reissueCertificate(current, issuanceOf(policy, context), issuer));
  if (expiryOf(next) <= expiryOf(current) && Date.parse(current.validFrom) <= nowMs) return current;
  await storeRenewal(path, next);
  return next;
}

/** Also updates the directory that `rollcall init` wrote for the node's host. */
export async function renewNodeFile(
  id: string,
  policy: RenewalPolicy,
  context: CliContext,
): Promise<X509Certificate> {
  const path = certificatePaths(policy.directory, id).certificate;
  if (!existsSync(path))
    throw new Error(`${path} does not exist: copy the node's certificate there, without its key`);
  const renewed = await renewFile(path, policy, context);
  const host = hostDirectoryOf(policy.directory, id);
  const copyPath = host && certificatePaths(host, id).certificate;
  if (copyPath === undefined || !existsSync(copyPath)) return renewed;
  const copy = readCertificate(copyPath);
  if (copy.publicKey.equals(renewed.publicKey) && !copy.raw.equals(renewed.raw))
    await storeRenewal(copyPath, renewed);
  return renewed;
}

/** The readable certificates of one kind, by name. */
export function issuedTo(
  kind: 'node' | 'client',
  directory: string,
): readonly (readonly [string, X509Certificate])[] {
  return readdirSync(directory).flatMap((file) => {
    const name = basename(file, '.crt');
    try {
      const certificate = readCertificate(certificatePaths(directory, name).certificate);
      const subject = subjectOf(certificate);
      return subject?.kind === kind && subject.name === name ? [[name, certificate] as const] : [];
    } catch {
      return [];
    }
  });
}

export const validUntil = (expiresAtMs: number): string =>
  `valid until ${utcMinute(expiresAtMs)} UTC`;
