// The EDS state of one stream: which services it subscribes to, which of them it must be sent, and
// which of their states its client may still use.
import type { Steps } from '../../lib/time-slicing.ts';
import { parseXdsName } from '../../lib/xds-name.ts';
import { canSee, type View } from '../../registry/index.ts';
import { assignmentResource, type Resource, sizeOf } from './encode.ts';
import type { EndpointFeed, EndpointFeeds, FeedListener } from './endpoint-feed.ts';
import type { SharedHold } from './shared-hold.ts';
import { ITEMS_PER_STEP } from './work-queue.ts';

/** An ACK means accepted, not in effect: a client may start calls from the old state this long. */
const SETTLE_MS = 1000;
/** A response ends before it exceeds this size, unless it has only one resource. */
const RESPONSE_BYTES = 3 << 20;
const NO_ENDPOINTS = Buffer.alloc(0);

interface Entry extends FeedListener {
  readonly name: string;
  /** Undefined if the name is invalid or the service is hidden. */
  feed: EndpointFeed | undefined;
  /** The oldest state that the client may use. Its hold also covers all later ones. */
  oldest: SharedHold | undefined;
  /** The state that was sent last, until it is acknowledged. */
  sent: SharedHold | undefined;
}

export class EndpointSubscriptions {
  readonly #feeds: EndpointFeeds;
  readonly #onChange: () => void;
  readonly #entries = new Map<string, Entry>();
  readonly #unsent = new Set<Entry>();
  #unacknowledged: Entry[] = [];

  constructor(feeds: EndpointFeeds, onChange: () => void) {
    this.#feeds = feeds;
    this.#onChange = onChange;
  }

  /** `isResumed`: the client has endpoints of these names from an earlier stream. */
  *update(names: ReadonlySet<string>, view: View | undefined, isResumed: boolean): Steps<void> {
    let count = 0;
    for (const entry of this.#entries.values()) {
      if (!names.has(entry.name)) this.#remove(entry, SETTLE_MS);
      if (++count % ITEMS_PER_STEP === 0) yield ITEMS_PER_STEP;
    }
    for (const name of names) {
      const entry = this.#entries.get(name) ?? this.#add(name);
      this.#bind(entry, view);
      if (isResumed) entry.oldest ??= entry.feed?.holdUnknownState();
      if (++count % ITEMS_PER_STEP === 0) yield ITEMS_PER_STEP;
    }
  }

  /** Sends the endpoints again, even if they are unchanged. */
  resend(name: string): void {
    const entry = this.#entries.get(name);
    if (entry !== undefined && !isLoading(entry)) this.#unsent.add(entry);
  }

  /**
   * Encodes the next response, and holds its states. Returns undefined if nothing is due. Stops
   * early once `isAuthorized` returns false.
   */
  *encode(isAuthorized: () => boolean): Steps<Resource | undefined> {
    const parts: Uint8Array[] = [];
    const included = new Set<Entry>();
    let size = 0;
    for (const entry of this.#unsent) {
      if (!isAuthorized()) break;
      // An entry that changed again is at the end, and waits for the next response.
      if (included.has(entry)) continue;
      const assignment = entry.feed?.current;
      const resource = assignmentResource(entry.name, assignment?.endpoints ?? NO_ENDPOINTS);
      size += sizeOf(resource);
      if (included.size > 0 && size > RESPONSE_BYTES) break;
      parts.push(...resource);
      this.#unsent.delete(entry);
      recordSent(entry, assignment?.hold.retain());
      if (included.add(entry).size % ITEMS_PER_STEP === 0) yield ITEMS_PER_STEP;
    }
    if (included.size === 0) return undefined;
    this.#unacknowledged = [...included];
    return parts;
  }

  /** The client has accepted the last response. */
  acknowledge(): void {
    for (const entry of this.#unacknowledged) {
      entry.oldest?.release(SETTLE_MS);
      entry.oldest = entry.sent;
      entry.sent = undefined;
    }
    this.#unacknowledged = [];
  }

  /** The client may use its endpoints for another `usedForMs`. */
  *close(usedForMs: number): Steps<void> {
    let count = 0;
    for (const entry of this.#entries.values()) {
      this.#remove(entry, usedForMs);
      if (++count % ITEMS_PER_STEP === 0) yield ITEMS_PER_STEP;
    }
  }

  #add(name: string): Entry {
    const onAssignment = (): void => {
      this.#unsent.add(entry);
      this.#onChange();
    };
    const entry: Entry = {
      name,
      feed: undefined,
      oldest: undefined,
      sent: undefined,
      onAssignment,
    };
    this.#entries.set(name, entry);
    this.#unsent.add(entry);
    return entry;
  }

  /** Attaches the entry to its feed if the service is visible, and detaches it otherwise. */
  #bind(entry: Entry, view: View | undefined): void {
    const target = parseXdsName(entry.name);
    const isVisible = target !== undefined && canSee(view, target.namespace, target.service);
    if (isVisible === (entry.feed !== undefined)) return;
    if (entry.feed !== undefined) this.#feeds.unsubscribe(entry.feed, entry);
    entry.feed = isVisible ? this.#feeds.subscribe(target, entry) : undefined;
    if (isLoading(entry)) this.#unsent.delete(entry);
    else this.#unsent.add(entry);
  }

  #remove(entry: Entry, usedForMs: number): void {
    this.#entries.delete(entry.name);
    this.#unsent.delete(entry);
    entry.oldest?.release(usedForMs);
    entry.sent?.release(usedForMs);
    entry.oldest = entry.sent = undefined;
    if (entry.feed !== undefined) this.#feeds.unsubscribe(entry.feed, entry);
  }
}

/** The feed notifies the entry once it is loaded. */
const isLoading = ({ feed }: Entry): boolean => feed !== undefined && feed.current === undefined;

/** After a NACK the client may still use the previous response, or a part of it. */
function recordSent(entry: Entry, hold: SharedHold | undefined): void {
  if (entry.oldest === undefined) entry.oldest = entry.sent;
  else entry.sent?.release(0);
  entry.sent = hold;
}
