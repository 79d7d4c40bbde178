// Splits the value of `watch --exec` into a program and its arguments. No shell is involved, so
// nothing is expanded.
import { statSync } from 'node:fs';
import { InvalidArgumentError } from 'commander';

const WORD = /(?:'[^']*'|"(?:[^"\\]|\\.)*"|\\.|[^\s'"\\])+/gs;
const QUOTED = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)/gs;

/** Argument parser. Quotes and backslashes group words as in a POSIX shell. */
export function commandWords(text: string): readonly string[] {
  if (isPath(text)) return [text];
  if (text.replaceAll(WORD, '').trim() !== '') {
    throw new InvalidArgumentError('It has an unclosed quote or ends in a backslash.');
  }
  const [operator] = /[|&;<>`$]/.exec(text.replaceAll(QUOTED, '')) ?? [];
  if (operator !== undefined) {
    throw new InvalidArgumentError(
      `It is not run by a shell, so ${operator} has no effect: use a script, or "sh -c '…'".`,
    );
  }
  const words = (text.match(WORD) ?? []).map((word) =>
    word.replaceAll(
      QUOTED,
      (_all, single?: string, double?: string, escaped?: string) =>
        single ?? double?.replaceAll(/\\(["\\$`])/g, '$1') ?? escaped ?? '',
    ),
  );
  if (!words[0]) throw new InvalidArgumentError('It is empty.');
  return words;
}

/** True for the path of a file, which may contain spaces or backslashes. */
function isPath(text: string): boolean {
  try {
    return /[/\\]/.test(text) && statSync(text).isFile();
  } catch {
    return false;
  }
}
