// The names and help text of each setting, derived from the schema.
import { z } from 'zod';
import type { FieldHelp } from './field-help.ts';
import { configSchema, limitFields } from './schema.ts';

export interface Field {
  /** File key; nested keys are dotted, as in `limits.tags`. */
  readonly key: string;
  readonly flag: string;
  readonly variable: string;
  /** The default value as text, if there is one. */
  readonly defaultText: string | undefined;
  readonly notes: FieldHelp;
}

/** Every field with its file key, flag and variable, in schema order. */
export const fields: readonly Field[] = [
  ...Object.entries(configSchema.shape)
    .filter(([key]) => key !== 'limits')
    .map(([key, schema]) => describe(key, key, schema)),
  ...Object.entries(limitFields).map(([key, schema]) =>
    describe(`limits.${key}`, `limit_${key}`, schema),
  ),
];

/** `baseName` is the snake_case name from which the flag and the variable are derived. */
function describe(key: string, baseName: string, schema: z.ZodType): Field {
  const defaultText = schema instanceof z.ZodPrefault ? schema.def.defaultValue : undefined;
  return {
    key,
    flag: `--${baseName.replaceAll('_', '-')}`,
    variable: `ROLLCALL_${baseName.toUpperCase()}`,
    defaultText:
      defaultText === undefined ? undefined : `${defaultText as string | number | boolean}`,
    notes: schema.meta() as unknown as FieldHelp,
  };
}
