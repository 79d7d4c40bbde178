// Loads the code of scheduled backups, if they are configured.
import { resolve } from 'node:path';
import type { NodeConfig } from '../../shared/config/load-config.ts';
import { componentLogger, type Logger } from '../../shared/telemetry/logger.ts';
import type { BackupSchedule } from './backup-schedule.ts';
import { systemClock } from './system-clock.ts';

export async function openBackups(
  { backups, dataDir, limits }: NodeConfig,
  log: Logger,
): Promise<BackupSchedule | undefined> {
  if (backups === undefined) return undefined;
  const scheduling = await import('./backup-schedule.ts');
  return new scheduling.BackupSchedule({
    ...backups,
    directory: resolve(backups.directory),
    dataDir,
    diskReserveBytes: limits.diskReserveBytes,
    clock: systemClock,
    log: componentLogger(log, 'backup'),
  });
}
