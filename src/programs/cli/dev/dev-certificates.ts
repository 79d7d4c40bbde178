// Certificates for `rollcall dev --secure`. They are stored next to the node data, created if
// missing and reused on later starts.
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { DEFAULT_CLUSTER } from '../../../shared/config/address-lists.ts';
import { defined } from '../../../shared/lib/assert.ts';
import type { CertificateSubject } from '../../../shared/net/tls/subject.ts';
import type { TlsFile, TlsPaths } from '../../../shared/net/tls/tls-files.ts';
import {
  CA_NAME,
  type CertificatePaths,
  certificatePaths,
  readCa,
  readCertificate,
  existingFile,
} from '../certificate-files.ts';
import type { CliContext } from '../context.ts';
import {
  DAY_MS,
  LEAF_DAYS,
  createCaFiles,
  createLeafFiles,
  nodeHosts,
} from '../make-certificates.ts';
import { shellWord } from '../../../shared/text/printable.ts';
import type { PlannedNode } from './plan.ts';

export interface DevCertificates {
  /** Path of the CA certificate. */
  readonly ca: string;
  /** The client certificate. */
  readonly client: CertificatePaths;
  readonly nodes: ReadonlyMap<string, CertificatePaths>;
}

/** Name of the client, and base name of its files. */
const CLIENT_NAME = 'client';
/** Certificates are renewed only at startup, so renew them well before they expire. */
const RENEW_BEFORE_MS = 30 * DAY_MS;

/** Creates the certificates that are missing or expire soon. A CommandFailed names the file. */
export async function devCertificates(
  dataDir: string,
  names: readonly string[],
  context: CliContext,
): Promise<DevCertificates> {
  const directory = resolve(join(dataDir, 'certs'));
  const ca = certificatePaths(directory, CA_NAME);
  if (existingFile(ca) === undefined) {
    await createCaFiles(directory, DEFAULT_CLUSTER, 10 * LEAF_DAYS, context);
  }
  const ensure = async (
    kind: CertificateSubject['kind'],
    name: string,
  ): Promise<CertificatePaths> => {
    const paths = certificatePaths(directory, name);
    const exists = existsSync(paths.certificate) && existsSync(paths.key);
    if (exists && isStillValid(paths, context)) return paths;
    const hosts = kind === 'node' ? nodeHosts(name, []) : [];
    return await createLeafFiles(
      {
        directory,
        issuer: readCa(directory),
        subject: { cluster: DEFAULT_CLUSTER, kind, name },
        hosts,
        days: LEAF_DAYS,
        replace: true,
      },
      context,
    );
  };
  const client = await ensure('client', CLIENT_NAME);
  const nodes = new Map<string, CertificatePaths>();
  for (const name of names) nodes.set(name, await ensure('node', name));
  return { ca: ca.certificate, client, nodes };
}

const isStillValid = ({ certificate }: CertificatePaths, { runtime }: CliContext): boolean =>
  Date.parse(readCertificate(certificate).validTo) > runtime.unixNow() + RENEW_BEFORE_MS;

/** Adds the TLS flags to a node's arguments. */
export function withTlsFlags(
  plan: PlannedNode,
  { ca, nodes }: DevCertificates,
  clientAuth: string,
): PlannedNode {
  const { certificate, key } = defined(nodes.get(plan.name), `${plan.name} has a certificate`);
  const files = [`--tls-ca=${ca}`, `--tls-cert=${certificate}`, `--tls-key=${key}`];
  return { ...plan, arguments: [...plan.arguments, ...files, `--tls-client-auth=${clientAuth}`] };
}

const tlsFile = (from: string): TlsFile => ({ sourceName: '--data-dir', from });

export function tlsPathsOf({ ca, client }: DevCertificates): TlsPaths {
  return {
    ca: tlsFile(ca),
    keyPair: { cert: tlsFile(client.certificate), key: tlsFile(client.key) },
  };
}

/** A shell `export` line that configures TLS for client commands. */
export const tlsExports = ({ ca, client }: DevCertificates): string =>
  `export ROLLCALL_TLS_CA=${shellWord(ca)} ROLLCALL_TLS_CERT=${shellWord(client.certificate)} ROLLCALL_TLS_KEY=${shellWord(client.key)}`;

export const curlOptions = ({ ca, client }: DevCertificates): string =>
  `--cacert ${shellWord(ca)} --cert ${shellWord(client.certificate)} --key ${shellWord(client.key)}`;
