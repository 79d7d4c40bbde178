// The EDS state of one stream: which services it subscribes to, which of them it must be sent, and
// which of their states its client may still use.
import type { Claim } from '../../shared/scheduling/fair-limit.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import { assignmentResource, encodeNoEndpoints, type Resource, sizeOf } from './encode.ts';
import {
  type Assignment,
  type EndpointFeed,
  type EndpointFeeds,
  feedKey,
  type FeedListener,
  type FeedTarget,
} from './endpoint-feed.ts';
import type { SharedHold } from './shared-hold.ts';
import { ITEMS_PER_STEP } from './resource-types.ts';
import type { WatchedScope } from '../../core/ports/watch-hub.ts';

/** An ACK means accepted, not in effect: a client may start calls from the old state this long. */
const SETTLE_MS = 1000;

interface Entry extends FeedListener {
  readonly name: string;
  /** Undefined if the name is invalid or the service is hidden. */
  feed: EndpointFeed | undefined;
  /** The client may not read the service. Nothing is sent, so it keeps any endpoints that it has. */
  isFrozen: boolean;
  /** What was sent last. */
  assignment: Assignment | undefined;
  /** The oldest state that the client may use. Its hold also covers all later ones. */
  oldest: SharedHold | undefined;
  /** The state that was sent last, until it is acknowledged. */
  sent: SharedHold | undefined;
}

interface Events {
  onChange(): void;
  onRemoved(target: FeedTarget): void;
}

export class EndpointSubscriptions {
  readonly #feeds: EndpointFeeds;
  readonly #claim: Claim;
  readonly #noEndpoints: Buffer;
  readonly #events: Events;
  readonly #entries = new Map<string, Entry>();
  /** New entries that wait for their feed, because their client may have a newer state. */
  readonly #waiting = new Set<Entry>();
  readonly #unsent = new Set<Entry>();
  /** Entries that the client rejects, and since when. Each is sent alone until it is accepted. */
  readonly #rejected = new Map<Entry, number>();
  #unacknowledged: Entry[] = [];
  #completeRevision = 0;

  constructor(feeds: EndpointFeeds, claim: Claim, userAgent: string, events: Events) {
    this.#feeds = feeds;
    this.#claim = claim;
    this.#noEndpoints = encodeNoEndpoints(userAgent);
    this.#events = events;
  }

  /** With the last encoded response, the client has every change up to this revision. */
  get completeRevision(): number {
    return this.#completeRevision;
  }

  /**
   * `resumedAt` is set if the client has these endpoints, as of a revision, from an earlier stream.
   * `isDenied` tells whether the client's grant does not cover a service.
   */
  *update(
    names: ReadonlySet<string>,
    targetOf: (name: string) => FeedTarget | undefined,
    isDenied: (name: string) => boolean,
    resumedAt?: number,
  ): Steps<void> {
    let count = 0;
    for (const entry of this.#entries.values()) {
      if (!names.has(entry.name)) this.#remove(entry, SETTLE_MS);
      if (++count % ITEMS_PER_STEP === 0) yield ITEMS_PER_STEP;
    }
    for (const name of names) {
      const entry = this.#entries.get(name) ?? this.#add(name);
      const target = targetOf(name);
      this.#bind(entry, target, 1 + names.size - this.#entries.size);
      entry.isFrozen = target === undefined && isDenied(name);
      if (entry.isFrozen) this.#forget(entry, SETTLE_MS);
      if (resumedAt !== undefined) entry.oldest ??= entry.feed?.holdResumed(resumedAt);
      if (++count % ITEMS_PER_STEP === 0) yield ITEMS_PER_STEP;
    }
  }

  /** The number of endpoints that the client has or is about to be sent; 0 if unknown. */
  countOf(name: string): number {
    return this.#entries.get(name)?.feed?.current?.count ?? 0;
  }

  /** `sentAtMs` is the time of the unacknowledged response, if there is one. */
  progressOf(
    name: string,
    sentAtMs: number | undefined,
  ): Pick<WatchedScope, 'hold' | 'behindSinceMs'> {
    const entry = this.#entries.get(name);
    if (entry === undefined) return {};
    const isDue = entry.sent !== undefined || this.#unsent.has(entry);
    const behindSinceMs = this.#rejected.get(entry) ?? (isDue ? sentAtMs : undefined);
    return { hold: (entry.oldest ?? entry.sent)?.hold, behindSinceMs };
  }

  /** Sends the endpoints again, even if they are unchanged. */
  resend(name: string): void {
    const entry = this.#entries.get(name);
    if (entry?.isFrozen === false && !this.#waiting.has(entry)) this.#unsent.add(entry);
  }

  /**
   * Encodes the next response, and holds its states. Returns undefined if nothing is due. Stops
   * before `maxBytes` unless it has only one resource, and once `isAuthorized` returns false.
   */
  *encode(maxBytes: number, isAuthorized: () => boolean): Steps<Resource | undefined> {
    const parts: Uint8Array[] = [];
    const included = new Set<Entry>();
    let size = 0;
    for (const entry of this.#unsent) {
      if (!isAuthorized()) break;
      // An entry that changed again is at the end, and waits for the next response.
      if (included.has(entry) || this.#deferIfStale(entry)) continue;
      const assignment = entry.feed?.current;
      const endpoints = assignment?.endpoints.length ? assignment.endpoints : this.#noEndpoints;
      const resource = assignmentResource(entry.name, endpoints);
      size += sizeOf(resource);
      const isAlone = this.#rejected.has(entry);
      if (included.size > 0 && (size > maxBytes || isAlone)) break;
      parts.push(...resource);
      this.#unsent.delete(entry);
      recordSent(entry, assignment);
      included.add(entry);
      if (isAlone) break;
      if (included.size % ITEMS_PER_STEP === 0) yield ITEMS_PER_STEP;
    }
    if (included.size === 0) return undefined;
    this.#unacknowledged = [...included];
    const missing = this.#waiting.size + this.#unsent.size + this.#rejected.size;
    if (missing === 0 && isAuthorized()) this.#completeRevision = this.#feeds.publishedRevision;
    return parts;
  }

  /** The client has accepted the last response. */
  acknowledge(): void {
    for (const entry of this.#unacknowledged.splice(0)) {
      this.#rejected.delete(entry);
      entry.oldest?.release(SETTLE_MS);
      entry.oldest = entry.sent;
      entry.sent = undefined;
    }
  }

  /** Envoy skips the resources after an invalid one, so each is sent again on its own. */
  reject(sentAtMs: number): void {
    const entries = this.#unacknowledged.splice(0);
    for (const entry of entries) {
      if (this.#entries.get(entry.name) !== entry) continue;
      this.#rejected.getOrInsert(entry, sentAtMs);
      if (entries.length > 1) this.resend(entry.name);
    }
  }

  /** The client may use its endpoints for another `usedForMs`. */
  *close(usedForMs: number): Steps<void> {
    let count = 0;
    for (const entry of this.#entries.values()) {
      this.#remove(entry, usedForMs);
      if (++count % ITEMS_PER_STEP === 0) yield ITEMS_PER_STEP;
    }
  }

  /** The first response for a service waits until its feed is current. */
  #deferIfStale(entry: Entry): boolean {
    if (entry.assignment !== undefined || entry.feed?.isCurrent !== false) return false;
    this.#unsent.delete(entry);
    this.#waiting.add(entry);
    return true;
  }

  #add(name: string): Entry {
    const onCurrent = (): void => {
      if (!this.#waiting.delete(entry) && entry.assignment === entry.feed?.current) return;
      this.#unsent.add(entry);
      this.#events.onChange();
    };
    const entry: Entry = {
      name,
      claim: this.#claim,
      feed: undefined,
      isFrozen: false,
      assignment: undefined,
      oldest: undefined,
      sent: undefined,
      onCurrent,
    };
    this.#entries.set(name, entry);
    this.#unsent.add(entry);
    return entry;
  }

  /** Attaches the entry to its feed if the service is visible, and detaches it otherwise. */
  #bind(entry: Entry, target: FeedTarget | undefined, wanted: number): void {
    if ((target && feedKey(target)) === entry.feed?.key) return;
    if (entry.feed !== undefined) this.#feeds.unsubscribe(entry.feed, entry);
    // If the subscription is rejected, `close` must not unsubscribe again.
    entry.feed = undefined;
    if (target !== undefined) entry.feed = this.#feeds.subscribe(target, entry, wanted);
    entry.assignment = undefined;
    this.#waiting.delete(entry);
    this.#unsent.add(entry);
  }

  #remove(entry: Entry, usedForMs: number): void {
    this.#entries.delete(entry.name);
    this.#forget(entry, usedForMs);
    if (entry.feed === undefined) return;
    this.#feeds.unsubscribe(entry.feed, entry);
    this.#events.onRemoved(entry.feed.target);
  }

  /** Cancels what is due, and releases the holds. */
  #forget(entry: Entry, usedForMs: number): void {
    for (const set of [this.#waiting, this.#unsent, this.#rejected]) set.delete(entry);
    entry.oldest?.release(usedForMs);
    entry.sent?.release(usedForMs);
    entry.oldest = entry.sent = undefined;
  }
}

/** After a NACK the client may still use the previous response, or a part of it. */
function recordSent(entry: Entry, assignment: Assignment | undefined): void {
  if (entry.oldest === undefined) entry.oldest = entry.sent;
  else entry.sent?.release(0);
  entry.assignment = assignment;
  entry.sent = assignment?.hold?.retain();
}
