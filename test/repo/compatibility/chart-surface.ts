// The values of the Helm chart: the keys and choices that its schema accepts, and their defaults.
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { parse } from 'yaml';

interface Schema {
  readonly $ref?: string;
  readonly allOf?: readonly Schema[];
  readonly definitions?: Readonly<Record<string, Schema>>;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly propertyNames?: Schema;
  readonly items?: Schema;
  readonly enum?: readonly unknown[];
}

function* acceptedValues(root: Schema, schema: Schema, path: string): Generator<string> {
  const referenced = root.definitions?.[basename(schema.$ref ?? '')];
  for (const part of [referenced ?? [], schema.allOf ?? []].flat()) {
    yield* acceptedValues(root, part, path);
  }
  for (const choice of schema.enum ?? []) yield `chart choice ${path} ${JSON.stringify(choice)}`;
  for (const key of schema.propertyNames?.enum ?? []) yield `chart value ${path}.${String(key)}`;
  for (const [key, child] of Object.entries(schema.properties ?? {})) {
    yield `chart value ${path}.${key}`;
    yield* acceptedValues(root, child, `${path}.${key}`);
  }
  if (schema.items !== undefined) yield* acceptedValues(root, schema.items, `${path}[]`);
}

const defaultValues = (value: unknown, path: string): readonly string[] =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
    ? Object.entries(value).flatMap(([key, child]) => defaultValues(child, `${path}.${key}`))
    : [`chart default ${path} = ${JSON.stringify(value)}`];

export function chartSurface(chart: string): readonly string[] {
  const read = (name: string): unknown => parse(readFileSync(join(chart, name), 'utf8'));
  const schema = read('values.schema.json') as Schema;
  return [...acceptedValues(schema, schema, ''), ...defaultValues(read('values.yaml'), '')];
}
