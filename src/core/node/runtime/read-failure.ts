// The exit code of a node that cannot read its log. After corruption, an operator must decide how
// to recover. A read that failed because of the disk or the open file limit needs no such decision,
// and must not be mistaken for corruption.
import { InvariantError } from '../../../shared/lib/assert.ts';
import { EXIT, type FatalCode } from '../../../shared/lib/exit-codes.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';

/** The store marks I/O errors with their exit code. Any other error counts as corruption. */
export function readFailureCode(error: unknown): FatalCode {
  if (error instanceof InvariantError) return EXIT.brokenInvariant;
  if (error instanceof UnknownFormatError) return EXIT.dataDirRefused;
  const isDiskError =
    error instanceof Error && 'exitCode' in error && error.exitCode === EXIT.diskError;
  return isDiskError ? EXIT.diskError : EXIT.damagedData;
}
