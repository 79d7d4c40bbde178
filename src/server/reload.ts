// Handles SIGHUP, which certificate renewal hooks and logrotate send. The node reloads its TLS
// files and keeps running.
import { isDeepStrictEqual } from 'node:util';
import type { NodeConfig } from '../config/load-config.ts';
import { messageOf } from '../lib/errors.ts';
import type { Logger } from '../telemetry/logger.ts';
import type { TlsFiles } from '../net/tls/tls-files.ts';

interface ReloadParts {
  /** The settings that the node started with. */
  readonly config: NodeConfig;
  /** Reads the settings again. Throws if the configuration file is invalid. */
  readonly readConfig: () => NodeConfig;
  readonly tlsFiles: TlsFiles | undefined;
  readonly log: Logger;
}

export async function reload(parts: ReloadParts): Promise<void> {
  parts.log.info({ event: 'reloading', cause: 'SIGHUP' });
  warnOfChangedSettings(parts);
  await parts.tlsFiles?.reload();
}

/** Settings take effect only at a start, which an operator who sends SIGHUP may not expect. */
function warnOfChangedSettings({ config, readConfig, log }: ReloadParts): void {
  try {
    if (isDeepStrictEqual(readConfig(), config)) return;
    log.warn(
      { event: 'config_not_applied' },
      'the settings changed: restart the node to apply them',
    );
  } catch (error) {
    log.warn(
      { event: 'config_not_applied', detail: messageOf(error) },
      'the configuration is invalid: the next start will fail',
    );
  }
}
