// Settings that name files: home directory expansion, and the rules between the TLS settings.
import type { TlsPaths } from '../net/tls/tls-files.ts';
import { tlsPaths } from '../net/tls/tls-paths.ts';
import { cleanPath } from '../text/unquote.ts';
import { ConfigError } from './config-error.ts';
import type { ParsedConfig } from './schema.ts';

/** `settings` has the keys that the user set. */
export function tlsPathsOf(
  parsed: ParsedConfig,
  settings: ReadonlyMap<string, unknown>,
  nameOf: (key: string) => string,
  home: string | undefined,
): TlsPaths | undefined {
  const file = (key: 'tls_ca' | 'tls_cert' | 'tls_key') => {
    const path = parsed[key];
    const sourceName = nameOf(key);
    return { sourceName, from: path && cleanPath(path, home) };
  };
  const result = tlsPaths({ ca: file('tls_ca'), cert: file('tls_cert'), key: file('tls_key') });
  if (result.kind === 'invalid') throw new ConfigError(result.problem);
  const needsTls = (['tls_mode', 'tls_client_auth'] as const).find((key) => settings.has(key));
  if (result.paths === undefined && needsTls !== undefined) {
    throw new ConfigError(`${nameOf('tls_ca')}: required together with ${nameOf(needsTls)}`);
  }
  if (result.paths !== undefined && result.paths.keyPair === undefined) {
    throw new ConfigError(`${nameOf('tls_cert')}: required together with ${nameOf('tls_ca')}`);
  }
  return result.paths;
}

export function expandPath(sourceName: string, path: string, home: string | undefined): string {
  const clean = cleanPath(path, home);
  if (clean === '' && path !== '') throw new ConfigError(`${sourceName}: must be a path`);
  if (!clean.startsWith('~')) return clean;
  const [user] = clean.split('/');
  throw new ConfigError(
    `${sourceName}: ${user} is not a known home directory: use the full path, or ./${clean}`,
  );
}
