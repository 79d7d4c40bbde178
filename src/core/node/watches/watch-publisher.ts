// The watch hub: takes each change group from the apply loop and wakes the matching watchers. They
// run in their own time slices, so that no watcher slows down the apply loop or another watcher
// (docs/design/watches-and-drains.md).
import { SetMap } from '../../../shared/lib/set-map.ts';
import { assert } from '../../../shared/lib/assert.ts';
import { anonymousOwner, FairLimit, type Owner } from '../../../shared/scheduling/fair-limit.ts';
import { STALE_AFTER_MS } from '../../../shared/model/protocol/freshness.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import type { SlicedTask } from '../../../shared/scheduling/time-slicing.ts';
import { WORK_CLASSES } from '../../../shared/scheduling/work-classes.ts';
import {
  type LimitUse,
  type RevisionChanges,
  type PinnedRevision,
  type PinScope,
  type Selector,
  WARNING_FRACTION,
} from '../../registry/index.ts';
import { FanOutQuota } from './fan-out-quota.ts';
import { PinnedRevisions } from './pinned-revisions.ts';
import { Subscriptions } from './subscriptions.ts';
import { type WatcherGroup, WatcherGroupIndex } from './watcher-group.ts';
import { type ResumeFrom, Watcher, type WatchSource } from './watch-cursor.ts';
import type {
  RecentChanges,
  ServiceScope,
  Subscriber,
  Subscription,
  WatchCursor,
  WatchHub,
  WatchOpenOptions,
  WatchPublisher,
  WatchUser,
} from '../../ports/watch-hub.ts';
import type { NodeMetrics } from '../../ports/node-metrics.ts';
import { WatchMessages } from './watch-messages.ts';
import { WatchRing } from './watch-ring.ts';
import { decodeResumeToken } from '../../ports/watch-token.ts';
import type { StateHolders } from './holders.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Peers } from '../peers/peers.ts';
import type { Freshness } from '../runtime/freshness.ts';
import type { MembershipView } from '../runtime/membership.ts';

interface Context extends Pick<Environment, 'registry' | 'clock' | 'log' | 'slicer'> {
  readonly peers: Peers;
  readonly holders: StateHolders;
  readonly freshness: Freshness;
  readonly membership: MembershipView;
}

export interface WatchLimits {
  /** The number of changes that the ring buffer keeps. */
  readonly ringChanges: number;
  /** Maximum open watches. Clients share them fairly. */
  readonly maxWatches: number;
  /**
   * Maximum encoded size of a message. A message exceeds it only if one revision alone is larger,
   * because revisions are never split. Default 3 MiB. Full states and merged messages are split at
   * this size or 512 KiB, whichever is less.
   */
  readonly messageOutBytes?: number;
  /**
   * How many matching change groups a watcher may lag after backpressure and still get one message
   * for each. Default 100.
   */
  readonly mergeBehind?: number;
}

/** Limit on the total size of the records that the ring keeps alive. */
const RING_BYTES = 128 * 1024 * 1024;
const DEFAULT_MERGE_BEHIND = 100;
const DEFAULT_MESSAGE_BYTES = 3 * 1024 * 1024;
/**
 * The size of state parts and merged messages. It is below the message size limit, so that a
 * stalled watcher holds well under 1 MiB.
 */
const PART_BYTES = 512 * 1024;
/** Stands in for the view digest of an unrestricted view. */
const NO_VIEW = Buffer.alloc(0);
/**
 * By default, a progress notification follows 3 to 4.9 s after the last message, staggered across
 * connections.
 */
const PROGRESS_AFTER_MS = 3000;
const PROGRESS_JITTER_MS = 900;

export class NodeWatchHub implements WatchHub, WatchPublisher {
  readonly pins: PinnedRevisions;
  readonly #node: Context;
  readonly #limits: WatchLimits;
  readonly #ring: WatchRing;
  readonly #messages: WatchMessages;
  readonly #watcherGroups = new WatcherGroupIndex<Watcher>();
  readonly #subscriptions: Subscriptions;
  readonly #source: WatchSource;
  readonly #slots: FairLimit;
  /** Each watcher, with the function that releases its slot. */
  readonly #watchers = new Map<Watcher, () => void>();
  readonly #users = new Map<WatchUser, Watcher | undefined>();
  readonly #byConnection = new SetMap<object, Watcher>();
  /** Watchers whose resume token is ahead of this node's revision. */
  readonly #waiting = new Set<Watcher>();
  /** Watchers that have something to send. */
  #ready = new Set<Watcher>();
  #endError: RegistryError | undefined;
  /** What the last tick found. Watchers learn of a change at once. */
  #condition = '';
  #definitionChanges: number;
  readonly #definitionListeners = new Set<() => void>();

  /** Starts at the registry's current revision. */
  constructor(node: Context, limits: WatchLimits) {
    this.#node = node;
    this.#limits = limits;
    this.#definitionChanges = node.registry.definitions.changeCount;
    this.#slots = new FairLimit(limits.maxWatches);
    this.#ring = new WatchRing({
      evictedRevision: node.registry.revision,
      maxChanges: limits.ringChanges,
      maxBytes: RING_BYTES,
    });
    this.pins = new PinnedRevisions(this.#ring, node.clock);
    this.#messages = new WatchMessages(node);
    this.#subscriptions = new Subscriptions(node.holders);
    this.#source = {
      node,
      hub: this,
      ring: this.#ring,
      quota: new FanOutQuota(this.#ring),
      messages: this.#messages,
      messageBytes: limits.messageOutBytes ?? DEFAULT_MESSAGE_BYTES,
      partBytes: Math.min(limits.messageOutBytes ?? PART_BYTES, PART_BYTES),
      mergeBehind: limits.mergeBehind ?? DEFAULT_MERGE_BEHIND,
    };
  }

  nearLimits(): readonly LimitUse[] {
    const { maxWatches: max } = this.#limits;
    if (this.count < WARNING_FRACTION * max) return [];
    const { name: owner = '', total: used = 0 } = this.#slots.largestTeam() ?? {};
    return [{ resource: 'watches', total: this.count, max, owner, used }];
  }

  get count(): number {
    return this.#slots.total;
  }

  get lag(): NodeMetrics['watches'] {
    let behind = 0;
    let lagRevisions = 0;
    for (const { lag } of this.#watchers.keys()) {
      if (lag === undefined) continue;
      behind++;
      lagRevisions = Math.max(lagRevisions, lag);
    }
    return { behind, lagRevisions };
  }

  get recent(): RecentChanges {
    return this.#ring;
  }

  open(options: WatchOpenOptions): WatchCursor {
    const { selector, resumeToken, format, sink, acknowledges, progressMs } = options;
    if (this.#endError !== undefined) throw this.#endError;
    const resumeAt = this.#resumeAt(resumeToken, selector);
    const release = this.reserve(
      options.owner ?? anonymousOwner(),
      (error) => watcher.end(error),
      options.user,
    );
    // After the reservation, which may evict the group's last watcher.
    const watcherGroup = this.#watcherGroups.groupFor(selector, this.#ring.last);
    const watcher: Watcher = new Watcher({
      source: this.#source,
      watcherGroup,
      format,
      sink,
      user: options.user,
      resumeAt,
      progressMs,
      hasForeignState: resumeToken !== '' && resumeAt === undefined,
    });
    if (options.user !== undefined) this.#users.set(options.user, watcher);
    const { connection = watcher } = options;
    this.#byConnection.add(connection, watcher);
    this.#watchers.set(watcher, () => {
      release();
      this.#byConnection.delete(connection, watcher);
    });
    if (acknowledges) this.#node.holders.joined(watcher);
    this.#watcherGroups.join(watcherGroup, watcher);
    // A resume token does not record which call policies the client has.
    if (resumeAt !== undefined && this.#definitionChanges > 0) watcher.requestPolicies();
    if (watcher.waiting) this.#waiting.add(watcher);
    else this.schedule(watcher);
    return watcher;
  }

  reserve(owner: Owner, evict: (error: RegistryError) => void, user?: WatchUser): () => void {
    const claim = { owner, evict: () => evict(this.#limitError()) };
    if (!this.#slots.acquire(claim)) throw this.#limitError();
    if (user !== undefined) this.#users.set(user, undefined);
    return () => {
      this.#slots.release(claim);
      if (user !== undefined) this.#users.delete(user);
    };
  }

  /** The open watches, blocking queries and xDS streams. Only a watch has a `Watcher`. */
  watchUsers(): readonly (readonly [WatchUser, Watcher | undefined])[] {
    return [...this.#users];
  }

  #limitError(): RegistryError {
    const message = `too many watches on this node, limit ${this.#limits.maxWatches}`;
    return new RegistryError('resourceExhausted', message, { retryAfterMs: 1000 });
  }

  subscribe(scope: ServiceScope, subscriber: Subscriber): Subscription {
    return this.#subscriptions.subscribe(scope, subscriber);
  }

  onDefinitionChange(listener: () => void): () => void {
    this.#definitionListeners.add(listener);
    return () => this.#definitionListeners.delete(listener);
  }

  changesAbove(revision: Revision): Iterable<RevisionChanges> | undefined {
    return this.#ring.above(revision);
  }

  pin(revision: Revision, scope: PinScope): PinnedRevision | undefined {
    return this.pins.pin(revision, scope);
  }

  publish(group: RevisionChanges): void {
    this.#ring.push(group);
    this.#subscriptions.publish(group);
    for (const watcherGroup of this.#watcherGroups.candidates(group)) {
      if (!this.#messages.matches(watcherGroup, group)) continue;
      watcherGroup.matches.add(group.revision);
      for (const watcher of watcherGroup.watchers) watcher.onMatch(group.revision);
    }
    for (const watcher of this.#waiting) {
      watcher.onRevision(group.revision);
      if (!watcher.waiting) this.#waiting.delete(watcher);
    }
    this.#node.holders.changed();
  }

  restart(): void {
    const { revision } = this.#node.registry;
    if (revision === this.#ring.last) return;
    this.#ring.restart(revision);
    this.#subscriptions.reset();
    this.#messages.clear();
    for (const watcher of this.#watchers.keys()) watcher.restart();
    for (const watcher of this.#waiting) if (!watcher.waiting) this.#waiting.delete(watcher);
    this.#node.holders.changed();
  }

  tick(nowMs: number): void {
    this.pins.evict();
    this.#messages.dropPuts();
    this.#pollDefinitions();
    const { ageMs, membershipIndex } = this.#messages.restamp();
    const condition = `${ageMs > STALE_AFTER_MS} ${membershipIndex}`;
    const hasChanged = condition !== this.#condition;
    this.#condition = condition;
    let index = 0;
    for (const connection of this.#byConnection.keys()) {
      const watchers = this.#byConnection.get(connection);
      const usualMs = PROGRESS_AFTER_MS + ((index++ * 37) % PROGRESS_JITTER_MS);
      let isDue = false;
      for (const watcher of watchers) {
        const { progressMs } = watcher;
        const idleMs = progressMs === undefined ? usualMs : hasChanged ? 0 : progressMs;
        if (watcher.requestProgress(nowMs, idleMs)) isDue = true;
      }
      if (!isDue) continue;
      // The others send theirs early, so that the connection's messages share one socket write.
      for (const watcher of watchers)
        watcher.requestProgress(nowMs, (watcher.progressMs ?? usualMs) / 2);
    }
  }

  #pollDefinitions(): void {
    const { changeCount } = this.#node.registry.definitions;
    if (changeCount === this.#definitionChanges) return;
    this.#definitionChanges = changeCount;
    for (const watcher of this.#watchers.keys()) watcher.requestPolicies();
    for (const listener of this.#definitionListeners) listener();
  }

  endAll(error: RegistryError): void {
    this.#endError = error;
    this.endOpen(error);
  }

  /** Like `endAll`, but later watches are accepted. */
  endOpen(error: RegistryError): void {
    for (const watcher of this.#watchers.keys()) watcher.end(error);
  }

  /**
   * The position in a resume token, or undefined if it is empty or from another cluster. Throws if
   * it is invalid.
   */
  #resumeAt(token: string, selector: Selector): ResumeFrom | undefined {
    if (token === '') return undefined;
    const watcherGroup = this.#watcherGroups.groupFor(selector, this.#ring.last);
    const point = decodeResumeToken(token, watcherGroup.digest);
    // Another cluster's revisions mean nothing here.
    if (point.clusterUuid !== this.#node.peers.clusterUuid) return undefined;
    // If the visible scope has changed, the watcher needs a full state before any changes.
    const isSameView =
      Buffer.compare(point.viewDigest ?? NO_VIEW, watcherGroup.viewDigest ?? NO_VIEW) === 0;
    return { revision: point.revision, more: point.more || !isSameView };
  }

  /** Schedules the watcher's `pump` for a later iteration. */
  schedule(watcher: Watcher): void {
    // Otherwise the task is scheduled or running.
    if (this.#ready.add(watcher).size === 1)
      this.#node.slicer.schedule(this.#pumpReady, 'fan_out', () => this.#ready.size);
  }

  /** Moves a watcher whose visible scope has changed to its new group. */
  move(watcher: Watcher, selector: Selector): WatcherGroup<Watcher> {
    this.#watcherGroups.leave(watcher.watcherGroup, watcher);
    const watcherGroup = this.#watcherGroups.groupFor(selector, this.#ring.last);
    this.#watcherGroups.join(watcherGroup, watcher);
    return watcherGroup;
  }

  /** Removes a closed watcher. */
  leave(watcher: Watcher): void {
    this.#watchers.get(watcher)?.();
    this.#watchers.delete(watcher);
    this.#waiting.delete(watcher);
    this.#ready.delete(watcher);
    this.#watcherGroups.leave(watcher.watcherGroup, watcher);
  }

  readonly #pumpReady: SlicedTask = (shouldYield) => {
    const isUpToDate = this.#node.registry.revision === this.#ring.last;
    assert(isUpToDate, 'every applied change is published in the same event loop iteration');
    this.#messages.restamp();
    const { quota } = this.#source;
    quota.renew();
    const { isInputLate } = this.#node.slicer;
    const isOver = (): boolean => (isInputLate || quota.isSpent) && shouldYield();
    let pumped = 0;
    for (const watcher of this.#ready) {
      if (pumped++ === WORK_CLASSES.fan_out.limit) break;
      // Round robin: a watcher with more to send goes to the back of the queue.
      this.#ready.delete(watcher);
      if (watcher.pump(isOver)) this.#ready.add(watcher);
      if (isOver()) break;
    }
    return this.#ready.size > 0;
  };
}
