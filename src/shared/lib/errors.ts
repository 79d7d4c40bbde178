// Accessors for caught values, and the error classes that are shared between layers.

export const messageOf = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);

export const toError = (error: unknown): Error =>
  error instanceof Error ? error : new Error(String(error));

/** The code of a system error, such as ENOENT; '' if there is none. */
export const errorCode = (error: unknown): string =>
  error instanceof Error && 'code' in error ? String(error.code) : '';

/**
 * A write failed for lack of disk space. It was stored either completely or not at all, and can be
 * retried once space is free. Earlier writes are intact.
 */
export class OutOfSpace extends Error {
  override readonly name = 'OutOfSpace';
}

/**
 * The log looks intact but ends before an entry that this node acknowledged: the disk lost writes
 * that it had reported as durable. Other writes may be lost too, so the log is treated as corrupt.
 */
export class LostWritesError extends Error {
  override readonly name = 'LostWritesError';
}

/**
 * A snapshot's records do not match its header. The snapshot is discarded and can be fetched again.
 */
export class SnapshotMismatch extends Error {
  override readonly name = 'SnapshotMismatch';
}
