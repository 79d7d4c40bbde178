// File storage for `rollcall certs`: NAME.crt (public) and NAME.key (owner only), in the same
// directory as the CA's files.
import type { X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../shared/lib/errors.ts';
import { regularFilePath } from '../../shared/lib/regular-file.ts';
import type { CertificateAuthority, IssuedCertificate } from '../../shared/net/tls/certificate.ts';
import { certificatesIn, parsePrivateKey, decodePem } from '../../shared/text/pem.ts';
import { CommandFailed } from './context.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';

/** Base name of the CA's files. */
export const CA_NAME = 'ca';

export interface CertificatePaths {
  readonly certificate: string;
  readonly key: string;
}

export const certificatePaths = (directory: string, name: string): CertificatePaths => ({
  certificate: join(directory, `${name}.crt`),
  key: join(directory, `${name}.key`),
});

/** Returns the path of the key or certificate, if either exists. Throws unless it is a file. */
export const existingFile = ({ certificate, key }: CertificatePaths): string | undefined =>
  [key, certificate].map((path) => regularFilePath(path)).find((path) => existsSync(path));

/**
 * Writes both files or neither, unless the process dies between the two renames. Existing files are
 * overwritten only if `replace` is set.
 */
export function writeCertAndKey(
  directory: string,
  name: string,
  pair: IssuedCertificate,
  replace: boolean,
): CertificatePaths {
  const paths = certificatePaths(directory, name);
  const targets: CertificatePaths = {
    certificate: regularFilePath(paths.certificate),
    key: regularFilePath(paths.key),
  };
  const tempPaths: CertificatePaths = {
    certificate: `${targets.certificate}.new`,
    key: `${targets.key}.new`,
  };
  withPathInErrors(directory, () => {
    mkdirSync(directory, { recursive: true, mode: 0o755 });
    try {
      for (const tempPath of [tempPaths.key, tempPaths.certificate])
        rmSync(tempPath, { force: true });
      writeFileSync(tempPaths.key, pair.key, { mode: 0o600, flag: 'wx', flush: true });
      writeFileSync(tempPaths.certificate, pair.certificate, {
        mode: 0o644,
        flag: 'wx',
        flush: true,
      });
      const existing = replace ? undefined : existingFile(paths);
      if (existing !== undefined) throw new Error(`${existing} exists`);
      renamePair(tempPaths, targets);
    } finally {
      for (const tempPath of [tempPaths.key, tempPaths.certificate])
        rmSync(tempPath, { force: true });
    }
  });
  return paths;
}

/** The certificate goes first, so that a rollback needs no copy of a private key. */
function renamePair(from: CertificatePaths, to: CertificatePaths): void {
  const previous = existsSync(to.certificate) ? readFileSync(to.certificate) : undefined;
  renameSync(from.certificate, to.certificate);
  try {
    renameSync(from.key, to.key);
  } catch (error) {
    if (previous === undefined) rmSync(to.certificate);
    else writeFileSync(to.certificate, previous, { flush: true });
    throw error;
  }
}

/** A certificate may be renewed in place, so it must be a regular file. */
export function readCertificate(path: string): X509Certificate {
  withPathInErrors(path, () => regularFilePath(path));
  const [certificate] = readPem(path, certificatesIn);
  if (certificate === undefined) throw commandError(`${path} contains no certificate`);
  return certificate;
}

export function readCa(directory: string): CertificateAuthority {
  const paths = certificatePaths(directory, CA_NAME);
  const missing = [paths.certificate, paths.key].find((path) => !existsSync(path));
  if (missing !== undefined) {
    throw new CommandFailed(
      `${missing} does not exist: pass the directory of your CA with --dir, or create a CA with rollcall certs init`,
      EXIT.failed,
    );
  }
  const certificate = readCertificate(paths.certificate);
  const key = readPem(paths.key, parsePrivateKey);
  if (!certificate.ca) throw commandError(`${paths.certificate} is not a CA certificate`);
  if (!certificate.checkPrivateKey(key)) {
    throw commandError(`${paths.key} is not the key of ${paths.certificate}`);
  }
  return { certificate, key };
}

const commandError = (message: string): CommandFailed => new CommandFailed(message, EXIT.failed);

/**
 * Errors thrown by `parse` are prefixed with the path, so each message must be a phrase that can
 * follow a file name.
 */
function readPem<T>(path: string, parse: (pem: string) => T): T {
  const pem = withPathInErrors(path, () => decodePem(readFileSync(path)));
  try {
    return parse(pem);
  } catch (error) {
    throw commandError(`${path} ${messageOf(error)}`);
  }
}

/** Runs `work` and adds the path to any error message. */
function withPathInErrors<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    const reason = messageOf(error);
    throw commandError(reason.includes(path) ? reason : `${path}: ${reason}`);
  }
}
