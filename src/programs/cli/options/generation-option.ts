// --generation, shared by the commands that support fencing.
import { InvalidArgumentError, Option } from 'commander';
import { unquote } from '../../../shared/text/unquote.ts';
import { digitSeparatorHint } from './client-options.ts';

/** The value stays a string, because a generation is a 64-bit integer. */
export function generationOption(): Option {
  return new Option(
    '--generation <n>',
    "apply only if this is the instance's current generation",
  ).argParser((text) => {
    const plain = unquote(text);
    if (/^\d{1,16}$/.test(plain)) return plain;
    throw new InvalidArgumentError(`It must be a whole number${digitSeparatorHint(text)}.`);
  });
}
