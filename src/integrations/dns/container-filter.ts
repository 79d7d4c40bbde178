// Leaves stopped containers out of a service's answers before the log does. A connection attempt to
// a free address is retransmitted, and then reaches the next container there
// (docs/design/health.md).
import type { ContainerEvidence } from '../../core/ports/container-evidence.ts';

/** Queries within this time share their lookups. */
const MIN_VALID_MS = 10;
/** Limits the rate of lookups for a larger service. */
const VALID_MS_PER_CONTAINER = 2;
const CONCURRENCY = 32;

export class ContainerFilter {
  /** For the id of each healthy container, whether the last lookup found it gone. */
  readonly isGone = new Map<string, boolean>();
  #isFresh = false;

  /** Resolves with the ids whose result has changed. */
  async refresh(evidence: ContainerEvidence, namespace: string): Promise<readonly string[]> {
    const changed: string[] = [];
    const ids = this.isGone.keys();
    const work = async (): Promise<void> => {
      for (const id of ids) {
        const isGone = await evidence.isGone(namespace, id);
        if (this.isGone.get(id) !== !isGone) continue;
        this.isGone.set(id, isGone);
        changed.push(id);
      }
    };
    await Promise.all(Array.from({ length: Math.min(CONCURRENCY, this.isGone.size) }, work));
    this.#isFresh = true;
    return changed;
  }

  /** See `ServiceDelta.validMs`. Only the version that follows a refresh may be served. */
  takeValidMs(): number | undefined {
    const [{ size }, isFresh] = [this.isGone, this.#isFresh];
    this.#isFresh = false;
    if (size === 0) return undefined;
    return isFresh ? Math.max(MIN_VALID_MS, size * VALID_MS_PER_CONTAINER) : 0;
  }
}
