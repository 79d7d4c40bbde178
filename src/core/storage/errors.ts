// Storage error types. Each carries its process exit code, so that the server never has to match on
// message text.
import { errorCode } from '../../shared/lib/errors.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';

/**
 * A write, a sync or (while the node runs) a read failed. Never retried: after a failed sync the
 * state of the pages is unknown.
 */
export class DiskError extends Error {
  override readonly name = 'DiskError';
  readonly exitCode = EXIT.diskError;

  constructor(action: string, cause: unknown) {
    const remedy = resourceErrorOf(cause)?.remedy;
    super(
      `${action} failed: ${messageWithCauses(cause)}${remedy === undefined ? '' : `. ${remedy}`}`,
      {
        cause,
      },
    );
  }
}

/** Includes the causes, where LevelDB reports the details. */
function messageWithCauses(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined
    ? error.message
    : `${error.message} (${messageWithCauses(error.cause)})`;
}

/** A resource or permission error. Neither the disk nor the data is at fault. */
interface ResourceError {
  /** `limit`: a resource is temporarily exhausted. `permission`: access is denied. */
  readonly kind: 'limit' | 'permission';
  /** Advice for the operator, without a trailing period. */
  readonly remedy: string;
}

const RESOURCE_ERRORS: readonly (ResourceError & {
  readonly code: string;
  readonly pattern: RegExp;
})[] = [
  {
    code: 'ENFILE',
    pattern: /Too many open files in system/,
    kind: 'limit',
    remedy: 'The system-wide open file limit is reached: see fs.file-max',
  },
  {
    code: 'EMFILE',
    pattern: /Too many open files|No file descriptors available/,
    kind: 'limit',
    remedy:
      'The open file limit of this process is reached: raise it (`ulimit -n`, systemd: LimitNOFILE) or lower --limit-connections',
  },
  {
    code: 'ENOMEM',
    pattern: /Cannot allocate memory|Out of memory/,
    kind: 'limit',
    remedy: 'The system is out of memory: this is not a disk failure',
  },
  {
    code: 'EACCES',
    pattern: /Permission denied/,
    kind: 'permission',
    remedy:
      "Make this process's user the owner of the files (`chown -R`), or start it as their owner",
  },
  {
    code: 'EPERM',
    pattern: /Operation not permitted/,
    kind: 'permission',
    remedy: 'Check the owner and attributes (`lsattr`) of the file',
  },
];

/**
 * Classifies a resource or permission error, and returns undefined for any other. Also matches
 * messages, because LevelDB reports only text, which varies by C library.
 */
export function resourceErrorOf(error: unknown): ResourceError | undefined {
  if (!(error instanceof Error)) return undefined;
  const code = 'code' in error ? error.code : undefined;
  const found = RESOURCE_ERRORS.find((one) => one.code === code || one.pattern.test(error.message));
  return found ?? resourceErrorOf(error.cause);
}

/**
 * True for a possibly transient shortage of disk space, file descriptors or memory. Earlier writes
 * are unaffected.
 */
export const isShortage = (error: unknown): boolean =>
  isOutOfSpace(error) || resourceErrorOf(error)?.kind === 'limit';

/** True if the medium cannot read back written data. The kernel has already retried. */
export function isUnreadable(error: unknown): boolean {
  if (!(error instanceof Error && 'code' in error)) return false;
  return error.code === 'EIO' || error.code === 'EUCLEAN' || error.code === 'EBADMSG';
}

/**
 * True if the disk is full or a quota is exceeded. Earlier writes are unaffected. LevelDB reports
 * this only as text.
 */
export function isOutOfSpace(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if ('code' in error && (error.code === 'ENOSPC' || error.code === 'EDQUOT')) return true;
  if (/No space left on device|quota exceeded/i.test(error.message)) return true;
  return isOutOfSpace(error.cause);
}

/**
 * True if the disk is full, failing or read-only (the kernel remounts it read-only after an error).
 */
export function isDiskFault(error: unknown): boolean {
  return isReadOnly(error) || isOutOfSpace(error) || isUnreadable(error);
}

/** True if the file system is read-only. */
export function isReadOnly(error: unknown): boolean {
  return errorCode(error) === 'EROFS';
}

/**
 * Operator advice for a member whose disk is lost or corrupt. That member must not vote under its
 * old identity.
 */
export const replaceAdvice =
  "Keep this node's files; the cluster stays available while a majority is healthy. Remove this " +
  'member (`rollcall member remove ID` on another node), then rejoin with an empty data-dir ' +
  '(`--join`): see "Replace a dead node" in docs/operations/membership.md.';

const damagedLogAdvice =
  "Keep this node's files. Restart the node without `--repair never`: the other members " +
  'readmit it if they form a majority. See "The log is damaged" in docs/operations/recovery.md.';

/**
 * Acknowledged log data is corrupt. It is never repaired by guessing, and the node does not vote.
 */
export class DamagedLogError extends Error {
  override readonly name = 'DamagedLogError';
  readonly exitCode = EXIT.damagedData;
  readonly file: string;
  /** Byte offset of the corrupt frame or header in `file`. */
  readonly offset: number;
  /** The error message without advice or a trailing period. */
  readonly damage: string;

  constructor(file: string, offset: number, reason: string, cause?: unknown) {
    const damage = `The log is damaged: ${file}, byte ${offset}: ${reason}`;
    super(`${damage}. ${damagedLogAdvice}`, cause === undefined ? undefined : { cause });
    this.damage = damage;
    this.file = file;
    this.offset = offset;
  }
}

/**
 * The data directory is unusable. The exit code is 11 if it is corrupt and needs an operator, and
 * 14 if it is in use or belongs to another node or cluster.
 */
export class DataDirError extends Error {
  override readonly name = 'DataDirError';
  readonly exitCode: typeof EXIT.damagedData | typeof EXIT.dataDirRefused;

  constructor(exitCode: DataDirError['exitCode'], message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.exitCode = exitCode;
  }
}

/** The error for a data directory on a file system that cannot perform `action`. */
export const fileSystemError = (directory: string, action: string, cause: unknown): DataDirError =>
  new DataDirError(
    EXIT.dataDirRefused,
    `The file system of the data-dir ${directory} cannot ${action} (${errorCode(cause)}). Set ` +
      '--data-dir to a directory on a local Linux file system: in WSL, under your home directory ' +
      'and not on a Windows drive such as /mnt/c',
    cause,
  );
