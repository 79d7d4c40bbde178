// Fatal error handling for the server: logs the error, flushes the log and exits with a code that
// identifies the kind of failure.
import { InvariantError } from '../../shared/lib/assert.ts';
import { messageOf, LostWritesError } from '../../shared/lib/errors.ts';
import type { Fatal } from '../../core/ports/ports.ts';
import type { ProcessLogger } from '../../shared/telemetry/logger.ts';
import type { NodeConfig } from '../../shared/config/load-config.ts';
import { DamagedLogError, resourceErrorOf, isOutOfSpace } from '../../core/storage/errors.ts';
import { EXIT, describeExit, type FatalCode } from '../../shared/lib/exit-codes.ts';

/** Timeout for writing the disk failure marker, so that a hung disk cannot block the exit. */
const MARKER_TIMEOUT_MS = 1000;

/**
 * Returns the node's fatal handler, which logs, flushes and exits. A rejected data directory is an
 * operator error and is logged without a stack trace. After a disk error the handler returns, and
 * the process exits when `writeMarker` has written the disk failure marker or failed, or after one
 * second; the node must not respond to requests meanwhile.
 */
export function createFatalHandler(
  { log, flush }: ProcessLogger,
  writeMarker: (reason: string, cause: unknown) => Promise<void>,
): (exitCode: ExitCode, reason: string, cause?: unknown) => void {
  let isExiting = false;
  /** Logs whether the marker was written, then exits. */
  const logAndExit = (fields: object, message: string): void => {
    log.info(fields, message);
    flush();
    process.exit(EXIT.diskError);
  };
  const onMarkFailed = (error: unknown): void =>
    logAndExit(
      { event: 'disk_not_marked', err: error },
      'the disk failure marker could not be written',
    );
  const markAndExit = (reason: string, cause: unknown): void => {
    setTimeout(() => onMarkFailed(new Error('the disk did not respond')), MARKER_TIMEOUT_MS);
    writeMarker(markerText(reason, cause), cause).then(
      () =>
        logAndExit(
          { event: 'disk_marked' },
          'disk failure recorded: the next start verifies all data',
        ),
      onMarkFailed,
    );
  };
  return (exitCode, reason, cause) => {
    if (isExiting) return;
    isExiting = true;
    const meaning = describeExit(exitCode);
    const omitStack =
      cause === undefined || exitCode === EXIT.dataDirRefused || exitCode === EXIT.failed;
    log.fatal(
      { event: 'fatal', exit_code: exitCode, meaning, ...(omitStack ? {} : { err: cause }) },
      reason,
    );
    flush();
    // A full disk needs no marker: the data already written is intact.
    if (exitCode === EXIT.diskError && !isOutOfSpace(cause)) markAndExit(reason, cause);
    else process.exit(exitCode);
  };
}

/**
 * The text of the disk failure marker, a file that makes the next start verify all data. `cause` is
 * undefined if a hash mismatch revealed the corruption.
 */
export const markerText = (reason: string, cause: unknown): string =>
  cause === undefined || messageOf(cause) === reason ? reason : `${reason}: ${messageOf(cause)}`;

/**
 * Chooses the exit code. Resource and permission errors are not disk failures and get their own
 * codes. Log corruption that a running node detects, or that peers report, exits as a disk error,
 * so that a supervisor restarts the node and the log is quarantined (docs/design/storage.md). With
 * `--repair never`, the code is unchanged.
 */
export function fatalCode(code: FatalCode, cause: unknown, repair: NodeConfig['repair']): ExitCode {
  const resourceCode = cause instanceof InvariantError ? undefined : resourceExitCode(cause);
  if (resourceCode !== undefined) return resourceCode;
  const isLogCorrupt = cause instanceof DamagedLogError || cause instanceof LostWritesError;
  return code === EXIT.damagedData && isLogCorrupt && repair === 'auto' ? EXIT.diskError : code;
}

/** Returns undefined unless the cause is a resource or permission error. */
export function resourceExitCode(
  cause: unknown,
): typeof EXIT.failed | typeof EXIT.dataDirRefused | undefined {
  const resourceError = resourceErrorOf(cause);
  if (resourceError === undefined) return undefined;
  return resourceError.kind === 'limit' ? EXIT.failed : EXIT.dataDirRefused;
}

/** An uncaught error is a bug and leaves the process in an unknown state, so it is fatal. */
export function exitOnUncaught(fatal: Fatal): void {
  for (const event of ['uncaughtException', 'unhandledRejection'] as const) {
    process.on(event, (error: unknown) => {
      fatal(exitCodeOf(error) ?? EXIT.brokenInvariant, `${event}: ${messageOf(error)}`, error);
    });
  }
}

type ExitCode = FatalCode | typeof EXIT.failed;

/** Storage errors carry their own exit code. */
export function exitCodeOf(error: unknown): FatalCode | undefined {
  if (!(error instanceof Error) || !('exitCode' in error)) return undefined;
  const { exitCode } = error;
  switch (exitCode) {
    case EXIT.diskError:
    case EXIT.damagedData:
    case EXIT.stateDiffers:
    case EXIT.brokenInvariant:
    case EXIT.dataDirRefused:
      return exitCode;
    default:
      return undefined;
  }
}
