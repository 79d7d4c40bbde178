// Pins revisions, so that a query can read one consistent state across loop iterations. An undo
// overlay holds the earlier records of the instances that have changed since a revision. It is
// built once per revision and scope, extended from the ring buffer of recent changes, and shared by
// all pages and queries.
import { nextRevision, type Revision } from '../../../shared/lib/ids.ts';
import { RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import {
  isInScope,
  UndoOverlay,
  type PinnedRevision,
  type PinScope,
} from '../../registry/index.ts';
import type { WatchRing } from './watch-ring.ts';

interface Overlay {
  readonly undo: UndoOverlay;
  /** The overlay covers the changes up to this revision. */
  upTo: Revision;
  usedAtMs: number;
}

/** Limits of the cache. A running query keeps an evicted overlay until it ends. */
const MAX_OVERLAYS = 32;
const MAX_INSTANCES = 200_000;
const MAX_IDLE_MS = 10_000;
const STEP_CHANGES = 256;

const keyOf = (at: Revision, { namespace, services, instanceId, view }: PinScope): string =>
  JSON.stringify([at, namespace, services, instanceId, view?.key]);

export class PinnedRevisions {
  readonly #ring: WatchRing;
  readonly #clock: { now(): number };
  /** Least recently used first. */
  readonly #overlays = new Map<string, Overlay>();

  constructor(ring: WatchRing, clock: { now(): number }) {
    this.#ring = ring;
    this.#clock = clock;
  }

  /** Pins the revision `at`. Returns undefined if it is outside the ring buffer's range. */
  pin(at: Revision, scope: PinScope): PinnedRevision | undefined {
    const ring = this.#ring;
    return at < ring.evictedRevision || at > ring.last
      ? undefined
      : this.#pinned(at, scope, undefined);
  }

  /** Pins `at` with a cached overlay, if a usable one exists. `at` may be older than the ring. */
  cached(at: Revision, scope: PinScope): PinnedRevision | undefined {
    const overlay = this.#overlays.get(keyOf(at, scope));
    const isUsable = overlay !== undefined && overlay.upTo >= this.#ring.evictedRevision;
    return isUsable ? this.#pinned(at, scope, this.#touch(keyOf(at, scope), overlay)) : undefined;
  }

  /** Takes over an overlay that was built from the journal and covers the changes up to `upTo`. */
  adopt(at: Revision, scope: PinScope, undo: UndoOverlay, upTo: Revision): PinnedRevision {
    return this.#pinned(at, scope, this.#touch(keyOf(at, scope), { undo, upTo, usedAtMs: 0 }));
  }

  /**
   * Drops overlays that are idle or exceed the limits. The most recently used overlay is exempt
   * from the size limit.
   */
  evict(): void {
    let instances = 0;
    for (const { undo } of this.#overlays.values()) instances += undo.size;
    const idleSinceMs = this.#clock.now() - MAX_IDLE_MS;
    for (const [key, { undo, usedAtMs }] of this.#overlays) {
      const { size } = this.#overlays;
      const isFull = size > MAX_OVERLAYS || (instances > MAX_INSTANCES && size > 1);
      if (!isFull && usedAtMs > idleSinceMs) return;
      this.#overlays.delete(key);
      instances -= undo.size;
    }
  }

  #pinned(at: Revision, scope: PinScope, known: Overlay | undefined): PinnedRevision {
    let overlay = known;
    const find = (): Overlay | undefined => {
      // Most queries end before anything changes, and never need an overlay.
      if (overlay !== undefined || this.#ring.last === at) return overlay;
      const key = keyOf(at, scope);
      overlay = this.#touch(
        key,
        this.#overlays.get(key) ?? { undo: new UndoOverlay(), upTo: at, usedAtMs: 0 },
      );
      return overlay;
    };
    return { undoOverlay: () => catchUp(this.#ring, find(), scope) };
  }

  #touch(key: string, overlay: Overlay): Overlay {
    overlay.usedAtMs = this.#clock.now();
    this.#overlays.delete(key);
    this.#overlays.set(key, overlay);
    this.evict();
    return overlay;
  }
}

/**
 * Extends the overlay to the ring's last revision. Several queries may run this concurrently on one
 * overlay, because progress is stored in the overlay.
 */
function* catchUp(
  ring: WatchRing,
  overlay: Overlay | undefined,
  scope: PinScope,
): Steps<UndoOverlay | undefined> {
  if (overlay === undefined) return undefined;
  for (let cost = 0; overlay.upTo < ring.last;) {
    const group = ring.at(nextRevision(overlay.upTo));
    if (group === undefined) {
      throw new RegistryError('behind', 'too much changed while the revision was read: retry');
    }
    for (const change of group.changes) {
      const { before, after } = change;
      const inScope = (before && isInScope(scope, before)) || (after && isInScope(scope, after));
      if (inScope === true) overlay.undo.add(change);
    }
    overlay.upTo = group.revision;
    cost += group.changes.length;
    if (cost < STEP_CHANGES || overlay.upTo === ring.last) continue;
    yield cost;
    cost = 0;
  }
  return overlay.undo;
}
