// Handles SIGHUP, which certificate renewal hooks and logrotate send. The node applies its log
// level, reloads its TLS files and keeps running.
import { isDeepStrictEqual } from 'node:util';
import type { EffectiveSetting } from '../../shared/config/effective-settings.ts';
import type { LoadedConfig } from '../../shared/config/load-config.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import type { TlsFiles } from '../../shared/net/tls/tls-files.ts';

/** The settings that are in effect, by name. A reload updates those that it applies. */
export type ActiveSettings = Map<string, EffectiveSetting>;

interface ReloadParts {
  readonly active: ActiveSettings;
  /** Reads the file, the environment and the flags again. Throws if the file is invalid. */
  readonly readConfig: () => LoadedConfig;
  readonly tlsFiles: TlsFiles | undefined;
  /** The root logger. Its children inherit its level. */
  readonly log: Logger;
}

export async function reload(parts: ReloadParts): Promise<void> {
  parts.log.info({ event: 'reloading', cause: 'SIGHUP' });
  reloadSettings(parts);
  await parts.tlsFiles?.reload();
}

/** Other settings take effect only at a start, which an operator who sends SIGHUP may not expect. */
function reloadSettings({ active, readConfig, log }: ReloadParts): void {
  let loaded: LoadedConfig;
  try {
    loaded = readConfig();
  } catch (error) {
    return log.error(
      { event: 'config_not_applied', detail: messageOf(error) },
      'the configuration is invalid: the next start will fail',
    );
  }
  const level = loaded.settings.find(({ name }) => name === 'log_level');
  if (level !== undefined) active.set(level.name, level);
  const [from, to] = [log.level, loaded.config.logLevel];
  // Log under the more verbose of the two levels.
  if ((log.levels.values[to] ?? Infinity) < log.levelVal) log.level = to;
  if (from !== to) log.info({ event: 'log_level_changed', from, to });
  const settings = loaded.settings
    .filter(({ name, parsed }) => !isDeepStrictEqual(parsed, active.get(name)?.parsed))
    .map(({ name }) => name);
  if (settings.length > 0) {
    log.warn(
      { event: 'config_not_applied', settings },
      'the settings changed: restart the node to apply them',
    );
  }
  log.level = to;
}
