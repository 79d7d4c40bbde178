// The EndpointSlices that this mirror has written, from its watch and the responses to its writes.
import { keyOf, type Slice } from './objects.ts';
import type { Store } from './reflector.ts';

const NONE: ReadonlyMap<string, Slice> = new Map();

export class OwnSlices implements Store<Slice> {
  readonly #slices = new Map<string, Slice>();
  /** By the key of the service, and then by name. */
  readonly #services = new Map<string, Map<string, Slice>>();
  /** For each slice with a write in flight, the highest version that was seen meanwhile. */
  readonly #writing = new Map<string, number>();
  readonly #onChange: (service: string) => void;

  constructor(onChange: (service: string) => void) {
    this.#onChange = onChange;
  }

  /** The keys of the services that have slices. */
  services(): Iterable<string> {
    return this.#services.keys();
  }

  of(service: string): ReadonlyMap<string, Slice> {
    return this.#services.get(service) ?? NONE;
  }

  /** Stores the response to a write, unless the watch has overtaken it, as with a deletion. */
  async putResponse(key: string, response: Promise<Slice>): Promise<Slice> {
    this.#writing.set(key, 0);
    try {
      const slice = await response;
      const isOvertaken = Number(slice.version) < (this.#writing.get(key) ?? 0);
      if (isOvertaken) this.#onChange(keyOf(slice.namespace, slice.service));
      else this.put(slice);
      return slice;
    } finally {
      this.#writing.delete(key);
    }
  }

  replace(slices: readonly Slice[]): void {
    // The list has the effect of a write in flight, or the watch that follows it will.
    for (const key of this.#writing.keys()) this.#writing.set(key, Number.POSITIVE_INFINITY);
    for (const slice of this.#slices.values()) this.remove(slice);
    for (const slice of slices) this.put(slice);
  }

  put(slice: Slice): void {
    const known = this.#slices.get(keyOf(slice.namespace, slice.name));
    if (known?.version === slice.version || this.#isOutdated(slice)) return;
    this.remove(slice);
    const service = keyOf(slice.namespace, slice.service);
    this.#slices.set(keyOf(slice.namespace, slice.name), slice);
    this.#services.set(service, (this.#services.get(service) ?? new Map()).set(slice.name, slice));
    this.#onChange(service);
  }

  remove(slice: Slice): void {
    const key = keyOf(slice.namespace, slice.name);
    const seen = this.#writing.get(key);
    if (seen !== undefined) this.#writing.set(key, Math.max(seen, Number(slice.version)));
    const known = this.#slices.get(key);
    if (known === undefined || this.#isOutdated(slice)) return;
    const service = keyOf(known.namespace, known.service);
    this.#slices.delete(key);
    this.#services.get(service)?.delete(known.name);
    if (this.of(service).size === 0) this.#services.delete(service);
    this.#onChange(service);
  }

  /** The watch may deliver an earlier version after the response to a write. */
  #isOutdated({ namespace, name, version }: Slice): boolean {
    return Number(version) < Number(this.#slices.get(keyOf(namespace, name))?.version);
  }
}
