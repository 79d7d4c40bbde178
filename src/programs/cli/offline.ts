// Runs an operation on the files of a stopped node, and maps storage errors to exit codes.
import { isDiskFault } from '../../core/storage/errors.ts';
import { CommandFailed } from './context.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';
import { resourceExitCode } from '../server/fatal-handler.ts';

export async function runOffline<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    throw new CommandFailed(error.message, exitCodeOf(error));
  }
}

/**
 * Uses the exit code of a storage error. Errors for files outside a data directory, such as
 * backups, have none, and are classified here.
 */
function exitCodeOf(error: Error): number {
  if ('exitCode' in error) {
    const code = Number(error.exitCode);
    return code === EXIT.diskError ? (resourceExitCode(error) ?? code) : code;
  }
  return isDiskFault(error) ? EXIT.diskError : EXIT.failed;
}
