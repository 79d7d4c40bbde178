// Groups watchers by selector, and finds the groups that a change may affect.
import type { RevisionChanges, Selector } from '../../registry/index.ts';
import { canonicalSelector } from '../../registry/index.ts';
import { digestOf, selectorDigest } from '../../ports/watch-token.ts';
import { MatchLog } from './match-log.ts';
import { ServiceIndex } from './service-index.ts';

/** All watchers (`R`) with the same selector. They share encoded messages. */
export interface WatcherGroup<R> {
  readonly selector: Selector;
  /** The selector's canonical text, which identifies the group. */
  readonly canonical: string;
  /** The digest of the selector as the client requested it, without the view. */
  readonly digest: Uint8Array;
  /** The digest of the view (the services that the client may read); undefined if unrestricted. */
  readonly viewDigest: Uint8Array | undefined;
  readonly watchers: Set<R>;
  readonly matches: MatchLog;
}

export class WatcherGroupIndex<R> {
  readonly #byCanonical = new Map<string, WatcherGroup<R>>();
  readonly #byService = new ServiceIndex<WatcherGroup<R>>();

  /** Returns the selector's group, or a new one if there is none. `join` adds a watcher to it. */
  groupFor(selector: Selector, lastRevision: number): WatcherGroup<R> {
    const canonical = canonicalSelector(selector);
    const known = this.#byCanonical.get(canonical);
    if (known !== undefined) return known;
    const { view } = selector;
    return {
      selector,
      canonical,
      digest: selectorDigest(selector),
      viewDigest: view && digestOf(view.key),
      watchers: new Set<R>(),
      matches: new MatchLog(lastRevision + 1),
    };
  }

  join(watcherGroup: WatcherGroup<R>, watcher: R): void {
    watcherGroup.watchers.add(watcher);
    if (this.#byCanonical.has(watcherGroup.canonical)) return;
    this.#byCanonical.set(watcherGroup.canonical, watcherGroup);
    this.#byService.add(watcherGroup.selector, watcherGroup);
  }

  leave(watcherGroup: WatcherGroup<R>, watcher: R): void {
    watcherGroup.watchers.delete(watcher);
    if (watcherGroup.watchers.size > 0) return;
    this.#byCanonical.delete(watcherGroup.canonical);
    this.#byService.delete(watcherGroup.selector, watcherGroup);
  }

  /**
   * The watcher groups of the services in this change group: a superset of the watcher groups that
   * match it.
   */
  candidates(group: RevisionChanges): Set<WatcherGroup<R>> {
    const found = new Set<WatcherGroup<R>>();
    if (this.#byService.isEmpty) return found;
    const collect = (watcherGroup: WatcherGroup<R>): void => void found.add(watcherGroup);
    for (const { before, after } of group.changes) {
      if (before !== undefined) this.#byService.forEach(before, collect);
      if (after !== undefined && after.serviceName !== before?.serviceName) {
        this.#byService.forEach(after, collect);
      }
    }
    return found;
  }
}
