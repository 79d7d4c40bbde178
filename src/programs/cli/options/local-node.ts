// On a node's host, client commands find that node and its CA in the node's configuration file.
import type { Command } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { parseFile } from '../../../shared/config/config-file.ts';
import { expandPath } from '../../../shared/config/path-settings.ts';
import { isWildcard, splitAddress } from '../../../shared/net/address/address.ts';
import { unquote } from '../../../shared/text/unquote.ts';
import type { CliContext } from '../context.ts';

export const DEFAULT_ENDPOINTS = '127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420';
/** Where the hosts of `rollcall init` have the file. */
export const INSTALLED_CONFIG = '/etc/rollcall/rollcall.yaml';

/** Fills in the connection options that no flag or variable sets. --config overrides endpoints. */
export async function useLocalNode(command: Command, context: CliContext): Promise<void> {
  if (!command.options.some(({ long }) => long === '--endpoints')) return;
  const flags = command.opts<Record<string, string | undefined>>();
  const { environment } = context;
  const isSet = (option: string, ...variables: readonly string[]): boolean =>
    flags[option] !== undefined ||
    variables.some((name) => unquote(environment[`ROLLCALL_${name}`] ?? '') !== '');
  if (!isSet('config') && isSet('endpoints', 'ENDPOINTS')) return;
  const file = readSettings(flags['config'], context);
  if (file === undefined) return;
  const text = (key: string): string => (typeof file[key] === 'string' ? file[key] : '');
  const address = text('advertise_client') || text('listen_client');
  const listen = text('listen_client') || '127.0.0.1:7400';
  // The default endpoints may already reach a node without TLS.
  if (!isSet('config') && (address === '' || text('tls_ca') === '')) return;
  if (!isSet('config') && (await hasOtherServer(listen, context))) return;
  if (!isSet('endpoints')) command.setOptionValue('endpoints', address || listen);
  if (text('tls_ca') === '') return;
  const setPath = (option: string, key: string): void =>
    void command.setOptionValue(option, expandPath(key, text(key), environment['HOME']));
  if (isSet('tlsCa', 'TLS_CA')) return;
  setPath('tlsCa', 'tls_ca');
  const tokenSuffices =
    text('tls_client_auth') === 'token' && isSet('tokenFile', 'TOKEN', 'TOKEN_FILE');
  if (tokenSuffices || isSet('tlsCert', 'TLS_CERT')) return;
  setPath('tlsCert', 'tls_cert');
  setPath('tlsKey', 'tls_key');
}

/** Whether a default endpoint leads elsewhere than to the node, such as to `rollcall dev`. */
async function hasOtherServer(listenClient: string, context: CliContext): Promise<boolean> {
  const own = splitAddress(listenClient);
  const probes = DEFAULT_ENDPOINTS.split(',')
    .map(splitAddress)
    .filter(({ host, port }) => port !== own.port || !(host === own.host || isWildcard(own.host)))
    .map(({ host, port }) => context.host.probePort(host, port));
  return (await Promise.all(probes)).includes('open');
}

function readSettings(
  path: string | undefined,
  context: CliContext,
): Readonly<Record<string, unknown>> | undefined {
  try {
    return parseFile(path ?? INSTALLED_CONFIG, (file) => context.readText(file));
  } catch (error) {
    if (path === undefined && error instanceof ConfigError) return undefined;
    throw error;
  }
}
