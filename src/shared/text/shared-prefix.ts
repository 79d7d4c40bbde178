// Finds the prefix that an ID shares with similar IDs, which a narrow column can elide without
// making two IDs look the same: `payment-7d9f8b6c5d-` of `payment-7d9f8b6c5d-x2k4p`.

const SEPARATORS = '-_.:@';
/** The random suffix of a Kubernetes pod name, which identifies the pod by itself. */
const POD_SUFFIX = /(?<=-)[a-z\d]{5}$/;

/** The length of the common prefix up to its last separator, which leaves some text of `id`. */
function commonLength(id: string, other = ''): number {
  let length = 0;
  for (let at = 0; at < id.length - 1 && id[at] === other[at]; at++) {
    if (SEPARATORS.includes(id.charAt(at))) length = at + 1;
  }
  return length;
}

/** Returns the prefix length for each of the distinct `ids`. */
export function sharedPrefixes(ids: readonly string[]): ReadonlyMap<string, number> {
  const sorted = ids.toSorted();
  const lengths = new Map<string, number>();
  const byRest = new Map<string, string[]>();
  for (const [at, id] of sorted.entries()) {
    const length = Math.max(
      commonLength(id, sorted[at - 1]),
      commonLength(id, sorted[at + 1]),
      id.search(POD_SUFFIX),
    );
    lengths.set(id, length);
    const alike = byRest.get(id.slice(length));
    if (alike === undefined) byRest.set(id.slice(length), [id]);
    else alike.push(id);
  }
  // IDs with the same rest, such as kafka-east-0 and kafka-west-0, need more of their text.
  for (const alike of byRest.values()) {
    if (alike.length === 1) continue;
    const length = commonLength(alike[0] ?? '', alike.at(-1));
    for (const id of alike) lengths.set(id, Math.min(length, lengths.get(id) ?? 0));
  }
  return lengths;
}
