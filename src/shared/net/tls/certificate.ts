// Creates a cluster's CA and issues its certificates: X.509 v3 with P-256 keys. The ASN.1 library
// encodes the structures; Node generates the keys and signs.
import {
  createHash,
  generateKeyPairSync,
  type KeyObject,
  sign,
  X509Certificate,
} from 'node:crypto';
import { isIP } from 'node:net';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import {
  AlgorithmIdentifier,
  AttributeTypeAndValue,
  AttributeValue,
  AuthorityKeyIdentifier,
  BasicConstraints,
  Certificate,
  ExtendedKeyUsage,
  Extension,
  Extensions,
  GeneralName,
  id_ce_authorityKeyIdentifier,
  id_ce_basicConstraints,
  id_ce_extKeyUsage,
  id_ce_keyUsage,
  id_ce_subjectAltName,
  id_ce_subjectKeyIdentifier,
  id_kp_clientAuth,
  id_kp_serverAuth,
  KeyIdentifier,
  KeyUsage,
  KeyUsageFlags,
  Name,
  RelativeDistinguishedName,
  SubjectAlternativeName,
  SubjectKeyIdentifier,
  SubjectPublicKeyInfo,
  TBSCertificate,
  Validity,
  Version,
} from '@peculiar/asn1-x509';

/** Fields common to CA and leaf certificates. */
interface CertificateRequest {
  /** The common name, for display. */
  readonly name: string;
  /** The validity period (notBefore and notAfter). */
  readonly from: Date;
  readonly until: Date;
  /** 32 hexadecimal digits, unique within the CA. */
  readonly serial: string;
  /** The SPIFFE ID of the subject, or of the cluster for a CA. */
  readonly uri: string;
}

export type Issuance = Pick<CertificateRequest, 'from' | 'until' | 'serial'>;

interface LeafRequest extends CertificateRequest {
  /**
   * Host names and IP addresses that the certificate is valid for; empty for a client certificate.
   */
  readonly hosts: readonly string[];
}

export interface CertificateAuthority {
  readonly certificate: X509Certificate;
  readonly key: KeyObject;
}

/** A certificate and its private key, in PEM format. */
export interface IssuedCertificate {
  readonly certificate: string;
  readonly key: string;
}

const COMMON_NAME = '2.5.4.3';
const NULL = Uint8Array.of(5, 0).buffer;

/** Signature algorithms by CA key type, all with SHA-256. */
const signatures: Readonly<Record<string, AlgorithmIdentifier>> = {
  ec: new AlgorithmIdentifier({ algorithm: '1.2.840.10045.4.3.2' }),
  rsa: new AlgorithmIdentifier({ algorithm: '1.2.840.113549.1.1.11', parameters: NULL }),
};

/** Creates a self-signed CA that can issue only leaf certificates. */
export function createCa(request: CertificateRequest): IssuedCertificate {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const spki = publicKeyInfo(publicKey);
  const extensions = [
    extension(
      id_ce_basicConstraints,
      new BasicConstraints({ cA: true, pathLenConstraint: 0 }),
      true,
    ),
    extension(
      id_ce_keyUsage,
      new KeyUsage(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign),
      true,
    ),
    extension(id_ce_subjectAltName, new SubjectAlternativeName([uriName(request.uri)])),
    extension(id_ce_subjectKeyIdentifier, new SubjectKeyIdentifier(keyIdentifier(spki))),
  ];
  const name = commonName(request.name);
  const certificate = signCert(request, name, name, spki, extensions, privateKey);
  return { certificate, key: pem(privateKey) };
}

/** Throws if the CA key is neither EC nor RSA. */
export function issueCertificate(
  request: LeafRequest,
  ca: CertificateAuthority,
): IssuedCertificate {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const spki = publicKeyInfo(publicKey);
  const issuer = AsnConvert.parse(ca.certificate.raw, Certificate).tbsCertificate;
  const issuerKey = new KeyIdentifier(keyIdentifier(issuer.subjectPublicKeyInfo, issuer));
  const names = [...request.hosts.map(hostName), uriName(request.uri)];
  const purposes = request.hosts.length === 0 ? [] : [id_kp_serverAuth];
  const extensions = [
    extension(id_ce_basicConstraints, new BasicConstraints(), true),
    extension(id_ce_keyUsage, new KeyUsage(KeyUsageFlags.digitalSignature), true),
    extension(id_ce_extKeyUsage, new ExtendedKeyUsage([...purposes, id_kp_clientAuth])),
    extension(id_ce_subjectAltName, new SubjectAlternativeName(names)),
    extension(id_ce_subjectKeyIdentifier, new SubjectKeyIdentifier(keyIdentifier(spki))),
    extension(
      id_ce_authorityKeyIdentifier,
      new AuthorityKeyIdentifier({ keyIdentifier: issuerKey }),
    ),
  ];
  const certificate = signCert(
    request,
    commonName(request.name),
    issuer.subject,
    spki,
    extensions,
    ca.key,
  );
  return { certificate, key: pem(privateKey) };
}

/** Signs a certificate again with new dates. Its key, names and extensions stay. */
export function reissueCertificate(
  current: X509Certificate,
  request: Issuance,
  ca: CertificateAuthority,
): string {
  const { issuer, subject, subjectPublicKeyInfo, extensions } = AsnConvert.parse(
    current.raw,
    Certificate,
  ).tbsCertificate;
  return signCert(request, subject, issuer, subjectPublicKeyInfo, [...(extensions ?? [])], ca.key);
}

function signCert(
  request: Issuance,
  subject: Name,
  issuer: Name,
  spki: SubjectPublicKeyInfo,
  extensions: Extension[],
  key: KeyObject,
): string {
  const algorithm = signatures[key.asymmetricKeyType ?? ''];
  if (algorithm === undefined)
    throw new Error(`cannot sign with a key of type ${key.asymmetricKeyType}: use a P-256 key`);
  const content = new TBSCertificate({
    version: Version.v3,
    // The leading 4 makes the serial positive and exactly 16 bytes long.
    serialNumber: bytes(Buffer.from(`4${request.serial.slice(1)}`, 'hex')),
    signature: algorithm,
    issuer,
    validity: new Validity({ notBefore: request.from, notAfter: request.until }),
    subject,
    subjectPublicKeyInfo: spki,
    extensions: new Extensions(extensions),
  });
  const signatureValue = bytes(sign('sha256', Buffer.from(AsnConvert.serialize(content)), key));
  const certificate = new Certificate({
    tbsCertificate: content,
    signatureAlgorithm: algorithm,
    signatureValue,
  });
  return new X509Certificate(Buffer.from(AsnConvert.serialize(certificate))).toString();
}

function hostName(host: string): GeneralName {
  if (isIP(host) === 0) return new GeneralName({ dNSName: host });
  // The library misparses dotted IPv6 (::ffff:10.0.0.1). URL normalizes it to hexadecimal.
  const address = isIP(host) === 4 ? host : new URL(`http://[${host}]`).hostname.slice(1, -1);
  return new GeneralName({ iPAddress: address });
}

const uriName = (uri: string): GeneralName => new GeneralName({ uniformResourceIdentifier: uri });

const commonName = (name: string): Name =>
  new Name([
    new RelativeDistinguishedName([
      new AttributeTypeAndValue({
        type: COMMON_NAME,
        value: new AttributeValue({ utf8String: name }),
      }),
    ]),
  ]);

const publicKeyInfo = (key: KeyObject): SubjectPublicKeyInfo =>
  AsnConvert.parse(key.export({ type: 'spki', format: 'der' }), SubjectPublicKeyInfo);

/** The certificate's subject key identifier, or else the key's SHA-1 hash (RFC 5280, 4.2.1.2). */
function keyIdentifier(spki: SubjectPublicKeyInfo, tbs?: TBSCertificate): ArrayBuffer {
  const existing = tbs?.extensions?.find(({ extnID }) => extnID === id_ce_subjectKeyIdentifier);
  if (existing !== undefined)
    return AsnConvert.parse(existing.extnValue.buffer, SubjectKeyIdentifier).buffer;
  return bytes(createHash('sha1').update(Buffer.from(spki.subjectPublicKey)).digest());
}

const extension = (extnID: string, value: object, critical = false): Extension =>
  new Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) });

/** Copies into a separate ArrayBuffer, because small Buffers share a pool. */
const bytes = (buffer: Buffer): ArrayBuffer => Uint8Array.from(buffer).buffer;

const pem = (key: KeyObject): string => key.export({ type: 'pkcs8', format: 'pem' });
