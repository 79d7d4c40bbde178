// Makes drains wait for Kubernetes. An instance that left rotation counts as in use until its
// EndpointSlice is written and the settle time has passed, because kube-proxy confirms nothing.
import type { ClientRuntime, InstancesInUse } from '../../client/index.ts';
import { ALL_IN_USE, MAX_IN_USE } from '../../shared/model/protocol/instances-in-use.ts';

/** Leaves most of MAX_IN_USE to the other services. */
const MAX_NARROWED = 32;

export class DrainHolds implements InstancesInUse {
  readonly #runtime: Pick<ClientRuntime, 'now'>;
  readonly #settleMs: number;
  /** For each service, the ids that its slices may still list as ready, with a sequence number. */
  readonly #unwritten = new Map<string, Map<string, number>>();
  /** When each written id is released, earliest first. */
  readonly #settling = new Map<string, number>();
  readonly #listeners = new Set<() => void>();
  #sequence = 0;

  constructor(runtime: Pick<ClientRuntime, 'now'>, settleMs: number) {
    this.#runtime = runtime;
    this.#settleMs = settleMs;
  }

  /** Read it before planning the writes, for `markWritten`. */
  get sequence(): number {
    return this.#sequence;
  }

  ids(): readonly string[] {
    const ids = new Set(this.#settling.keys());
    for (const held of this.#unwritten.values()) for (const id of held.keys()) ids.add(id);
    return ids.has(ALL_IN_USE) ? [ALL_IN_USE] : [...ids];
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Call it before the change is acknowledged. A copy `ID@SERVICE` is drained as `ID`. */
  hold(service: string, id: string): void {
    const held = this.#unwritten.getOrInsertComputed(service, () => new Map<string, number>());
    held.set(held.size >= MAX_IN_USE ? ALL_IN_USE : id.replace(/@.*/, ''), ++this.#sequence);
  }

  /** The service's slices no longer list the ids as ready that were held up to `sequence`. */
  markWritten(service: string, sequence: number): void {
    const held = this.#unwritten.get(service);
    for (const [id, heldAt] of held ?? []) {
      if (heldAt > sequence) continue;
      held?.delete(id);
      this.#settling.delete(id);
      this.#settling.set(id, this.#runtime.now() + this.#settleMs);
    }
    if (held?.size === 0) this.#unwritten.delete(service);
  }

  /**
   * For a service whose slices cannot be written. Keeps only its latest ids, because ALL_IN_USE, or
   * a list that is too long, would hold the drains of all other services too.
   */
  narrow(service: string): void {
    const held = this.#unwritten.get(service);
    if (held === undefined) return;
    const { size } = held;
    held.delete(ALL_IN_USE);
    for (const id of [...held.keys()].slice(0, -MAX_NARROWED)) held.delete(id);
    if (held.size < size) for (const listener of this.#listeners) listener();
  }

  /** Releases the ids that have settled. Call it regularly. */
  release(): void {
    const { size } = this.#settling;
    for (const [id, untilMs] of this.#settling) {
      if (untilMs > this.#runtime.now()) break;
      this.#settling.delete(id);
    }
    if (this.#settling.size < size) for (const listener of this.#listeners) listener();
  }
}
