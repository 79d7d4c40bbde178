// Tracks which Services have a ready endpoint that no mirror wrote, such as a pod. Such an endpoint
// outranks a last resort.
import { SetMap } from '../../shared/lib/set-map.ts';
import type { Backend, Backends } from './backend.ts';
import { keyOf, type Slice } from './objects.ts';
import type { Store } from './reflector.ts';

export class OtherEndpoints implements Store<Slice> {
  /** The service of each slice that has a ready endpoint, and the reverse. Both hold keys. */
  readonly #services = new Map<string, string>();
  readonly #slices = new SetMap<string, string>();
  readonly #onChange: (service: string) => void;

  constructor(onChange: (service: string) => void) {
    this.#onChange = onChange;
  }

  /** Takes the last resorts out of rotation if the Service has another ready endpoint. */
  rank(service: string, backends: Backends): Backends {
    const [readySlice] = this.#slices.get(service);
    if (readySlice === undefined) return backends;
    let ranked: Map<string, Backend> | undefined;
    for (const [id, backend] of backends) {
      if (backend.isLastResort !== true) continue;
      ranked ??= new Map(backends);
      ranked.set(id, { ...backend, state: 'notReady' });
    }
    return ranked ?? backends;
  }

  replace(slices: readonly Slice[]): void {
    for (const slice of this.#services.keys()) this.#set(slice, undefined);
    for (const slice of slices) this.put(slice);
  }

  put({ namespace, name, service, endpoints }: Slice): void {
    const isReady = endpoints.some(({ state }) => state === 'ready');
    this.#set(keyOf(namespace, name), isReady ? keyOf(namespace, service) : undefined);
  }

  remove({ namespace, name }: Slice): void {
    this.#set(keyOf(namespace, name), undefined);
  }

  #set(slice: string, service: string | undefined): void {
    const before = this.#services.get(slice);
    if (before === service) return;
    if (before !== undefined) {
      this.#services.delete(slice);
      this.#slices.delete(before, slice);
      this.#onChange(before);
    }
    if (service === undefined) return;
    this.#services.set(slice, service);
    this.#slices.add(service, slice);
    this.#onChange(service);
  }
}
