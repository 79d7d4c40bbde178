// The schema of book.json, the manifest of one version's golden files.
import type { Identity } from '../../../src/core/storage/data-dir/identity.ts';
import type { BackupDescription, DataDirDescription } from './description.ts';

/** A data directory with a quarantined log. */
export interface QuarantinedDir {
  readonly identity: Identity;
  /** The contents of damaged-log. */
  readonly former: DataDirDescription;
}

export interface GoldenManifest {
  /** Commit whose build wrote the files. */
  readonly writtenBy: string;
  /** By name: `<name>.data-dir.br`. */
  readonly dataDirs: Readonly<Record<string, DataDirDescription>>;
  /** By name, like `dataDirs`. Since v3. */
  readonly givenUp?: Readonly<Record<string, QuarantinedDir>>;
  /** Interrupted recoveries and their expected results. Since v3. */
  readonly entering?: Readonly<Record<string, DataDirDescription>>;
  /** By name: `<name>.backup.br`. */
  readonly backups: Readonly<Record<string, BackupDescription>>;
  /** By name (samples.ts): hex. */
  readonly samples: Readonly<Record<string, string>>;
}
