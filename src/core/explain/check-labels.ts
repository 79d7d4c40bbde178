// Display labels for health checks.
import { printable } from '../../shared/text/printable.ts';
import {
  decodeInstance,
  type HealthCheck,
  type InstanceRecord,
  type RecordedResult,
} from '../registry/index.ts';
import { redactPath } from '../../shared/model/access/redact-secrets.ts';

/**
 * Returns the path for an HTTP check, which is more informative than its name. The path is redacted
 * because every client with read access sees it.
 */
export const checkLabel = ({ name, target }: HealthCheck): string =>
  target.kind === 'http' ? redactPath(target.path) : name;

/** Quotes a name, which could be read as a word of the sentence. A path needs no quotes. */
export const quotedLabel = (label: string): string =>
  label.startsWith('/') ? label : `"${label}"`;

/** The label, with the probed host if that is not the instance's. */
export const checkSubject = (check: HealthCheck): string =>
  quotedLabel(checkLabel(check)) + (check.address === undefined ? '' : ` at ${check.address}`);

/** The output in parentheses. An initial status has none, and a report may have none. */
export const outputText = ({ output }: RecordedResult): string =>
  output === '' ? '' : ` (${printable(output)})`;

/**
 * Returns the labels keyed by check name, which is how the record's `health` identifies a check.
 */
export const checkLabels = ({ encoded }: InstanceRecord): ReadonlyMap<string, string> =>
  new Map(decodeInstance(encoded).checks.map((check) => [check.name, checkLabel(check)]));
