// The current objects of a collection, for lookups by name.
import { isDeepStrictEqual } from 'node:util';
import { keyOf, type KubernetesObject } from './objects.ts';
import type { Store } from './reflector.ts';

export class ObjectCache<T extends KubernetesObject> implements Store<T> {
  /** True once it has received a list. */
  isLoaded = false;
  #objects = new Map<string, T>();
  readonly #onReplace: () => void;
  readonly #onChange: (object: T) => void;

  constructor(onReplace: () => void, onChange: (object: T) => void) {
    this.#onReplace = onReplace;
    this.#onChange = onChange;
  }

  get(namespace: string, name: string): T | undefined {
    return this.#objects.get(keyOf(namespace, name));
  }

  values(): Iterable<T> {
    return this.#objects.values();
  }

  replace(objects: readonly T[]): void {
    this.#objects = new Map(objects.map((one) => [keyOf(one.namespace, one.name), one]));
    this.isLoaded = true;
    this.#onReplace();
  }

  put(object: T): void {
    const { namespace, name, version } = object;
    const before = this.get(namespace, name);
    this.#objects.set(keyOf(namespace, name), object);
    if (!isDeepStrictEqual({ ...before, version }, object)) this.#onChange(object);
  }

  remove(object: T): void {
    this.#objects.delete(keyOf(object.namespace, object.name));
    this.#onChange(object);
  }
}
