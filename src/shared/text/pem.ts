// Finds the certificates and keys in PEM text for node:crypto, and explains what it rejects.
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { unquote } from './unquote.ts';

/** A body never spans another BEGIN line, which keeps the search linear. */
const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----((?:(?!-----BEGIN )[^])*?)-----END \1-----/g;
/** Base64-encoded PEM, as in Kubernetes secrets. */
const BASE64_PEM = /^[\s"'`]*LS0tLS1CRUdJTi/;
/** Matches intact or corrupt PEM, with or without leading text. */
const INLINE_PEM =
  /[-\u2010-\u2015]{2}\s?(?:BEGIN|Begin)[\s%]|[\r\n]|^(?:M[A-Z]|LS0t)[A-Za-z0-9+/=]{40,}$/;
const CERTIFICATE = /^(?:X509 |TRUSTED )?CERTIFICATE$/;

/**
 * Whether the text is inline PEM and not a path. Paths appear in errors, so a key must never be
 * mistaken for one.
 */
export const isInlinePem = (text: string): boolean =>
  BASE64_PEM.test(text) || INLINE_PEM.test(unquote(text));

/** Normalizes the contents of a file to PEM that OpenSSL accepts. */
export function decodePem(bytes: Buffer): string {
  // PEM is ASCII, so dropping NUL bytes decodes UTF-16, which PowerShell writes.
  return normalizePem(bytes.toString('latin1').replaceAll('\0', ''));
}

/** Returns only the PEM blocks, without indentation. Text without blocks is returned as is. */
export const normalizePem = (text: string): string =>
  text
    .match(BLOCK)
    ?.join('\n')
    .replaceAll(/\s+/g, (gap) => (/[\r\n]/.test(gap) ? '\n' : gap))
    .concat('\n') ?? text;

/**
 * Returns at least one certificate, or throws an Error whose message is phrased to follow the file
 * name.
 */
export function certificatesIn(pem: string): readonly X509Certificate[] {
  const blocks = [...pem.matchAll(BLOCK)].filter(([, label = '']) => CERTIFICATE.test(label));
  try {
    if (blocks.length > 0) return blocks.map(([block]) => new X509Certificate(block));
  } catch (cause) {
    throw new Error(`is not a PEM certificate${contentHint(pem, 'CERTIFICATE')}`, { cause });
  }
  throw new Error(`is not a PEM certificate${contentHint(pem, 'CERTIFICATE')}`);
}

/** Throws like `certificatesIn`. */
export function parsePrivateKey(pem: string): KeyObject {
  if (/-----BEGIN ENCRYPTED|^Proc-Type:.*ENCRYPTED/m.test(pem)) {
    throw new Error(
      'is encrypted, which is not supported: decrypt it with openssl pkey -in OLD -out NEW',
    );
  }
  try {
    return createPrivateKey(pem);
  } catch (cause) {
    throw new Error(`is not a PEM private key${contentHint(pem, 'PRIVATE KEY')}`, { cause });
  }
}

function contentHint(pem: string, wanted: 'CERTIFICATE' | 'PRIVATE KEY'): string {
  if (pem.trim() === '') return ': it is empty';
  if (BASE64_PEM.test(pem)) return ': it is base64-encoded: decode it with base64 -d';
  if (/-----BEGIN [A-Z0-9 ]+-----[^\r\n]/.test(pem))
    return ': its line breaks are missing or escaped: use real ones, or a file';
  const labels = [...pem.matchAll(/-----BEGIN ([A-Z0-9 ]+)-----/g)].map(([, label = '']) => label);
  if (labels.some((label) => label.endsWith(wanted))) return ': it is corrupt or truncated';
  if (labels.some((label) => label.endsWith('PRIVATE KEY'))) return ', but a private key';
  if (labels.includes('CERTIFICATE')) return ', but a certificate';
  return `: expected -----BEGIN ${wanted}-----`;
}

/**
 * Sorts certificates into TLS chain order: the key's certificate first, then each issuer. Returns
 * undefined if none matches the key.
 */
export function sortChain(
  certificates: readonly X509Certificate[],
  key: KeyObject,
): readonly X509Certificate[] | undefined {
  const leaf = certificates.find((one) => one.checkPrivateKey(key));
  if (leaf === undefined) return undefined;
  const chain = [leaf];
  const others = new Set(certificates.filter((one) => one !== leaf));
  for (const one of chain) {
    const issuer = [...others].find((other) => one.checkIssued(other));
    if (issuer === undefined) break;
    others.delete(issuer);
    chain.push(issuer);
  }
  return [...chain, ...others];
}
