// Caches the encoded messages of recently sent change groups. A change is encoded once per format, and
// a message once per format and watcher group. The caches are bounded in change groups and bytes;
// evicted entries are rebuilt on demand.
import { UNKNOWN_AGE_MS } from '../../../shared/model/protocol/freshness.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import {
  canSee,
  type InstanceRecord,
  type Registry,
  type RevisionChanges,
} from '../../registry/index.ts';
import type { WatcherGroup } from './watcher-group.ts';
import type {
  EncodedChange,
  ProjectedChange,
  WatchFormat,
  WatchMessage,
} from '../../ports/watch-hub.ts';
import { asPut, projectChange } from './watch-projection.ts';
import { encodeResumeToken } from '../../ports/watch-token.ts';
import type { Peers } from '../peers/peers.ts';
import type { Freshness } from '../runtime/freshness.ts';
import type { MembershipView } from '../runtime/membership.ts';

interface Context {
  readonly registry: Pick<Registry, 'definitions'>;
  readonly peers: Peers;
  readonly freshness: Freshness;
  readonly membership: MembershipView;
}

/** The parts of a watcher group that messages depend on. Also the cache key. */
export type MessageGroup = Pick<WatcherGroup<never>, 'selector' | 'digest' | 'viewDigest'>;

/** A change as a watcher group sees it, with the cache key of its encoding. */
interface Projection {
  readonly change: ProjectedChange;
  readonly encoding: string;
}
/** What every message states about this node. */
type Stamp = Pick<WatchMessage, 'ageMs' | 'membershipIndex'>;
interface CachedMessage {
  readonly bytes: Uint8Array;
  readonly stamp: Stamp;
}
interface GroupCache {
  readonly projections: Map<MessageGroup, readonly Projection[]>;
  readonly changes: Map<WatchFormat, Map<string, EncodedChange>>;
  readonly messages: Map<WatchFormat, Map<MessageGroup, CachedMessage>>;
  bytes: number;
}

/** Ages are rounded up to a multiple of this, so that watchers share a message for a while. */
const AGE_STEP_MS = 250;
const CACHED_GROUPS = 256;
const CACHED_BYTES = 16 * 1024 * 1024;
const CACHED_PUT_BYTES = 4 * 1024 * 1024;
/** Approximate memory cost of a cached projection, and of each change in it. */
const PROJECTION_BYTES = 150;

/**
 * The size assumed for each change, excluding its record, reason and actor. It is deliberately more
 * than the real overhead, so that the size limit also bounds the number of changes encoded at once.
 */
const CHANGE_BYTES = 1024;

type ServiceRules = Pick<WatchMessage, 'callPolicies' | 'exemptServices'>;

export class WatchMessages {
  readonly #node: Context;
  // By revision, in the order of first use.
  readonly #caches = new Map<Revision, GroupCache>();
  #cachedBytes = 0;
  /** The instances of recent full states. When a fleet starts, many watchers need the same ones. */
  readonly #puts = new Map<WatchFormat, Map<InstanceRecord, EncodedChange>>();
  #putBytes = 0;
  #stamp: Stamp = { ageMs: UNKNOWN_AGE_MS, membershipIndex: 0 };

  constructor(node: Context) {
    this.#node = node;
  }

  /** Call before each time slice that builds messages. */
  restamp(): Stamp {
    const { freshness, membership } = this.#node;
    const ageMs = Math.min(UNKNOWN_AGE_MS, Math.ceil(freshness.ageMs / AGE_STEP_MS) * AGE_STEP_MS);
    if (ageMs !== this.#stamp.ageMs || membership.index !== this.#stamp.membershipIndex) {
      this.#stamp = { ageMs, membershipIndex: membership.index };
    }
    return this.#stamp;
  }

  /** Whether the change group has a change that the watcher group can see. */
  matches(watcherGroup: MessageGroup, group: RevisionChanges): boolean {
    return this.#project(watcherGroup, group).length > 0;
  }

  /**
   * Whether service definitions have made the change group too large for one message. Watchers then
   * get the full state instead, which can be sent in parts.
   */
  isOversized(watcherGroup: MessageGroup, group: RevisionChanges, maxBytes: number): boolean {
    if (group.isDerived !== true) return false;
    let bytes = 0;
    for (const { change } of this.#project(watcherGroup, group)) {
      bytes += CHANGE_BYTES + 3 * (change.reason.length + change.actor.length);
      if (change.kind === 'put') bytes += change.record.encoded.length;
    }
    return bytes > maxBytes;
  }

  /**
   * The message for one change group, shared by all watchers while it is cached. undefined if
   * nothing matches.
   */
  messageFor(
    watcherGroup: MessageGroup,
    format: WatchFormat,
    group: RevisionChanges,
  ): Uint8Array | undefined {
    const projections = this.#project(watcherGroup, group);
    if (projections.length === 0) return undefined;
    const cache = this.#cacheOf(group);
    const cached = cache.messages.get(format)?.get(watcherGroup);
    if (cached?.stamp === this.#stamp) return cached.bytes;
    const message = format.encodeMessage({
      ...this.#stamp,
      revision: group.revision,
      resumeToken: this.token(watcherGroup, group.revision, false),
      reset: false,
      more: false,
      changes: projections.map((projection) => this.#encode(format, group, projection)),
    });
    innerMap(cache.messages, format).set(watcherGroup, { bytes: message, stamp: this.#stamp });
    this.#addBytes(group, message.length - (cached?.bytes.length ?? 0));
    return message;
  }

  /** Encodes an uncached message for one watcher: a merged message or a progress notification. */
  encode(
    watcherGroup: MessageGroup,
    format: WatchFormat,
    changes: readonly ProjectedChange[],
    header: Pick<WatchMessage, 'revision' | 'reset' | 'more'> & ServiceRules,
  ): Uint8Array {
    return format.encodeMessage({
      resumeToken: this.token(watcherGroup, header.revision, header.more),
      changes: changes.map((change) => format.encodeChange(change)),
      ...header,
      ...this.#stamp,
    });
  }

  /** Encodes an instance of a full state. */
  encodePut(format: WatchFormat, record: InstanceRecord): EncodedChange {
    const cached = this.#puts.get(format)?.get(record);
    if (cached !== undefined) return cached;
    const encoded = format.encodeChange(asPut(record));
    this.#putBytes += encoded.length;
    if (this.#putBytes <= CACHED_PUT_BYTES) innerMap(this.#puts, format).set(record, encoded);
    return encoded;
  }

  /** Call periodically, so that removed instances do not stay in memory. */
  dropPuts(): void {
    this.#puts.clear();
    this.#putBytes = 0;
  }

  /** The call policies and exemptions of the services that the group names and may read. */
  serviceRules({ selector: { namespace, services, view } }: MessageGroup): ServiceRules {
    const defined = services.flatMap((serviceName) => {
      const definition = this.#node.registry.definitions.get(namespace, serviceName)?.definition;
      return definition && canSee(view, namespace, serviceName) ? { serviceName, definition } : [];
    });
    const exemptServices = defined.flatMap(({ serviceName, definition }) =>
      definition.protection?.isOn === false ? serviceName : [],
    );
    return {
      callPolicies: defined.flatMap(({ serviceName, definition: { callPolicy: policy } }) =>
        policy ? { serviceName, policy } : [],
      ),
      ...(exemptServices.length > 0 && { exemptServices }),
    };
  }

  token(watcherGroup: MessageGroup, revision: Revision, more: boolean): string {
    const { clusterUuid } = this.#node.peers;
    const { digest: selectorDigest, viewDigest } = watcherGroup;
    return encodeResumeToken({ clusterUuid, selectorDigest, revision, more, viewDigest });
  }

  /** Drops all caches, when none of the cached change groups will be requested again. */
  clear(): void {
    this.#caches.clear();
    this.#cachedBytes = 0;
  }

  /**
   * The cache is created lazily, because most changes match no watcher. Old groups get one too: on a
   * busy node, the watchers of a service lag together.
   */
  #cacheOf({ revision: at }: RevisionChanges): GroupCache {
    const found = this.#caches.get(at);
    if (found !== undefined) return found;
    const cache = { projections: new Map(), changes: new Map(), messages: new Map(), bytes: 0 };
    this.#caches.set(at, cache);
    if (this.#caches.size > CACHED_GROUPS) this.#dropOldest();
    return cache;
  }

  #project(watcherGroup: MessageGroup, group: RevisionChanges): readonly Projection[] {
    const cache = this.#cacheOf(group);
    const cached = cache.projections.get(watcherGroup);
    if (cached !== undefined) return cached;
    const projections = group.changes.flatMap((change, position) =>
      projectChange(watcherGroup.selector, change).map((projected) => ({
        change: projected,
        encoding: `${position} ${projected.kind} ${projected.reason}`,
      })),
    );
    cache.projections.set(watcherGroup, projections);
    this.#addBytes(group, PROJECTION_BYTES * (1 + projections.length));
    return projections;
  }

  #encode(
    format: WatchFormat,
    group: RevisionChanges,
    { change, encoding }: Projection,
  ): EncodedChange {
    const cache = this.#cacheOf(group);
    const cached = cache.changes.get(format)?.get(encoding);
    if (cached !== undefined) return cached;
    const encoded = format.encodeChange(change);
    innerMap(cache.changes, format).set(encoding, encoded);
    this.#addBytes(group, encoded.length);
    return encoded;
  }

  #addBytes(group: RevisionChanges, bytes: number): void {
    const cache = this.#caches.get(group.revision);
    // The cache may have been evicted while it was filled, and these bytes would never be
    // subtracted.
    if (cache === undefined) return;
    cache.bytes += bytes;
    this.#cachedBytes += bytes;
    while (this.#cachedBytes > CACHED_BYTES && this.#caches.size > 0) this.#dropOldest();
  }

  #dropOldest(): void {
    for (const [revision, cache] of this.#caches) {
      this.#caches.delete(revision);
      this.#cachedBytes -= cache.bytes;
      return;
    }
  }
}

function innerMap<K, L, V>(map: Map<K, Map<L, V>>, key: K): Map<L, V> {
  const found = map.get(key) ?? new Map<L, V>();
  map.set(key, found);
  return found;
}
