// The error for data written by a newer version (docs/reference/compatibility.md). It is in lib
// because the state machine, the node and the stores can all encounter such data, and none may
// guess its meaning.
import { EXIT } from './exit-codes.ts';

/**
 * Intact data in a format that this version cannot read. This is not corruption: nothing is
 * discarded, repaired or rebuilt, so the version that wrote the data can still use it.
 */
export class UnknownFormatError extends Error {
  override readonly name = 'UnknownFormatError';
  readonly exitCode = EXIT.dataDirRefused;
  readonly #found: string;
  readonly #known: string;

  /**
   * `what` names the data, such as a file. `found` is its format, such as `format 3` or `flag
   * 0x10`. `known` lists the formats that this version reads.
   */
  constructor(what: string, found: string, known: string) {
    super(
      `${what} has ${found}, this version reads ${known}: a later version of rollcall wrote ` +
        'it. It is not corrupt: run that version, or a later one',
    );
    this.#found = found;
    this.#known = known;
  }

  /**
   * Returns a copy of the error in which `what` names the data, for a caller that knows its
   * location.
   */
  in(what: string): UnknownFormatError {
    return new UnknownFormatError(what, this.#found, this.#known);
  }
}
