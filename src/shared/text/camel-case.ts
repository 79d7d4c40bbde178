// Converts a proto field name or a flag to a property name: `ttl_ms` and `--ttl-ms` to `ttlMs`.

export type CamelCase<Name> = Name extends `${infer Head}_${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : Name;

export const camelCase = (name: string): string =>
  name.replace(/^--/, '').replaceAll(/[_-](.)/g, (_, letter: string) => letter.toUpperCase());
