// Name patterns in access rules and mirror selections. A trailing `*` matches any suffix.

/** Returns the prefix of a wildcard pattern, or the name itself. */
export const prefixOf = (pattern: string): string =>
  pattern.endsWith('*') ? pattern.slice(0, -1) : pattern;

export function coversName(pattern: string, name: string): boolean {
  // Fast path for the two most common cases, without allocating a string.
  if (pattern === name || pattern === '*') return true;
  return pattern.endsWith('*') && name.startsWith(prefixOf(pattern));
}
