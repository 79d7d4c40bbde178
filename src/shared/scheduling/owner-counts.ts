// Counts the use of a resource by owner, such as a namespace or a team.

/** Returns the new count. An owner with a count of 0 has no entry. */
export function addCount(counts: Map<string, number>, owner: string, change: number): number {
  const count = (counts.get(owner) ?? 0) + change;
  if (count === 0) counts.delete(owner);
  else counts.set(owner, count);
  return count;
}

/**
 * The entries of the owner that has the most. A tie goes to `preferred`, and then to the first
 * name, so the result does not depend on the order of the map.
 */
export function largestGroup<Group extends { readonly size: number }>(
  groups: ReadonlyMap<string, Group>,
  preferred: string,
): Group | undefined {
  let found = preferred;
  let max = groups.get(preferred)?.size ?? 0;
  groups.forEach(({ size }, name) => {
    if (size < max || (size === max && (found === preferred || name > found))) return;
    found = name;
    max = size;
  });
  return groups.get(found);
}
