// Client-side validation of names and addresses, so that one invalid name cannot fail a watch that
// several services share.
import { unquote } from '../../../shared/text/unquote.ts';
import { LABEL, suggestLabel } from '../../../shared/model/values/label.ts';

export const isServiceName = (name: string): boolean => LABEL.test(name);
/** Returns the name if it is valid, and throws a TypeError otherwise. */
export const validService = (name: string): string => checkLabel('service', name);
export const validNamespace = (name: string): string => checkLabel('namespace', name);

function checkLabel(field: string, name: string): string {
  if (LABEL.test(name)) return name;
  const suggestion = suggestLabel(name);
  const remedy = suggestion === undefined ? '' : `: use ${suggestion}`;
  throw new TypeError(
    `${field}: invalid name "${name}": expected 1 to 63 lower-case letters, digits and hyphens${remedy}`,
  );
}

const ENDPOINT = /^(?:\[[0-9a-f:.]+\]|[a-z0-9](?:[a-z0-9._-]*[a-z0-9])?):([0-9]{1,5})$/i;

/**
 * Parses `host:port,host:port` or an array. Throws a TypeError that names `field` and the invalid
 * address.
 */
export function parseEndpoints(
  field: string,
  given: string | readonly string[],
): readonly string[] {
  const parts = (typeof given === 'string' ? unquote(given).split(',') : given).map((part) =>
    part.trim(),
  );
  const endpoints = parts.filter((part) => part !== '');
  for (const endpoint of endpoints) {
    const port = Number(ENDPOINT.exec(endpoint)?.[1] ?? 0);
    if (port >= 1 && port <= 65_535) continue;
    throw new TypeError(
      `${field}: invalid address "${endpoint}": use host:port, or [address]:port for IPv6`,
    );
  }
  if (endpoints.length === 0) throw new TypeError(`${field}: no address given: use host:port`);
  return [...new Set(endpoints)];
}
