// The certificates that a TLS connection trusts, by the rule of Go programs such as Consul and
// kubectl: every configured CA is a trust anchor, even an intermediate one. Without a configured CA,
// the host's trust store counts as well as Node's.
import { X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { createSecureContext, rootCertificates, type SecureContext } from 'node:tls';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
/** OpenSSL's trust settings (X509_CERT_AUX) in DER: trusted for serverAuth and clientAuth. */
const TRUST_SETTINGS = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex');
/** Debian and Alpine, Fedora, openSUSE, and the BSDs. */
const HOST_BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
];

/**
 * Returns the `ca` option for a configured CA in PEM format. It marks the certificates themselves,
 * because grpc-js has no way to pass `allowPartialTrustChain`.
 */
export const anchorsOf = (pem: string): string =>
  pem.replaceAll(CERTIFICATE, (block) => {
    const certificate = attempt(() => new X509Certificate(block));
    if (certificate === undefined || certificate.checkIssued(certificate)) return block;
    const body = Buffer.concat([certificate.raw, TRUST_SETTINGS]).toString('base64');
    const lines = body.replaceAll(/.{1,64}/g, '$&\n');
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----`;
  });

let defaultCa: string | undefined;
let defaultContext: SecureContext | undefined;

const hostCa = (): string => (defaultCa ??= readDefaultCa());

/** Completes the TLS options of a request to `url`. The host's files are read once. */
export function withTrust<Options extends { readonly ca?: string }>(
  url: string,
  options: Options | undefined,
): Partial<Options> & { readonly ca?: string } {
  if (!url.startsWith('https:')) return {};
  const ca = options?.ca === undefined ? hostCa() : anchorsOf(options.ca);
  return { ...(options as Options), ca };
}

/** For connections without a configured CA or a certificate. The first call takes about 100 ms. */
export const hostContext = (): SecureContext =>
  (defaultContext ??= createSecureContext({ ca: hostCa() }));

function readDefaultCa(): string {
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: path = '', NODE_EXTRA_CA_CERTS: extra } = process.env;
  const bundle = (file ? [file] : HOST_BUNDLES).map(textOf).find(Boolean);
  const others = path
    .split(delimiter)
    .flatMap((one) => attempt(() => readdirSync(one))?.map((name) => join(one, name)) ?? []);
  const text = [bundle, ...[extra ?? '', ...others].map(textOf)].join('\n');
  // OpenSSL stops reading at the first corrupt certificate.
  const blocks = [...new Set(text.match(CERTIFICATE))].filter((block) =>
    attempt(() => new X509Certificate(block)),
  );
  return [...rootCertificates, anchorsOf(blocks.join('\n'))].join('\n');
}

const textOf = (path: string): string => attempt(() => readFileSync(path, 'utf8')) ?? '';

/** A missing file or a corrupt certificate only trusts less. */
function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
