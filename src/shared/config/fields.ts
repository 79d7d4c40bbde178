// The names and help text of each setting, derived from the schema.
import { z } from 'zod';
import type { FieldHelp } from './field-help.ts';
import { removedOptionsOf } from './removed-options.ts';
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

/** The removed options of `server`, with the names that they had as fields. */
export const removedFields = removedOptionsOf('server').map((option) => {
  const name = option.flag.slice('--'.length).replaceAll('-', '_');
  return { ...option, key: name.replace(/^limit_/, 'limits.'), variable: variableOf(name) };
});

function variableOf(baseName: string): string {
  return `ROLLCALL_${baseName.toUpperCase()}`;
}

/** `baseName` is the snake_case name from which the flag and the variable are derived. */
function describe(key: string, baseName: string, schema: z.ZodType): Field {
  const defaultText = schema instanceof z.ZodPrefault ? schema.def.defaultValue : undefined;
  return {
    key,
    flag: `--${baseName.replaceAll('_', '-')}`,
    variable: variableOf(baseName),
    defaultText:
      defaultText === undefined ? undefined : `${defaultText as string | number | boolean}`,
    notes: schema.meta() as unknown as FieldHelp,
  };
}
