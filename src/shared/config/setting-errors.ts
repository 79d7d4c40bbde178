// Errors that name a setting as the user wrote it, and show its value without secrets.
import type { z } from 'zod';
import { REDACTED, redactSecrets } from '../model/access/redact-secrets.ts';
import { ConfigError } from './config-error.ts';
import { fields } from './fields.ts';

export interface Setting {
  readonly value: unknown;
  /** The name as the user wrote it: `--node-id`, `ROLLCALL_NODE_ID`, `n1.yaml: node_id`. */
  readonly sourceName: string;
}

/** Formats the first validation error as one line, naming the setting as the user wrote it. */
export function toConfigError(
  error: z.ZodError,
  settings: ReadonlyMap<string, Setting>,
): ConfigError {
  const issue = error.issues[0];
  if (issue === undefined) return new ConfigError('the configuration is not valid');
  const key = issue.path.join('.');
  const setting = settings.get(key);
  if (setting === undefined) {
    const flag = fields.find((field) => field.key === key)?.flag ?? key;
    const missing = new ConfigError(`${flag}: required, ${issue.message}`);
    return Object.assign(missing, { missingKey: key });
  }
  // Redact first: a truncated URL may lack the @ that ends its credentials.
  const shown = redactQuoted(JSON.stringify(setting.value) ?? String(setting.value));
  const short = shown.length > 80 ? `${shown.slice(0, 77)}…` : shown;
  // Docker's --env-file keeps the quotes around a value.
  const isQuoted = typeof setting.value === 'string' && /^(["']).*\1$/.test(setting.value);
  const problem = isQuoted ? 'has quotes around its value: remove them' : issue.message;
  return new ConfigError(`${setting.sourceName}: ${redactQuoted(problem)} (got ${short})`);
}

/** An invalid URL may have no scheme, and any character in its password. */
const redactQuoted = (text: string): string =>
  redactSecrets(text)
    .replaceAll(/"(\w+:\/\/)?(?:\\.|[^"\\])*@/g, `"$1${REDACTED}@`)
    .replaceAll(/\?[^\s"]+/g, `?${REDACTED}`);

/** Names a setting as the user wrote it. One that is not set is spelled like a related one. */
export function settingName(key: string, settings: ReadonlyMap<string, Setting>): string {
  const prefix = key.startsWith('advertise_')
    ? key.replace('advertise', 'listen')
    : key.replace(/_.*/, '_');
  const related = settings.has(key)
    ? key
    : [...settings.keys()].find((one) => one.startsWith(prefix));
  const name = settings.get(related ?? key)?.sourceName ?? '--';
  if (name.includes(': ')) return name.replace(/\S+$/, key);
  return name.startsWith('--') ? `--${key.replaceAll('_', '-')}` : `ROLLCALL_${key.toUpperCase()}`;
}
