// A map from keys to sets of values. A key's only value is stored without a Set, to save memory.

export class SetMap<Key, Value extends object | string> {
  readonly #values = new Map<Key, Value | Set<Value>>();

  get isEmpty(): boolean {
    return this.#values.size === 0;
  }

  keys(): Iterable<Key> {
    return this.#values.keys();
  }

  get(key: Key): Iterable<Value> {
    const known = this.#values.get(key);
    if (known === undefined) return [];
    return known instanceof Set ? known : [known];
  }

  add(key: Key, value: Value): void {
    const known = this.#values.get(key);
    if (known instanceof Set) known.add(value);
    else this.#values.set(key, known === undefined ? value : new Set([known, value]));
  }

  delete(key: Key, value: Value): void {
    const known = this.#values.get(key);
    const wasLast =
      known instanceof Set ? known.delete(value) && known.size === 0 : known === value;
    if (wasLast) this.#values.delete(key);
  }
}
