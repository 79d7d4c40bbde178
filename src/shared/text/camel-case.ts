// Converts a proto field name or a flag to a property name: `ttl_ms` and `--ttl-ms` to `ttlMs`.

export const camelCase = (name: string): string =>
  name.replace(/^--/, '').replaceAll(/[_-](.)/g, (_, letter: string) => letter.toUpperCase());
