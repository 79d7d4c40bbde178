// The URL, token and TLS settings with which `mirror consul` reaches Consul. Each flag falls back to
// the variable that Consul's own CLI reads.
import type { Command } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { openTls } from '../../../shared/config/open-tls.ts';
import { readTextFile } from '../../../shared/input/text-file.ts';
import { cleanPath, fileErrorText, unquote } from '../../../shared/text/unquote.ts';
import type { ConsulAccess } from '../../../integrations/consul/mirror/http-client.ts';
import { tlsPaths } from '../../../shared/net/tls/tls-paths.ts';
import type { CliContext } from '../context.ts';
import { rereading } from './rereading.ts';

export interface ConsulAccessFlags {
  readonly fromTokenFile?: string;
  readonly fromTlsCa?: string;
  readonly fromTlsCert?: string;
  readonly fromTlsKey?: string;
  readonly fromTlsServerName?: string;
}

type Context = Pick<CliContext, 'environment' | 'runtime'>;

const HTTP_PORT = '8500';
const HTTPS_PORT = '8501';

export const addConsulAccessOptions = (command: Command): Command =>
  command
    .option('--from-token-file <file>', "file containing Consul's token (or CONSUL_HTTP_TOKEN)")
    .option('--from-tls-ca <file>', "Consul's CA certificate; enables TLS (or CONSUL_CACERT)")
    .option('--from-tls-cert <file>', 'client certificate for Consul (or CONSUL_CLIENT_CERT)')
    .option('--from-tls-key <file>', 'private key of that certificate (or CONSUL_CLIENT_KEY)')
    .option(
      '--from-tls-server-name <name>',
      "name in Consul's certificate (or CONSUL_TLS_SERVER_NAME)",
    );

/** Throws ConfigError. The token and the TLS files are read again while they are in use. */
export function consulAccess(
  text: string,
  flags: ConsulAccessFlags,
  context: Context,
): ConsulAccess {
  const { environment } = context;
  const setting = (flag: string, value: string | undefined, variable: string) =>
    value === undefined && environment[variable]
      ? { sourceName: variable, from: environment[variable] }
      : { sourceName: flag, from: value };
  const files = tlsPaths({
    ca: setting('--from-tls-ca', flags.fromTlsCa, 'CONSUL_CACERT'),
    cert: setting('--from-tls-cert', flags.fromTlsCert, 'CONSUL_CLIENT_CERT'),
    key: setting('--from-tls-key', flags.fromTlsKey, 'CONSUL_CLIENT_KEY'),
  });
  if (files.kind === 'invalid') throw new ConfigError(files.problem);
  const prefersTls =
    files.paths !== undefined || /^(?:true|1)$/i.test(environment['CONSUL_HTTP_SSL'] ?? '');
  const url = consulUrl(text, prefersTls);
  const tokenFile = setting('--from-token-file', flags.fromTokenFile, 'CONSUL_HTTP_TOKEN_FILE');
  const token = tokenReader(tokenFile.sourceName, tokenFile.from, context);
  if (url.startsWith('http:')) {
    if (flags.fromTlsCa === undefined) return { url, token };
    throw new ConfigError('--from-tls-ca: the URL has no TLS: begin it with https://');
  }
  const tls = files.paths && openTls(files.paths);
  // A subscription keeps the files reloading.
  tls?.subscribe(() => undefined);
  const servername = flags.fromTlsServerName ?? environment['CONSUL_TLS_SERVER_NAME'];
  const settings = () => ({
    ...(tls && { ca: tls.content.ca, ...tls.content.keyPair }),
    ...(servername ? { servername } : {}),
  });
  return { url, token, tls: settings };
}

/** Accepts a bare host or host:port, and a URL copied from the API or the UI. Never echoes it. */
export function consulUrl(written: string, prefersTls: boolean): string {
  const text = unquote(written).trim();
  const hasScheme = text.includes('://');
  const port = /^[^/]*:(\d+)(?:\/|$)/.exec(text)?.[1];
  const isTls = prefersTls || port === HTTPS_PORT || port === '443';
  const full = hasScheme ? text : `${isTls ? 'https' : 'http'}://${text}`;
  const url = URL.canParse(full) ? new URL(full) : undefined;
  if (url === undefined || !['http:', 'https:'].includes(url.protocol)) {
    throw new ConfigError(
      "invalid URL of Consul's HTTP API: use consul:8500 or https://consul:8501",
    );
  }
  if (url.username !== '' || url.password !== '' || url.search !== '') {
    const remedy = 'pass a token in --from-token-file or CONSUL_HTTP_TOKEN';
    throw new ConfigError(`the URL of Consul must have no credentials and no query: ${remedy}`);
  }
  if (!hasScheme && port === undefined) url.port = isTls ? HTTPS_PORT : HTTP_PORT;
  return url.origin + url.pathname.replace(/\/(?:v1|ui)(?:\/.*)?$/, '').replace(/\/+$/, '');
}

/** Errors name the setting but not its value, which may be the token itself. */
function tokenReader(name: string, path: string | undefined, context: Context): () => string {
  const { environment, runtime } = context;
  if (path === undefined) {
    const text = environment['CONSUL_HTTP_TOKEN'] ?? '';
    const token = unquote(text).trim() === '' ? '' : checkedToken('CONSUL_HTTP_TOKEN', text);
    return () => token;
  }
  return rereading(() => readToken(name, path), runtime);
}

function readToken(name: string, path: string): string {
  let text: string;
  try {
    text = readTextFile(cleanPath(path));
  } catch (error) {
    // The system's message has the path, which may be the token itself.
    const problem = fileErrorText((error as Error).cause) ?? 'check the path';
    throw new ConfigError(`${name}: the file cannot be read: ${problem}`);
  }
  return checkedToken(name, text);
}

function checkedToken(name: string, text: string): string {
  const token = unquote(text.trim());
  if (/^[!-~]+$/.test(token)) return token;
  throw new ConfigError(`${name}: expected one token (the SecretID) and nothing else`);
}
