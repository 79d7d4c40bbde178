// --at-revision, shared by the commands that support historical reads.
import { InvalidArgumentError, Option } from 'commander';
import { unquote } from '../../../shared/text/unquote.ts';
import { digitSeparatorHint } from './client-options.ts';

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
