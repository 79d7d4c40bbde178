// One watcher: a cursor into the ring, with no queue of its own. It reads only as fast as its sink
// accepts (backpressure). A lagging watcher gets merged messages, and one that has fallen out of
// the ring gets a new full state (guarantees G5, G17).
import { nextRevision, type Revision, revision } from '../../../shared/lib/ids.ts';
import type { RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import type {
  RevisionChanges,
  ListPosition,
  Selector,
  View,
  PinnedRevision,
  PinScope,
} from '../../registry/index.ts';
import type { StateHolder, StateHolders } from './holders.ts';
import { AckTracker, UNKNOWN_STATE } from './ack-tracker.ts';
import type { FanOutQuota } from './fan-out-quota.ts';
import type { WatcherGroup } from './watcher-group.ts';
import type { WatchCursor, WatchFormat, WatchSink, WatchUser } from '../../ports/watch-hub.ts';
import type { WatchMessages } from './watch-messages.ts';
import { mergeGroups, projectChange } from './watch-projection.ts';
import type { WatchRing } from './watch-ring.ts';
import { pinState, readStatePart, runUntilClosed } from './watch-state.ts';
import type { Environment } from '../runtime/environment.ts';

/** The parts of the hub that a watcher uses. */
export interface WatchSource {
  readonly node: Pick<Environment, 'registry' | 'clock' | 'log' | 'slicer'> & {
    readonly holders: StateHolders;
  };
  readonly hub: {
    schedule(watcher: Watcher): void;
    leave(watcher: Watcher): void;
    move(watcher: Watcher, selector: Selector): WatcherGroup<Watcher>;
    pin(revision: Revision, scope: PinScope): PinnedRevision | undefined;
  };
  readonly ring: WatchRing;
  readonly quota: FanOutQuota;
  readonly messages: WatchMessages;
  /** Size limit in bytes of any message. */
  readonly messageBytes: number;
  /** Target size in bytes of a message that can be split: a state part or a merged message. */
  readonly partBytes: number;
  /** How many matching change groups a watcher may lag after backpressure before merging starts. */
  readonly mergeBehind: number;
}

type Position =
  /**
   * The resume token is ahead of this node. Nothing is sent until this node has applied `until`.
   */
  | { readonly kind: 'waiting'; readonly until: ResumeFrom }
  /** The watcher needs the full state, which is read once the sink has capacity. */
  | { readonly kind: 'needsState' }
  /** The full state at revision `at` is being sent, and was sent up to and including `after`. */
  | { readonly kind: 'resetting'; readonly at: Revision; readonly after: ListPosition }
  /** Everything below `from` was sent or did not match. */
  | { readonly kind: 'behind'; readonly from: Revision }
  /** Everything up to the ring's last revision was sent or did not match. */
  | { readonly kind: 'current' };

/** The position stored in a valid resume token from this cluster. */
export interface ResumeFrom {
  readonly revision: Revision;
  /**
   * Only part of the state at `revision` was sent, so the watcher needs a full state at that
   * revision or a later one.
   */
  readonly more: boolean;
}

export interface WatcherOptions {
  readonly source: WatchSource;
  readonly watcherGroup: WatcherGroup<Watcher>;
  readonly format: WatchFormat;
  readonly sink: WatchSink;
  readonly user: WatchUser | undefined;
  /** If undefined, the watch starts with the full state. */
  readonly resumeAt: ResumeFrom | undefined;
  /**
   * The resume token is from another cluster. The watcher uses that cluster's state until it
   * receives a full state.
   */
  readonly hasForeignState: boolean;
  /** See WatchOpenOptions. */
  readonly progressMs: number | undefined;
}

/** Limits one watcher's time slice, so that a long backlog does not block the event loop. */
const MESSAGES_PER_SLICE = 32;
/** Changes that one merged message covers. */
const MERGED_CHANGES = 8192;

export class Watcher implements WatchCursor, StateHolder {
  inUse: ReadonlySet<string> | undefined;
  behindSinceMs = Number.POSITIVE_INFINITY;
  readonly user: WatchUser | undefined;
  readonly progressMs: number | undefined;
  #isProgressDue: boolean;
  /** Keeps a progress notification due, because messages with changes have no call policies. */
  #arePoliciesDue = false;
  #watcherGroup: WatcherGroup<Watcher>;
  readonly #source: WatchSource;
  #format: WatchFormat;
  readonly #sink: WatchSink;
  #position: Position;
  /**
   * Changes up to this revision are not merged, because a resumed watcher expects every change that
   * it missed.
   */
  #noMergeUntil: Revision = revision(0);
  #blocked = false;
  /** Set when backpressure left the watcher behind, cleared once it has caught up. */
  #wasBlocked = false;
  /** The watcher lags, and gets merged messages until it has caught up. */
  #merging = false;
  /** The number of unsent matching change groups up to `upTo`. Determines when merging starts. */
  #backlog = { upTo: revision(0), groups: 0 };
  /** True while a part of the state is being read incrementally. */
  #isReading = false;
  #closed = false;
  #lastSentMs: number;
  #sentRevision: Revision = revision(0);
  readonly #acks: AckTracker;
  /**
   * The selector from before the visible scope changed. The client may use instances that it
   * matched until the client acknowledges revision `until`.
   */
  #oldSelector: { readonly selector: Selector; until: Revision | undefined } | undefined;

  constructor(options: WatcherOptions) {
    const { resumeAt, hasForeignState } = options;
    const isUnknown = hasForeignState || resumeAt?.more === true;
    this.#acks = new AckTracker(isUnknown ? UNKNOWN_STATE : resumeAt?.revision);
    this.progressMs = options.progressMs;
    this.#isProgressDue = options.progressMs !== undefined;
    this.#watcherGroup = options.watcherGroup;
    this.#source = options.source;
    this.#format = options.format;
    this.#sink = options.sink;
    this.user = options.user;
    this.#lastSentMs = options.source.node.clock.now();
    this.#position = this.#startPosition(resumeAt);
  }

  get watcherGroup(): WatcherGroup<Watcher> {
    return this.#watcherGroup;
  }

  get selector(): Selector {
    return this.#oldSelector?.selector ?? this.#watcherGroup.selector;
  }

  get oldestRevisionInUse(): number {
    return this.#acks.oldestInUse(this.#sentUpTo);
  }

  /** All matching changes up to this revision were sent; 0 if the watcher needs the full state. */
  get #sentUpTo(): number {
    if (this.#position.kind === 'current') return this.#source.ring.last;
    return this.#position.kind === 'behind' ? this.#position.from - 1 : 0;
  }

  /** Revisions since the first unsent match, limited to the ring; undefined if there is none. */
  get lag(): number | undefined {
    const { kind } = this.#position;
    if (kind === 'current' || kind === 'waiting') return undefined;
    const { ring } = this.#source;
    return ring.last - Math.max(ring.evictedRevision, this.#sentUpTo);
  }

  get waiting(): boolean {
    return this.#position.kind === 'waiting';
  }

  drained(): void {
    if (!this.#blocked || this.#closed) return;
    this.#blocked = false;
    // A watcher that missed nothing while blocked does not count as lagging.
    this.#wasBlocked = this.#position.kind === 'behind';
    this.#source.hub.schedule(this);
  }

  acknowledge(acknowledged: Revision, inUse: readonly string[] = []): void {
    const { holders } = this.#source.node;
    const before = this.inUse;
    this.inUse = inUse.length === 0 ? undefined : new Set(inUse);
    if (inUse.some((id) => before?.has(id) !== true)) holders.onInUseAdded(this);
    // Revision 0 acknowledges nothing.
    if (acknowledged > 0 && acknowledged <= this.#sentRevision) {
      const oldest = this.oldestRevisionInUse;
      this.#acks.acknowledged(acknowledged);
      // Only the time of the last message is kept, so after some progress the lag is a lower bound.
      if (!this.#acks.isOutstanding) this.behindSinceMs = Number.POSITIVE_INFINITY;
      else if (acknowledged > oldest) this.behindSinceMs = this.#lastSentMs;
      const { until } = this.#oldSelector ?? {};
      if (until !== undefined && acknowledged >= until) this.#oldSelector = undefined;
    }
    holders.changed();
  }

  setView(view: View | undefined): void {
    const { selector } = this.#watcherGroup;
    if (this.#closed || selector.view?.key === view?.key) return;
    this.#oldSelector = { selector: this.selector, until: undefined };
    this.#watcherGroup = this.#source.hub.move(this, { ...selector, view });
    if (this.#position.kind === 'waiting') {
      this.#position = { kind: 'waiting', until: { ...this.#position.until, more: true } };
    } else this.restart();
  }

  setFormat(format: WatchFormat): void {
    this.#format = format;
  }

  stopAcking(): void {
    this.#source.node.holders.ended(this);
  }

  close(how?: 'broken'): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#acks.closed(this.#sentUpTo);
    const { holders } = this.#source.node;
    if (how === 'broken') holders.broken(this);
    else holders.ended(this);
    this.#source.hub.leave(this);
  }

  /** Called by the hub to end the watch with an error. */
  end(error: RegistryError): void {
    if (this.#closed) return;
    this.close('broken');
    this.#guarded(() => this.#sink.end(error));
  }

  /** Called when the ring's last group, at revision `last`, matches this watcher's selector. */
  onMatch(last: Revision): void {
    if (this.#position.kind !== 'current') return;
    this.#position = { kind: 'behind', from: last };
    if (!this.#blocked) this.#source.hub.schedule(this);
  }

  /**
   * The node has applied up to `last`. Wakes a watcher whose resume token was ahead of the node.
   */
  onRevision(last: Revision): void {
    if (this.#position.kind !== 'waiting' || this.#position.until.revision > last) return;
    this.#position = this.#startPosition(this.#position.until);
    this.#source.hub.schedule(this);
  }

  /**
   * The ring was reset, so the changes since the last message are unavailable. A watcher waiting
   * for a future revision keeps waiting, so that its state never goes back (guarantee G11).
   */
  restart(): void {
    this.#noMergeUntil = revision(0);
    if (this.#position.kind === 'waiting') return this.onRevision(this.#source.ring.last);
    this.#position = { kind: 'needsState' };
    if (!this.#blocked) this.#source.hub.schedule(this);
  }

  /** Schedules a progress notification if the watcher is current and was idle for `idleMs`. */
  requestProgress(nowMs: number, idleMs: number): boolean {
    if (this.#position.kind !== 'current' || this.#blocked) return false;
    if (nowMs - this.#lastSentMs < idleMs) return false;
    this.#isProgressDue = true;
    this.#source.hub.schedule(this);
    return true;
  }

  /** Schedules a progress notification for its call policies, even if the watcher is never idle. */
  requestPolicies(): void {
    if (this.progressMs === undefined || this.selector.services.length === 0) return;
    this.#isProgressDue = this.#arePoliciesDue = true;
    this.#source.hub.schedule(this);
  }

  /** Sends until the sink is full or the time slice ends. Returns true if there is more to send. */
  pump(isSliceOver: () => boolean): boolean {
    for (let sent = 0; sent < MESSAGES_PER_SLICE; sent++) {
      if (this.#closed || this.#blocked || this.#isReading || !this.#step()) return false;
      // The hub checks the time after each watcher, so a single message needs no check here.
      if (this.#position.kind !== 'current' && isSliceOver()) break;
    }
    return true;
  }

  #startPosition(resumeAt: ResumeFrom | undefined): Position {
    const { ring } = this.#source;
    if (resumeAt === undefined || resumeAt.revision < ring.evictedRevision)
      return { kind: 'needsState' };
    if (resumeAt.revision > ring.last) return { kind: 'waiting', until: resumeAt };
    if (resumeAt.more) return { kind: 'needsState' };
    this.#noMergeUntil = ring.last;
    return this.#after(resumeAt.revision);
  }

  #after(sent: Revision): Position {
    if (sent < this.#source.ring.last) return { kind: 'behind', from: nextRevision(sent) };
    this.#wasBlocked = false;
    this.#merging = false;
    return { kind: 'current' };
  }

  /** Sends up to one message. Returns false if nothing more can be done now. */
  #step(): boolean {
    const { ring } = this.#source;
    if (this.#position.kind === 'behind' && this.#position.from <= ring.evictedRevision) {
      this.#position = { kind: 'needsState' };
    }
    switch (this.#position.kind) {
      case 'waiting':
        return false;
      case 'current':
        if (this.#isProgressDue) this.#sendProgress();
        return false;
      case 'needsState':
      case 'resetting':
        this.#isReading = true;
        runUntilClosed(this.#source.node.slicer, this.#sendState(), () => this.#closed);
        return false;
      case 'behind':
        return this.#sendChanges(this.#position.from);
    }
  }

  #sendProgress(): void {
    const { ring, messages } = this.#source;
    this.#arePoliciesDue = false;
    const rules = messages.serviceRules(this.#watcherGroup);
    const header = { revision: ring.last, reset: false, more: false, ...rules };
    this.#send(messages.encode(this.#watcherGroup, this.#format, [], header), ring.last);
  }

  /** Sends the next part of the state, or starts over if its revision has left the ring. */
  *#sendState(): Steps<void> {
    const [source, position, format] = [this.#source, this.#position, this.#format];
    if (this.#closed) return;
    const state = pinState(source, this.#watcherGroup, 'at' in position ? position : undefined);
    const { at } = state;
    // From here on a drain must wait for this watcher: it is about to receive instances as of `at`.
    this.#acks.sent(this.#sentUpTo, at, false);
    const part = yield* readStatePart(source, this.#watcherGroup, format, state);
    this.#isReading = false;
    if (this.#closed) return;
    source.hub.schedule(this);
    // Meanwhile the ring may have been replaced, or the principal's permissions changed.
    if (part === undefined || this.#position !== position || this.#format !== format) return;
    const { message, more, last } = part;
    this.#acks.sent(this.#sentUpTo, at, !more);
    if (more && last !== undefined) {
      this.#position = { kind: 'resetting', at, after: last };
      // A partial state cannot be acknowledged, so the sent revision does not advance.
      this.#send(message, this.#sentRevision);
    } else {
      this.#position = this.#after(at);
      if (this.#oldSelector !== undefined) this.#oldSelector.until ??= at;
      this.#send(message, at);
    }
  }

  #sendChanges(from: Revision): boolean {
    const { ring, quota, messages, mergeBehind } = this.#source;
    if (this.#wasBlocked && !this.#merging && from > this.#noMergeUntil) {
      if (!this.#countBacklog(from)) return true;
      this.#merging = this.#backlog.groups > mergeBehind;
    }
    if (this.#merging) return this.#sendMerged(from);
    let upTo = revision(Math.min(this.#watcherGroup.matches.next(from) - 1, ring.last));
    for (const group of quota.readGroups(nextRevision(upTo))) {
      if (this.#resetIfOversized(group)) return true;
      upTo = group.revision;
      const message = messages.messageFor(this.#watcherGroup, this.#format, group);
      if (message === undefined) continue;
      if (upTo <= this.#backlog.upTo) this.#backlog.groups--;
      this.#acks.sent(this.#sentUpTo, upTo, true);
      this.#position = this.#after(upTo);
      this.#send(message, upTo);
      return true;
    }
    this.#position = this.#after(upTo);
    return this.#position.kind === 'behind' || this.#isProgressDue;
  }

  #resetIfOversized(group: RevisionChanges): boolean {
    const { messages, messageBytes } = this.#source;
    if (!messages.isOversized(this.#watcherGroup, group, messageBytes)) return false;
    this.#position = { kind: 'needsState' };
    return true;
  }

  #sendMerged(from: Revision): boolean {
    const { ring, quota, messages, partBytes } = this.#source;
    const first = ring.at(from);
    if (first !== undefined && this.#resetIfOversized(first)) return true;
    const { selector } = this.#watcherGroup;
    const merged = mergeGroups(selector, quota.readGroups(from, MERGED_CHANGES), partBytes);
    if (merged === undefined) return false;
    const changes = merged.changes.flatMap((change) => projectChange(selector, change));
    const sentUpTo = this.#sentUpTo;
    this.#position = this.#after(merged.upTo);
    // Instances that were added and removed again leave nothing to send.
    if (changes.length === 0 || merged.revision === undefined) {
      return this.#position.kind === 'behind';
    }
    this.#acks.sent(sentUpTo, merged.revision, true);
    const header = { revision: merged.revision, reset: false, more: false };
    this.#send(messages.encode(this.#watcherGroup, this.#format, changes, header), merged.revision);
    return true;
  }

  /**
   * Counts the matching change groups in the next batch of the backlog. Returns true once the count
   * is complete or enough to decide on merging.
   */
  #countBacklog(from: Revision): boolean {
    const { ring, quota, messages, mergeBehind } = this.#source;
    if (this.#backlog.upTo < from) this.#backlog = { upTo: revision(from - 1), groups: 0 };
    const backlog = this.#backlog;
    for (const group of quota.readGroups(nextRevision(backlog.upTo))) {
      backlog.upTo = group.revision;
      if (messages.matches(this.#watcherGroup, group) && ++backlog.groups > mergeBehind)
        return true;
    }
    return backlog.upTo === ring.last;
  }

  #send(message: Uint8Array, sentRevision: Revision): void {
    this.#lastSentMs = this.#source.node.clock.now();
    if (this.#acks.isOutstanding)
      this.behindSinceMs = Math.min(this.behindSinceMs, this.#lastSentMs);
    this.#source.quota.countMessage(message);
    this.#sentRevision = sentRevision;
    this.#isProgressDue = this.#arePoliciesDue;
    this.#guarded(() => {
      if (!this.#sink.write(message)) this.#blocked = true;
    });
  }

  #guarded(callSink: () => void): void {
    try {
      callSink();
    } catch (error) {
      // An exception here is a bug in the API server's sink, and ends only this watcher.
      this.close('broken');
      this.#source.node.log.error({ event: 'watch_sink_failed', err: error });
    }
  }
}
