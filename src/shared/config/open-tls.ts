// Loads the TLS files for a command's client or node.
import { messageOf } from '../lib/errors.ts';
import { ConfigError } from './config-error.ts';
import { type TlsEvents, TlsFiles, type TlsPaths } from '../net/tls/tls-files.ts';

/** Throws ConfigError naming the file. */
export function openTls(paths: TlsPaths, events?: TlsEvents): TlsFiles {
  try {
    return new TlsFiles(paths, events);
  } catch (error) {
    throw new ConfigError(messageOf(error));
  }
}
