// The reader for every text file that a user writes: encodings, line ends and error messages.
import { readFileSync } from 'node:fs';
import { fileErrorText } from '../text/unquote.ts';
import { decodeText, withLineFeeds } from './decode-text.ts';

export const decodeFile = (bytes: Uint8Array): string => withLineFeeds(decodeText(bytes));

/** `path` may be a file descriptor. Throws an Error whose message can follow "cannot be read:". */
export function readTextFile(path: string | number): string {
  try {
    return decodeFile(readFileSync(path));
  } catch (error) {
    const problem = fileErrorText(error);
    throw problem === undefined ? error : new Error(problem, { cause: error });
  }
}
