// Applies the RemovalGuard to the endpoints of one imported Service that a snapshot does not list.
import { RemovalGuard } from '../mirror/removal-guard.ts';
import type { Backends } from './backend.ts';
import type { Slice } from './objects.ts';

export class HeldEndpoints {
  /** Empty once the hold has ended. */
  readonly addresses = new Set<string>();
  readonly #guard = new RemovalGuard('Rollcall');

  constructor(slices: ReadonlyMap<string, Slice>) {
    for (const { endpoints } of slices.values()) {
      for (const { address } of endpoints) this.addresses.add(address);
    }
  }

  /** Releases the addresses that have an instance. Returns why the others are held, or ''. */
  update(backends: Backends): string {
    for (const { address } of backends.values()) this.addresses.delete(address);
    const { size } = this.addresses;
    // A Service of any size is kept from becoming empty: it has no other endpoint to prefer.
    this.#guard.update(size, size + backends.size, backends.size === 0 ? 1 : undefined);
    if (!this.#guard.isEngaged) this.addresses.clear();
    return this.#guard.problem;
  }
}
