// Settings of scheduled backups.
import { isAbsolute, relative, sep } from 'node:path';
import { z } from 'zod';
import { parseDuration } from '../model/values/duration.ts';
import { ConfigError } from './config-error.ts';
import { withHelp } from './field-help.ts';
import { integer, path } from './value-schemas.ts';

export interface BackupSettings {
  readonly directory: string;
  readonly everyMs: number;
  /** The number of its own backups that a node retains. */
  readonly keep: number;
}

const MIN_INTERVAL_MS = 1000;
const MAX_INTERVAL_MS = 7 * 86_400_000;

/** Parses to milliseconds. A unit is required, because `60` could mean seconds or minutes. */
function backupInterval() {
  const error = 'must be a duration from 1s to 7d, such as 1h';
  return z
    .string({ error })
    .transform((text) => parseDuration(text) ?? Number.NaN)
    .refine((ms) => ms >= MIN_INTERVAL_MS && ms <= MAX_INTERVAL_MS, { error });
}

export const backupFields = {
  backup_dir: withHelp(
    path().optional(),
    'DIR',
    'path',
    'outside the data directory',
    'enables scheduled backups: this node writes verified backups to the directory, which it ' +
      'creates if needed and can share with other nodes',
  ),
  backup_every: withHelp(
    backupInterval().prefault('1h'),
    'TIME',
    'duration',
    '1s to 7d',
    'interval between scheduled backups',
  ),
  backup_keep: withHelp(
    integer(1, 10_000).prefault(24),
    'N',
    'count',
    '1 to 10000',
    'scheduled backups that this node retains; the oldest is deleted after a new one is verified',
  ),
};

type ParsedFields = z.output<z.ZodObject<typeof backupFields>> & { readonly data_dir: string };

/** Undefined without `backup_dir`. `settings` has the keys that the user set. */
export function backupSettingsOf(
  parsed: ParsedFields,
  settings: ReadonlyMap<string, unknown>,
  nameOf: (key: string) => string,
  expandPath: (sourceName: string, text: string) => string,
): BackupSettings | undefined {
  const name = nameOf('backup_dir');
  if (parsed.backup_dir === undefined) {
    const other = ['backup_every', 'backup_keep'].find((key) => settings.has(key));
    if (other === undefined) return undefined;
    throw new ConfigError(`${name}: required together with ${nameOf(other)}`);
  }
  const directory = expandPath(name, parsed.backup_dir);
  if (isInside(directory, expandPath(nameOf('data_dir'), parsed.data_dir))) {
    throw new ConfigError(
      `${name}: is inside the data directory and would be lost with it: use a directory on another disk`,
    );
  }
  return { directory, everyMs: parsed.backup_every, keep: parsed.backup_keep };
}

/** Whether `inner` is `directory` or lies below it. */
function isInside(inner: string, directory: string): boolean {
  const route = relative(directory, inner);
  return !isAbsolute(route) && route.split(sep)[0] !== '..';
}
