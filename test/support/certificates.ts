// A test CA and its certificates in a separate directory, as `rollcall certs` creates them.
import { createPrivateKey, type KeyObject, randomBytes, sign, X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import {
  Certificate,
  ExtendedKeyUsage,
  Extensions,
  id_ce_authorityKeyIdentifier as AUTHORITY_KEY,
  id_ce_extKeyUsage,
} from '@peculiar/asn1-x509';
import {
  type CertificateAuthority,
  issueCertificate,
  createCa,
} from '../../src/shared/net/tls/certificate.ts';
import {
  clusterUri,
  type CertificateSubject,
  spiffeIdOf,
} from '../../src/shared/net/tls/subject.ts';
import type { NodeTls } from '../../src/shared/net/tls/acceptor.ts';
import { type TlsEvents, TlsFiles } from '../../src/shared/net/tls/tls-files.ts';

const HOUR_MS = 3_600_000;

/** Overrides for the default: a one-hour node certificate for the default cluster on this host. */
export interface CertificateOptions extends Partial<CertificateSubject> {
  readonly hosts?: readonly string[];
  readonly validMs?: number;
  /** Start of validity, relative to now. Default: an hour ago. */
  readonly fromMs?: number;
  readonly selfSigned?: boolean;
  /** Extended key usage. Default: server and client authentication. */
  readonly purposes?: readonly string[];
}

type Validity = Pick<CertificateOptions, 'fromMs' | 'validMs'>;

/** Validity for nodes whose clocks are shifted by up to ten years. */
export const ANY_TIME: Validity = { fromMs: -105_000 * HOUR_MS, validMs: 105_000 * HOUR_MS };

export class Certificates implements Disposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'rollcall-tls-'));
  readonly #ca: CertificateAuthority;
  readonly #validity: Validity;

  /** `validity` applies to the CA and is the default for its certificates. */
  constructor(validity: Validity = {}) {
    this.#validity = validity;
    const { certificate, key } = createCa({
      ...this.#template('authority'),
      uri: clusterUri('rollcall'),
    });
    writeFileSync(this.path('ca.crt'), certificate);
    this.#ca = { certificate: new X509Certificate(certificate), key: createPrivateKey(key) };
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  read(file: string): X509Certificate {
    return new X509Certificate(readFileSync(this.path(`${file}.crt`)));
  }

  /** Writes FILE.crt and FILE.key, replacing existing files. */
  issue(file: string, options: CertificateOptions = {}): void {
    const { cluster = 'rollcall', kind = 'node', name = file } = options;
    const { hosts = kind === 'node' ? ['localhost', '127.0.0.1'] : [] } = options;
    const template = {
      ...this.#template(name, options),
      hosts,
      uri: spiffeIdOf({ cluster, kind, name }),
    };
    const { certificate, key } = issueCertificate(template, this.#ca);
    writeFileSync(this.path(`${file}.crt`), this.#resign(certificate, key, options));
    writeFileSync(this.path(`${file}.key`), key);
  }

  /** Writes ca.key, so that `rollcall certs` can use the directory. */
  writeCaKey(): void {
    const pem = this.#ca.key.export({ type: 'pkcs8', format: 'pem' });
    writeFileSync(this.path('ca.key'), pem, { mode: 0o600 });
  }

  /** Turns ca.crt into an intermediate CA, whose root nobody has. */
  makeIntermediate(): void {
    using other = new Certificates();
    other.issue('root');
    const parsed = AsnConvert.parse(this.#ca.certificate.raw, Certificate);
    const { subject } = AsnConvert.parse(other.read('root').raw, Certificate).tbsCertificate;
    const { tbsCertificate: content, signatureAlgorithm } = parsed;
    content.issuer = subject;
    writeFileSync(this.path('ca.crt'), signedPem(content, signatureAlgorithm, other.#ca.key));
  }

  /** TLS files with the certificate of `name`, or without a certificate. */
  files(name?: string, events?: TlsEvents): TlsFiles {
    const file = (path: string) => ({ sourceName: '--tls', from: this.path(path) });
    const keyPair =
      name === undefined ? undefined : { cert: file(`${name}.crt`), key: file(`${name}.key`) };
    return new TlsFiles({ ca: file('ca.crt'), keyPair }, events, 10);
  }

  /** Issues a certificate for these hosts and returns the server flags that use it. */
  serverFlags(name: string, hosts: readonly string[] = []): readonly string[] {
    this.issue(name, { hosts: ['localhost', '127.0.0.1', ...hosts] });
    const [cert, key] = [this.path(`${name}.crt`), this.path(`${name}.key`)];
    return ['--tls-ca', this.path('ca.crt'), '--tls-cert', cert, '--tls-key', key];
  }

  /** The TLS settings for the listeners of node `name`. */
  node(name: string, rules: Partial<NodeTls> = {}): NodeTls {
    return { files: this.files(name), cluster: 'rollcall', optional: false, ...rules };
  }

  #template(name: string, options: CertificateOptions = {}) {
    const { validMs = HOUR_MS, fromMs = -HOUR_MS } = { ...this.#validity, ...options };
    const now = Date.now();
    const serial = randomBytes(16).toString('hex');
    return { name, from: new Date(now + fromMs), until: new Date(now + validMs), serial };
  }

  /** Modifies and re-signs a certificate, to get variants that the CLI cannot issue. */
  #resign(
    pem: string,
    ownKey: string,
    { purposes, selfSigned = false }: CertificateOptions,
  ): string {
    if (purposes === undefined && !selfSigned) return pem;
    const parsed = AsnConvert.parse(new X509Certificate(pem).raw, Certificate);
    const { tbsCertificate: content, signatureAlgorithm } = parsed;
    const usage = content.extensions?.find(({ extnID }) => extnID === id_ce_extKeyUsage);
    if (purposes !== undefined && usage !== undefined) {
      usage.extnValue = new OctetString(AsnConvert.serialize(new ExtendedKeyUsage([...purposes])));
    }
    if (selfSigned) {
      content.issuer = content.subject;
      const others = content.extensions?.filter(({ extnID }) => extnID !== AUTHORITY_KEY);
      content.extensions = new Extensions(others);
    }
    const key = selfSigned ? createPrivateKey(ownKey) : this.#ca.key;
    return signedPem(content, signatureAlgorithm, key);
  }

  [Symbol.dispose](): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}

function signedPem(
  content: Certificate['tbsCertificate'],
  signatureAlgorithm: Certificate['signatureAlgorithm'],
  key: KeyObject,
): string {
  const bytes = sign('sha256', Buffer.from(AsnConvert.serialize(content)), key);
  const signed = new Certificate({
    tbsCertificate: content,
    signatureAlgorithm,
    signatureValue: Uint8Array.from(bytes).buffer,
  });
  return new X509Certificate(Buffer.from(AsnConvert.serialize(signed))).toString();
}
