// The URL and credentials with which `mirror kubernetes` reaches the API server: from a kubeconfig,
// from the pod's service account, or none for `kubectl proxy`.
import { existsSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { createSecureContext } from 'node:tls';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { formatAddress } from '../../../shared/net/address/address.ts';
import { cleanPath, unquote } from '../../../shared/text/unquote.ts';
import type { KubernetesAccess } from '../../../integrations/kubernetes/api-client.ts';
import type { CliContext } from '../context.ts';
import { ExecPlugin } from './exec-plugin.ts';
import {
  isMapping,
  type KubeconfigContext,
  type KubeconfigEntry,
  missingFile,
  readKubeconfig,
  readSetting,
  textField,
} from './kubeconfig.ts';
import { rereading } from './rereading.ts';

export interface KubernetesAccessFlags {
  readonly kubeconfig?: string;
  readonly context?: string;
  readonly from?: string;
}

type Context = Pick<CliContext, 'environment' | 'runtime' | 'warn'>;

const SERVICE_ACCOUNT_DIRECTORY = '/var/run/secrets/kubernetes.io/serviceaccount';
const USE_PROXY = 'run kubectl proxy and set --from 127.0.0.1:8001';
/** Ignoring one of these would use another identity or route than kubectl does. */
const UNSUPPORTED = {
  'auth-provider': 'auth providers are',
  username: 'basic authentication is',
  as: 'impersonation is',
  'proxy-url': 'proxy-url is',
} as const;

/** Throws ConfigError. Token and certificate files are read again while they are in use. */
export function kubernetesAccess(
  flags: KubernetesAccessFlags,
  context: Context,
  accountDirectory = SERVICE_ACCOUNT_DIRECTORY,
): KubernetesAccess {
  if (flags.from !== undefined) return { url: serverUrl('--from', flags.from, 'http') };
  const { environment } = context;
  const paths = kubeconfigPaths(flags, environment);
  if (paths.length > 0) return accessOf(readKubeconfig(paths, flags.context), context);
  const host = environment['KUBERNETES_SERVICE_HOST'];
  if (!host || flags.context !== undefined) {
    throw new ConfigError('no kubeconfig found: set --kubeconfig or KUBECONFIG, or run in a pod');
  }
  const server = formatAddress({
    host,
    port: Number(environment['KUBERNETES_SERVICE_PORT'] || 443),
  });
  const fields = { server, 'certificate-authority': 'ca.crt', tokenFile: 'token' };
  const subject = "the pod's service account (automountServiceAccountToken)";
  const entry = { subject, directory: accountDirectory, fields };
  return accessOf({ cluster: entry, user: entry }, context);
}

function kubeconfigPaths(
  { kubeconfig }: KubernetesAccessFlags,
  environment: Context['environment'],
): readonly string[] {
  if (kubeconfig !== undefined) return [cleanPath(kubeconfig)];
  const listed = unquote(environment['KUBECONFIG'] ?? '')
    .split(delimiter)
    .filter(Boolean);
  if (listed.length > 0) {
    const existing = listed.map((path) => cleanPath(path)).filter((path) => existsSync(path));
    if (existing.length > 0) return existing;
    throw missingFile('KUBECONFIG');
  }
  const home = environment['HOME'] ?? environment['USERPROFILE'];
  return home ? [join(home, '.kube', 'config')].filter((path) => existsSync(path)) : [];
}

/** Keeps a path, which Rancher and similar gateways use. Never echoes the URL. */
function serverUrl(subject: string, written: string, defaultScheme: string): string {
  const text = unquote(written);
  const full = text.includes('://') ? text : `${defaultScheme}://${text}`;
  const url = URL.canParse(full) ? new URL(full) : undefined;
  if (
    url === undefined ||
    !/^https?:$/.test(url.protocol) ||
    url.username ||
    url.password ||
    url.search
  ) {
    const example = `${defaultScheme}://HOST:PORT`;
    throw new ConfigError(`${subject}: invalid server URL: use ${example}, without credentials`);
  }
  return url.origin + url.pathname.replace(/\/+$/, '');
}

function accessOf({ cluster, user }: KubeconfigContext, context: Context): KubernetesAccess {
  const url = serverUrl(cluster.subject, textField(cluster.fields, 'server'), 'https');
  rejectUnsupported(cluster);
  // Like kubectl, the mirror sends no credentials without TLS.
  if (url.startsWith('http:')) return { url };
  if (user !== undefined) rejectUnsupported(user);
  const token = rereading(() => (user === undefined ? '' : readToken(user)), context.runtime);
  const tls = rereading(() => readTls(cluster, user), context.runtime);
  // As in kubectl, static credentials take precedence over a plugin.
  if (!user?.fields['exec'] || token() !== '' || tls().cert) return { url, token, tls };
  return { url, tls, plugin: new ExecPlugin(user, clusterInfo(url, cluster), context) };
}

/** `spec.cluster` of an ExecCredential. */
function clusterInfo(server: string, cluster: KubeconfigEntry): object {
  const { ca, servername, rejectUnauthorized } = readTls(cluster, undefined);
  const extension = [cluster.fields['extensions']]
    .flat()
    .filter(isMapping)
    .find(({ name }) => name === 'client.authentication.k8s.io/exec');
  return {
    server,
    'tls-server-name': servername,
    'insecure-skip-tls-verify': rejectUnauthorized === false,
    'certificate-authority-data': ca && Buffer.from(ca).toString('base64'),
    config: extension?.['extension'],
  };
}

function rejectUnsupported({ subject, fields }: KubeconfigEntry): void {
  const found = Object.entries(UNSUPPORTED).find(([field]) => Boolean(fields[field]));
  if (found === undefined) return;
  throw new ConfigError(`${subject}: ${found[1]} not supported: ${USE_PROXY}`);
}

function readFileField(
  { subject, directory, fields }: KubeconfigEntry,
  name: string,
): string | undefined {
  const path = textField(fields, name);
  return path === '' ? undefined : readSetting(`${subject}: ${name}`, resolve(directory, path));
}

function readToken(user: KubeconfigEntry): string {
  const fromFile = readFileField(user, 'tokenFile');
  const token = (fromFile ?? textField(user.fields, 'token')).trim();
  if (/^[!-~]+$/.test(token) || (token === '' && fromFile === undefined)) return token;
  throw new ConfigError(`${user.subject}: expected one token and nothing else`);
}

/** The field `NAME-data` takes precedence over the file that `NAME` names. */
function readPem(entry: KubeconfigEntry, name: string): string | undefined {
  const data = textField(entry.fields, `${name}-data`);
  const pem = data === '' ? readFileField(entry, name) : Buffer.from(data, 'base64').toString();
  if (pem === undefined || pem.includes('-----END ')) return pem;
  const remedy = data === '' ? '' : ': export the file with kubectl config view --raw';
  throw new ConfigError(`${entry.subject}: ${name} is not in PEM format${remedy}`);
}

function readTls(
  cluster: KubeconfigEntry,
  user: KubeconfigEntry | undefined,
): ReturnType<NonNullable<KubernetesAccess['tls']>> {
  const ca = readPem(cluster, 'certificate-authority');
  const servername = textField(cluster.fields, 'tls-server-name');
  const skipsVerification = /^true$/i.test(textField(cluster.fields, 'insecure-skip-tls-verify'));
  return {
    ...(ca !== undefined && { ca }),
    ...(servername !== '' && { servername }),
    ...(skipsVerification && { rejectUnauthorized: false }),
    ...(user && readKeyPair(user)),
  };
}

function readKeyPair(
  user: KubeconfigEntry,
): { readonly cert: string; readonly key: string } | undefined {
  const [cert, key] = [readPem(user, 'client-certificate'), readPem(user, 'client-key')];
  if (cert === undefined && key === undefined) return undefined;
  if (cert === undefined || key === undefined) {
    throw new ConfigError(`${user.subject}: set both client-certificate and client-key`);
  }
  try {
    createSecureContext({ cert, key });
  } catch {
    throw new ConfigError(
      `${user.subject}: client-key is invalid, or not that of client-certificate`,
    );
  }
  return { cert, key };
}
