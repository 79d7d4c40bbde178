// Display labels for health checks.
import {
  decodeInstance,
  type HealthCheck,
  type InstanceRecord,
  redactPath,
} from '../registry/index.ts';

/**
 * Returns the path for an HTTP check, which is more informative than its name. The path is redacted
 * because every client with read access sees it.
 */
export const checkLabel = ({ name, target }: HealthCheck): string =>
  target.kind === 'http' ? redactPath(target.path) : name;

/**
 * Returns the labels keyed by check name, which is how the record's `health` identifies a check.
 */
export const checkLabels = ({ encoded }: InstanceRecord): ReadonlyMap<string, string> =>
  new Map(decodeInstance(encoded).checks.map((check) => [check.name, checkLabel(check)]));
