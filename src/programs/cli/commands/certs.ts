// `rollcall certs …`: creates a cluster CA and issues node and client certificates.
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expandPath } from '../../../shared/config/path-settings.ts';
import type { Command } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { DEFAULT_CLUSTER } from '../../../shared/config/address-lists.ts';
import { LABEL, suggestLabel } from '../../../shared/model/values/label.ts';
import { cleanHost } from '../../../shared/model/values/host.ts';
import { clusterOf, subjectOf } from '../../../shared/net/tls/subject.ts';
import {
  CA_NAME,
  certificatePaths,
  readCa,
  readCertificate,
  existingFile,
} from '../certificate-files.ts';
import type { CertificateAuthority } from '../../../shared/net/tls/certificate.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import {
  addClientOptions,
  type ClientFlags,
  collect,
  durationArg,
} from '../options/client-options.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import {
  CA_DAYS,
  LEAF_DAYS,
  type CreatedCertificate,
  createCaFiles,
  createLeafFiles,
  nodeHosts,
} from '../make-certificates.ts';
import { printable } from '../../../shared/text/printable.ts';
import { cleanPath } from '../../../shared/text/unquote.ts';
import { copyCertificates, hostDirectoryOf } from '../init/cluster-directory.ts';
import { CERTS_DIRECTORY, CLUSTER_DIRECTORY } from '../init/host-files.ts';

interface Flags {
  readonly dir?: string;
  readonly clusterId?: string;
  readonly days: number;
  readonly json?: true;
}

interface IssueFlags extends Flags {
  readonly host?: readonly string[];
  readonly client?: true;
  readonly replace?: true;
}

interface RenewFlags extends Flags, ClientFlags {
  readonly force?: true;
  readonly ssh?: true;
  readonly sshUser?: string;
}

const CA_OPTION = [
  '--dir <dir>',
  `directory of the CA (default: ${CERTS_DIRECTORY}, that of ROLLCALL_TLS_CA, or that of rollcall init)`,
] as const;
const MAX_DAYS = 7300;
const nameError = (text: string): string =>
  `is not a valid name: use ${suggestLabel(text) ?? '1 to 63 characters of a-z, 0-9 and -, with no leading or trailing -'}`;

export function addCerts(program: Command, context: CliContext): void {
  const certs = program
    .command('certs')
    .summary('create and renew TLS certificates')
    .description(
      'Create a certificate authority (CA) for a cluster and issue certificates for mutual TLS.',
    );
  const init = certs
    .command('init')
    .summary('create a CA')
    .description(
      'Create ca.crt (public) and ca.key (private). Anyone with ca.key can issue certificates ' +
        'for any node. Existing files are never overwritten.',
    );
  addFileOptions(
    init.option('--dir <dir>', 'certificate directory', CERTS_DIRECTORY),
    CA_DAYS,
  ).action((flags: Flags) => initCa(flags, context));
  const issue = certs
    .command('issue')
    .summary('issue a node or client certificate')
    .description(
      'Create NAME.crt and NAME.key, signed by the CA in the same directory. A node certificate ' +
        'contains the node id and the hosts at which the node is reachable.',
    )
    .argument('<name>', 'node id, or the client name with --client')
    .option(
      '--host <host>',
      'host name or IP address of the node; may be repeated. NAME, localhost, 127.0.0.1 and ::1 are always included',
      collect,
    )
    .option('--client', 'issue a client certificate')
    .option(
      '--replace',
      'overwrite the existing files; without --host and --client, keep the subject and hosts',
    );
  addFileOptions(issue.option(...CA_OPTION), LEAF_DAYS).action((name: string, flags: IssueFlags) =>
    issueLeaf(name, flags, context),
  );
  addRenew(certs, context);
}

function checkedUser(name: string): string {
  if (/^\w[\w.@\\-]*$/.test(name)) return name;
  throw new ConfigError('--ssh-user: must be a user name, such as ubuntu');
}

function addRenew(certs: Command, context: CliContext): void {
  const renew = certs
    .command('renew')
    .summary("renew and install the nodes' certificates and your own")
    .description(
      "Renew the members' certificates and your own in the last third of their lifetime, install " +
        'them, and verify that they are served. Keys stay as they are. Exits with 1 if incomplete.',
    )
    .option(...CA_OPTION)
    .option('--days <n>', 'validity period in days', durationArg('days', 1, MAX_DAYS), LEAF_DAYS)
    .option('--force', 'also renew certificates that are not due')
    .option('--ssh', 'where the API fails, as after an expiry, install as root over SSH')
    .option('--ssh-user <name>', 'like --ssh, but log in as this user and run sudo', checkedUser);
  addClientOptions(renew, { namespace: false }).action(async (flags: RenewFlags) => {
    const directory = caDirectory(flags, context, [
      besideCa(flags.tlsCa, context),
      CERTS_DIRECTORY,
    ]);
    const policy = {
      directory,
      issuer: readCa(directory),
      days: flags.days,
      force: flags.force === true,
    };
    // Imported lazily, with the certificate library.
    const { renewCluster } = await import('../renew/renew-cluster.ts');
    await renewCluster(flags, policy, context);
  });
}

function besideCa(flag: string | undefined, { environment }: CliContext): string {
  const path = cleanPath(flag ?? environment['ROLLCALL_TLS_CA'] ?? '');
  return path === '' ? CERTS_DIRECTORY : dirname(path);
}

const hasKey = (directory: string): boolean => existsSync(certificatePaths(directory, CA_NAME).key);

/** --dir, or else the first candidate that has a CA's key. */
function caDirectory(
  { dir }: Flags,
  { environment }: CliContext,
  candidates: readonly string[],
): string {
  if (dir !== undefined) return expandPath('--dir', dir, environment['HOME']);
  return [...candidates, join(CLUSTER_DIRECTORY, CERTS_DIRECTORY)].find(hasKey) ?? CERTS_DIRECTORY;
}

const addFileOptions = (command: Command, days: number): Command =>
  command
    .option(
      '--cluster-id <name>',
      `cluster id of the nodes (default: the CA's cluster id, or ${DEFAULT_CLUSTER})`,
    )
    .option('--days <n>', 'validity period in days', durationArg('days', 1, MAX_DAYS), days)
    .option('--json', 'print the file paths and expiry date as JSON');

async function initCa(flags: Flags, context: CliContext): Promise<void> {
  const directory = caDirectory(flags, context, []);
  const found = existingFile(certificatePaths(directory, CA_NAME));
  if (found !== undefined) {
    throw new CommandFailed(
      `${found} already exists: choose another directory with --dir, or continue with rollcall certs issue`,
      EXIT.failed,
    );
  }
  const cluster = checkedCluster(flags) ?? DEFAULT_CLUSTER;
  const cert = await createCaFiles(directory, cluster, flags.days, context);
  printResult(flags, context, cert, [
    `Created CA certificate ${cert.certificate}, valid until ${expiryDay(cert)}. Keep ${cert.key} secret: it can issue certificates for any node.`,
    `Next, for each node: ${context.command} certs issue NODE_ID --host HOST${dirOption(flags)}`,
  ]);
}

async function issueLeaf(name: string, flags: IssueFlags, context: CliContext): Promise<void> {
  if (name === CA_NAME) throw new ConfigError(`name: "${name}" is reserved for the CA`);
  if (!LABEL.test(name)) throw new ConfigError(`name: "${name}" ${nameError(name)}`);
  if (flags.client === true && flags.host !== undefined) {
    throw new ConfigError('--host: cannot be combined with --client');
  }
  const hosts = parseHosts('--host', flags.host ?? []);
  const directory = caDirectory(flags, context, [CERTS_DIRECTORY, besideCa(undefined, context)]);
  const issuer = readCa(directory);
  const paths = certificatePaths(directory, name);
  const found = existingFile(paths);
  if (found !== undefined && flags.replace !== true) {
    throw new CommandFailed(`${found} already exists: use --replace to overwrite it`, EXIT.failed);
  }
  const isRenewal = found !== undefined && flags.client === undefined && flags.host === undefined;
  const previous = isRenewal ? previousSubject(paths.certificate) : undefined;
  if (isRenewal && previous === undefined) {
    throw new CommandFailed(
      `cannot read the subject of ${paths.certificate}: use --replace with --host or --client`,
      EXIT.failed,
    );
  }
  const kind = previous?.kind ?? (flags.client === true ? 'client' : 'node');
  const cluster = clusterFor(flags, issuer, previous?.cluster);
  const cert = await createLeafFiles(
    {
      directory,
      issuer,
      subject: { cluster, kind, name },
      hosts: previous?.hosts ?? (kind === 'client' ? [] : nodeHosts(name, hosts)),
      days: flags.days,
      replace: flags.replace === true,
    },
    context,
  );
  const host = kind === 'node' ? hostDirectoryOf(directory, name) : undefined;
  if (host !== undefined) copyCertificates(directory, name, host);
  const ca = certificatePaths(directory, CA_NAME).certificate;
  printResult(flags, context, cert, [
    `Issued ${cert.certificate} for ${kind} "${name}", valid until ${expiryDay(cert)}. Its private key is ${cert.key}.`,
    found === undefined
      ? `Next: pass these two files and ${ca} to ${name} as --tls-cert, --tls-key and --tls-ca.`
      : `Next: copy these two files over the ones that ${name} uses.`,
  ]);
}

/**
 * Reads the subject and hosts of the certificate to be replaced. Returns undefined if its file is
 * corrupt or missing, which may be the reason for replacing it.
 */
function previousSubject(path: string): ReturnType<typeof subjectOf> {
  try {
    return subjectOf(readCertificate(path));
  } catch (error) {
    if (error instanceof CommandFailed) return undefined;
    throw error;
  }
}

export function checkedCluster({ clusterId }: Pick<Flags, 'clusterId'>): string | undefined {
  if (clusterId === undefined || LABEL.test(clusterId)) return clusterId;
  throw new ConfigError(`--cluster-id: "${clusterId}" ${nameError(clusterId)}`);
}

/**
 * Chooses the cluster id of a new certificate. A CA that belongs to a cluster issues certificates
 * only for that cluster.
 */
function clusterFor(
  flags: Flags,
  { certificate }: CertificateAuthority,
  previous: string | undefined,
): string {
  const given = checkedCluster(flags);
  const caCluster = clusterOf(certificate);
  if (caCluster === undefined || given === undefined || given === caCluster) {
    return given ?? previous ?? caCluster ?? DEFAULT_CLUSTER;
  }
  throw new ConfigError(
    `--cluster-id: this CA belongs to cluster ${caCluster}: create a CA for ${given} in another directory (--dir)`,
  );
}

/** Parses hosts, each of which may be a comma-separated list. */
export function parseHosts(sourceName: string, texts: readonly string[]): readonly string[] {
  return texts
    .flatMap((text) => text.split(','))
    .map((text) => {
      const clean = cleanHost(text);
      if (clean.kind === 'invalid') throw new ConfigError(`${sourceName}: ${clean.problem}`);
      return clean.host;
    });
}

function printResult(
  flags: Flags,
  context: CliContext,
  cert: CreatedCertificate,
  lines: readonly string[],
): void {
  const { certificate, key, until } = cert;
  const json = { certificate, key, expires_at_ms: String(until.getTime()) };
  context.print(flags.json === true ? JSON.stringify(json) : lines.map(printable).join('\n'));
}

const expiryDay = ({ until }: CreatedCertificate): string => until.toISOString().slice(0, 10);

const dirOption = ({ dir }: Flags): string => (dir === 'certs' ? '' : ` --dir ${dir}`);
