// --at-revision, shared by the commands that support historical reads.
import { InvalidArgumentError, Option } from 'commander';
import { unquote } from '../../../shared/text/unquote.ts';
import { digitSeparatorHint } from './client-options.ts';
import { CommandFailed } from '../context.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';

/** The value stays a string, because a revision is a 64-bit integer. */
export const revisionOption = (): Option =>
  new Option(
    '--at-revision <n>',
    'read the state at this revision; rollcall history --json lists revisions',
  ).argParser((text) => {
    const plain = unquote(text);
    if (/^0*[1-9]\d{0,15}$/.test(plain)) return plain;
    throw new InvalidArgumentError(`It must be a whole number above 0${digitSeparatorHint(text)}.`);
  });

/**
 * Throws unless the response is for the requested revision. An older node ignores `at_revision` and
 * returns its current state.
 */
export function checkRevision(requested: string | undefined, returned: string): void {
  if (requested === undefined || Number(requested) === Number(returned)) return;
  throw new CommandFailed(
    '--at-revision: the responding node is too old to support historical reads: upgrade it, ' +
      'or choose another node with --endpoints',
    EXIT.failed,
  );
}
