// The value of --meta.
import { ConfigError } from '../../../shared/config/config-error.ts';

export function metadataPair(text: string): readonly [string, string] {
  const equals = text.indexOf('=');
  if (equals < 1) throw new ConfigError(`--meta: "${text}" is not key=value`);
  return [text.slice(0, equals), text.slice(equals + 1)];
}
