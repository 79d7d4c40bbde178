// Notifies the API servers of changes to access grants. This happens in the loop iteration that
// applies the change, before any watcher receives a later change.
import type { Environment } from './environment.ts';

type Context = Pick<Environment, 'registry'>;

export class GrantEvents {
  readonly #node: Context;
  readonly #listeners = new Set<() => void>();
  #notifiedVersion: number;

  constructor(node: Context) {
    this.#node = node;
    this.#notifiedVersion = node.registry.grants.version;
  }

  /** Returns the unsubscribe function. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Called after an entry is applied or a snapshot is installed. */
  poll(): void {
    const { version } = this.#node.registry.grants;
    if (version === this.#notifiedVersion) return;
    this.#notifiedVersion = version;
    for (const listener of this.#listeners) listener();
  }
}
