// Merges lists fairly.

/** Takes one item of each list in turn. */
export function* roundRobin<T>(lists: Iterable<Iterable<T>>): Generator<T> {
  const iterators = new Set(Array.from(lists, (list) => list[Symbol.iterator]()));
  while (iterators.size > 0) {
    for (const iterator of iterators) {
      const next = iterator.next();
      if (next.done === true) iterators.delete(iterator);
      else yield next.value;
    }
  }
}
