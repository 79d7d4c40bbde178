// Building blocks of the configuration schema: a field's help text, and a choice of words.
import { z } from 'zod';

/** Field metadata for --help and the documentation. */
export interface FieldHelp {
  /** Placeholder for the value in --help. */
  readonly placeholder: string;
  readonly unit: string;
  readonly range: string;
  /** The field's description. */
  readonly help: string;
}

export function withHelp<T extends z.ZodType>(
  schema: T,
  placeholder: string,
  unit: string,
  range: string,
  help: string,
): T {
  return schema.meta({ placeholder, unit, range, help } satisfies FieldHelp);
}

export function oneOf<const Words extends readonly [string, ...string[]]>(words: Words) {
  const error = `must be one of ${words.join(', ')}`;
  return z
    .string({ error })
    .transform((text) => text.toLowerCase())
    .pipe(z.enum(words, { error }));
}
