// Certificate renewal: what counts as one, how it is stored, and how to see that it is served.
import { randomUUID, type X509Certificate } from 'node:crypto';
import { open, readFile, rename, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { defined } from '../../lib/assert.ts';
import { regularFilePath } from '../../lib/regular-file.ts';
import { certificatesIn, decodePem } from '../../text/pem.ts';
import { validityProblem } from './tls-files.ts';

export const expiryOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

/** The first certificate. Throws like `certificatesIn`. */
export const leafOf = (pem: string): X509Certificate =>
  defined(certificatesIn(pem)[0], 'there is at least one certificate');

/**
 * Returns why `next` may not replace `current`, phrased to follow "the certificate", or undefined.
 * Only the dates and the serial number may differ, so every peer that accepts one accepts the other.
 */
export function renewalProblem(
  next: X509Certificate,
  current: X509Certificate,
  issuers: readonly X509Certificate[],
  nowMs: number,
): string | undefined {
  const signsBoth = ({ publicKey }: X509Certificate): boolean =>
    current.verify(publicKey) && next.verify(publicKey);
  if (next.issuer !== current.issuer || !issuers.some(signsBoth))
    return "is from another CA than the node's";
  if (!next.publicKey.equals(current.publicKey)) return "has another key than the node's";
  if (next.subject !== current.subject || !keyAndExtensions(next).equals(keyAndExtensions(current)))
    return "has other names or extensions than the node's";
  const problem = validityProblem(next, nowMs);
  return problem && `is not valid ${problem}`;
}

/** The end of the signed part (RFC 5280, section 4.1), because Node exposes few extensions. */
function keyAndExtensions({ raw, publicKey }: X509Certificate): Buffer {
  // Both sequences exceed 127 bytes, so their lengths have the long form.
  const lengthBytes = (at: number): number => raw.readUInt8(at + 1) & 0x7f;
  const signed = 2 + lengthBytes(0);
  const end = signed + 2 + lengthBytes(signed) + raw.readUIntBE(signed + 2, lengthBytes(signed));
  const start = raw.indexOf(publicKey.export({ type: 'spki', format: 'der' }));
  return raw.subarray(Math.max(0, start), end);
}

/**
 * Atomically and durably replaces the certificate that has the key of `next`. The file keeps its
 * mode and its other PEM blocks, and a symbolic link is followed.
 */
export async function storeRenewal(path: string, next: X509Certificate): Promise<void> {
  const target = regularFilePath(path);
  const text = decodePem(await readFile(target));
  const old = certificatesIn(text).find(({ publicKey }) => publicKey.equals(next.publicKey));
  if (old === undefined || !text.includes(old.toString()))
    throw new Error(`${path} has no plain certificate with the same key`);
  const { mode, uid, gid } = await stat(target);
  const temporary = `${target}.${randomUUID()}.new`;
  const file = await open(temporary, 'wx', 0o600);
  try {
    await file.writeFile(text.replace(old.toString(), next.toString()));
    if (process.getuid?.() === 0) await file.chown(uid, gid);
    await file.chmod(mode);
    await file.sync();
    await rename(temporary, target);
  } finally {
    await file.close();
    await rm(temporary, { force: true });
  }
  // Windows cannot sync a directory.
  if (process.platform === 'win32') return;
  await using directory = await open(dirname(target));
  await directory.sync();
}

/** Completes the handshake of a new connection, and closes it. */
export async function servedCertificate(
  socket: TLSSocket,
  timeoutMs: number,
): Promise<X509Certificate> {
  socket.setTimeout(timeoutMs, () => socket.destroy(new Error('the connection timed out')));
  await new Promise((resolve, reject) => socket.once('secureConnect', resolve).on('error', reject));
  const certificate = socket.getPeerX509Certificate();
  socket.destroySoon();
  return defined(certificate, 'a verified server has a certificate');
}
