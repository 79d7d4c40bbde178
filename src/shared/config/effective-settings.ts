// The settings under their public names, for comparing and reporting configurations.
import { REDACTED, redactSecrets } from '../model/access/redact-secrets.ts';
import { isInlinePem } from '../text/pem.ts';
import { fields } from './fields.ts';
import { type ParsedConfig } from './schema.ts';

export interface EffectiveSetting {
  /** The key in the configuration file, such as `limits.tags`. */
  readonly name: string;
  /** The parsed value, which is equal for `5s` and `5000`. It may be a secret. */
  readonly parsed: unknown;
  /** The value as written, or the default, without secrets. */
  readonly text: string;
  readonly source: 'default' | 'file' | 'environment' | 'flag';
}

export function effectiveSettings(
  config: ParsedConfig,
  given: ReadonlyMap<string, { readonly value: unknown; readonly sourceName: string }>,
): readonly EffectiveSetting[] {
  const values: Readonly<Record<string, unknown>> = config;
  return fields.map(({ key: name, flag, variable, defaultText = '' }) => {
    const parsed = name.startsWith('limits.')
      ? config.limits[name.slice('limits.'.length)]
      : values[name];
    const setting = given.get(name);
    if (setting === undefined) return { name, parsed, text: defaultText, source: 'default' };
    const { value, sourceName } = setting;
    const source = sourceName === flag ? 'flag' : sourceName === variable ? 'environment' : 'file';
    const text = typeof value === 'string' ? value : JSON.stringify(value);
    // A TLS setting may hold the content of its file, and a certificate may include its key.
    const isSecret = name.endsWith('_key') || isInlinePem(text);
    return { name, parsed, text: isSecret ? REDACTED : redactSecrets(text), source };
  });
}
