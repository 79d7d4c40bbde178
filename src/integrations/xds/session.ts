// The state-of-the-world protocol of one authorized ADS stream. Each resource type has at most one
// unacknowledged response; changes that arrive in the meantime are coalesced.
import { isDeepStrictEqual } from 'node:util';
import type { FairQueue } from '../../shared/scheduling/fair-queue.ts';
import type { Claim, FairLimit, Owner } from '../../shared/scheduling/fair-limit.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import type { Call } from '../../shared/net/grpc/call.ts';
import type { Grant, View } from '../../core/registry/index.ts';
import type { CallContext } from '../../api/auth/caller.ts';
import type { ClusterFeeds, ClusterSubscription } from './cluster-feed.ts';
import type { XdsCounters } from './counters.ts';
import { encodeResponse, type Resource, sizeOf } from './encode.ts';
import {
  type EndpointFeeds,
  type FeedTarget,
  tooManyTargets,
  UNKNOWN_POLL_MS,
} from './endpoint-feed.ts';
import { EndpointSubscriptions } from './endpoint-subscriptions.ts';
import type { DiscoveryRequest } from './request.ts';
import {
  MAX_NAMES,
  MAX_NAMES_PER_NODE,
  RESOURCE_TYPES,
  type ResourceType,
  ITEMS_PER_STEP,
} from './resource-types.ts';
import { formatVersion, parseVersion } from './version.ts';
import type { ClientTraits } from './endpoint-table.ts';
import { NameResolver } from './name-resolver.ts';
import { type ClientKind, POLICY_RESOURCES } from './policy-resources.ts';
import type { CallPolicy } from '../../shared/model/routing/call-policy.ts';
import type { WatchedScope } from '../../core/ports/watch-hub.ts';

/** What all streams of a listener share. */
export interface XdsServices {
  readonly context: CallContext;
  readonly queue: FairQueue;
  readonly names: FairLimit;
  readonly endpoints: EndpointFeeds;
  readonly clusters: ClusterFeeds;
  readonly counters: XdsCounters;
}

interface SessionClient extends Pick<DiscoveryRequest, 'userAgent' | 'zone' | 'clusters'> {
  readonly owner: Owner;
  readonly grant: Grant | undefined;
}

export interface SessionEvents {
  onNack(type: ResourceType, message: string): void;
  readonly onInvalidName: (name: string) => void;
  /** The client keeps any endpoints that it has of a service, but gets no updates for it. */
  readonly onDenied: (denial: Error) => void;
  /** The client no longer follows a service. Both names are '*' with wildcard CDS. */
  onUnsubscribed(namespace: string, service: string): void;
  /** The stream must end. */
  onError(error: unknown): void;
}

/** A client whose stream has ended keeps its endpoints, and needs this long to reconnect. */
const RECONNECT_MS = 5000;
const WILDCARD = '*';
/** A response that cannot be split may be this multiple of `message_out_bytes`. */
const UNSPLIT_FACTOR = 2;

interface TypeState {
  /** As in the last request; undefined before the first. */
  names: readonly string[] | undefined;
  /** Whether the client has ever named a resource. Until then, no names mean all. */
  hasNamed: boolean;
  /** The subscription has changed since it was last processed. */
  isChanged: boolean;
  /** Except for EDS: what the last response had, and whether another is due even if that stays. */
  sent: ReadonlyMap<string, CallPolicy>;
  isResponseDue: boolean;
  unacknowledged: { readonly nonce: string; readonly sentAtMs: number } | undefined;
}

const initialState = (): TypeState => ({
  names: undefined,
  hasNamed: false,
  isChanged: false,
  sent: new Map(),
  isResponseDue: true,
  unacknowledged: undefined,
});

const isWildcard = ({ names, hasNamed }: TypeState): boolean =>
  names !== undefined && (!hasNamed || names.includes(WILDCARD));

const isSameList = (a: readonly string[], b: readonly string[] | undefined): boolean =>
  a.length === b?.length && a.every((name, at) => name === b[at]);

const tooManyNames = (): RegistryError =>
  new RegistryError(
    'resourceExhausted',
    `too many xDS subscriptions on this node, limit ${MAX_NAMES_PER_NODE}`,
  );

export class XdsSession {
  readonly #services: XdsServices;
  readonly #call: Call;
  readonly #events: SessionEvents;
  readonly #types = {
    cds: initialState(),
    eds: initialState(),
    lds: initialState(),
    rds: initialState(),
  };
  readonly #endpoints: EndpointSubscriptions;
  readonly #namesClaim: Claim;
  readonly #resolver: NameResolver;
  readonly #traits: ClientTraits & ClientKind;
  /** If not empty, the clusters of wildcard CDS. */
  readonly #listedClusters: readonly string[];
  /** Whether a cluster has depended on the number of its endpoints. */
  #countsEndpoints = false;
  #grant: Grant | undefined;
  #allClusters: ClusterSubscription | undefined;
  #resumedAt: number | undefined;
  /** Whether wildcard CDS has waited for the client's EDS names after a restore. */
  #hasAwaitedNames = false;
  #cancelPoll: (() => void) | undefined;
  #isPaused = false;
  #isClosed = false;
  #lastNonce = 0;
  #work: Steps<void> | undefined;
  #hasMoreWork = false;

  constructor(
    services: XdsServices,
    call: Call,
    events: SessionEvents,
    { owner, grant, userAgent, zone, clusters }: SessionClient,
  ) {
    this.#services = services;
    this.#call = call;
    this.#events = events;
    this.#grant = grant;
    this.#namesClaim = { owner, evict: () => events.onError(tooManyNames()) };
    const claim = { owner, evict: () => events.onError(tooManyTargets()) };
    this.#endpoints = new EndpointSubscriptions(services.endpoints, claim, userAgent, {
      onChange: () => {
        this.#types.cds.isChanged ||= this.#countsEndpoints;
        this.#wake();
      },
      onRemoved: ({ namespace, service }) =>
        this.#allClusters === undefined
          ? events.onUnsubscribed(namespace, service)
          : events.onUnsubscribed('*', '*'),
    });
    this.#traits = {
      isGrpc: userAgent.startsWith('gRPC'),
      isCCore: userAgent.startsWith('gRPC C-core'),
      zone,
    };
    this.#listedClusters = clusters;
    this.#resolver = new NameResolver(services.context, {
      onChange: this.#refresh,
      onInvalidName: events.onInvalidName,
    });
  }

  receive(type: ResourceType, request: DiscoveryRequest): void {
    const state = this.#types[type];
    if (state.unacknowledged?.nonce === request.nonce) this.#acknowledge(type, request.error);
    if (type === 'eds' && state.names === undefined) {
      this.#resumedAt = parseVersion(request.versionInfo)?.complete;
    }
    // Names count even with a stale nonce: the client may have dropped and re-added one.
    if (!isSameList(request.names, state.names)) this.#subscribe(type, request.names);
    this.#wake();
  }

  /** The services whose endpoints the client has subscribed to. */
  *services(): Iterable<WatchedScope> {
    for (const name of this.#types.eds.names ?? []) {
      if (this.#isClosed) return;
      const target = this.#resolver.parse(name, this.#view);
      if (target === undefined) continue;
      const { namespace, service } = target;
      const progress = this.#endpoints.progressOf(name, this.#types.eds.unacknowledged?.sentAtMs);
      yield { namespace, service, isWildcard: this.#allClusters !== undefined, ...progress };
    }
  }

  get #view(): View | undefined {
    return this.#grant?.view;
  }

  setGrant(grant: Grant | undefined): void {
    if (grant?.view?.key === this.#view?.key) return;
    this.#grant = grant;
    this.#allClusters?.close();
    this.#allClusters = undefined;
    this.#refresh();
  }

  /** Resolves all names again. */
  readonly #refresh = (): void => {
    for (const state of Object.values(this.#types)) state.isChanged = state.names !== undefined;
    this.#wake();
  };

  /**
   * While paused, the session tracks subscriptions but sends only listeners, which have no
   * endpoints. A gRPC client backs off for ever longer from streams that end without any response.
   */
  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#wake();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelPoll?.();
    this.#resolver.close();
    this.#services.names.release(this.#namesClaim);
    this.#allClusters?.close();
    this.#work = this.#endpoints.close(RECONNECT_MS);
    this.#wake();
  }

  #acknowledge(type: ResourceType, error: string | undefined): void {
    const { counters, context } = this.#services;
    const state = this.#types[type];
    const sentAtMs = state.unacknowledged?.sentAtMs ?? 0;
    state.unacknowledged = undefined;
    if (error !== undefined) {
      counters.nacks[type]++;
      if (type === 'eds') this.#endpoints.reject(sentAtMs);
      return this.#events.onNack(type, error);
    }
    counters.acks.add(context.clock.now() - sentAtMs);
    if (type === 'eds') this.#endpoints.acknowledge();
  }

  #subscribe(type: ResourceType, names: readonly string[]): void {
    const state = this.#types[type];
    const added = names.length - (state.names?.length ?? 0);
    if (!this.#services.names.acquire(this.#namesClaim, added)) throw tooManyNames();
    const before = new Set(state.names);
    for (const name of names) {
      if (before.has(name)) continue;
      state.isResponseDue = true;
      // The client may have dropped the name too recently for its entry to be gone.
      if (type === 'eds') this.#endpoints.resend(name);
    }
    // A client without subscriptions of a type may ignore its responses.
    if (names.length === 0) state.unacknowledged = undefined;
    state.hasNamed ||= names.length > 0;
    state.names = names;
    state.isChanged = true;
  }

  readonly #wake = (): void => {
    this.#hasMoreWork = true;
    this.#services.queue.add(this.#step);
  };

  readonly #step = (): boolean => {
    if (this.#work === undefined) {
      if (this.#isClosed) return false;
      this.#hasMoreWork = false;
      this.#work = this.#respond();
    }
    const work = this.#work;
    try {
      if (work.next().done !== true) return true;
    } catch (error) {
      this.#events.onError(error);
    }
    if (this.#work === work) this.#work = undefined;
    return this.#hasMoreWork || this.#work !== undefined;
  };

  *#respond(): Steps<void> {
    const view = this.#view;
    const isAuthorized = (): boolean => this.#view === view;
    const { messageOutBytes } = this.#services.context.limits;
    const { eds } = this.#types;
    if (eds.isChanged) {
      const resumedAt = this.#resumedAt;
      this.#resumedAt = undefined;
      eds.isChanged = false;
      const targetOf = (name: string): FeedTarget | undefined => {
        const target = this.#resolver.targetOf(name, view);
        return target && { ...target, client: this.#traits };
      };
      const isDenied = (name: string): boolean => {
        const denial = this.#resolver.denialOf(name, this.#grant);
        if (denial !== undefined) this.#events.onDenied(denial);
        return denial !== undefined;
      };
      yield* this.#endpoints.update(new Set(eds.names), targetOf, isDenied, resumedAt);
      this.#types.cds.isChanged ||= this.#countsEndpoints;
    }
    for (const type of RESOURCE_TYPES) {
      const state = this.#types[type];
      if (this.#isClosed || !isAuthorized()) return;
      if (this.#isPaused && type !== 'lds') continue;
      if (state.names === undefined || state.unacknowledged !== undefined) continue;
      if (this.#call.pendingBytes > 0) return this.#call.whenFlushed(this.#wake);
      const resources = yield* type === 'eds'
        ? this.#endpoints.encode(messageOutBytes, isAuthorized)
        : this.#encodeAll(type);
      if (resources !== undefined) this.#send(type, resources);
    }
  }

  /** LDS and CDS responses have every subscribed resource, because absence means deletion. */
  *#encodeAll(type: Exclude<ResourceType, 'eds'>): Steps<Resource | undefined> {
    const state = this.#types[type];
    if (!state.isChanged) return undefined;
    state.isChanged = false;
    const names = new Set(state.names?.filter((name) => name !== WILDCARD));
    if (type === 'cds') this.#addWildcardClusters(names);
    if (type === 'cds' && !this.#addUnknownClusters(names)) return undefined;
    const { sent, isResponseDue } = state;
    state.isResponseDue = false;
    const policies = new Map<string, CallPolicy>();
    const changed = new Set<string>();
    for (const name of names) {
      const kept = this.#resolver.denialOf(name, this.#grant) && sent.get(name);
      const policy = kept ?? this.#policyOf(type, name);
      if (!isDeepStrictEqual(policy, sent.get(name))) changed.add(name);
      if (policies.set(name, policy).size % ITEMS_PER_STEP === 0) yield ITEMS_PER_STEP;
    }
    state.sent = policies;
    // A client that only dropped names needs no response.
    const hasRemovals = isWildcard(state) && sent.size > names.size;
    if (!isResponseDue && !hasRemovals && changed.size === 0) return undefined;
    const parts: Uint8Array[] = [];
    let count = 0;
    for (const [name, policy] of policies) {
      parts.push(...POLICY_RESOURCES[type](name, policy, this.#traits));
      // Envoy does not use a new or changed cluster until it receives its endpoints.
      if (type === 'cds' && changed.has(name)) this.#endpoints.resend(name);
      if (++count % ITEMS_PER_STEP === 0) yield ITEMS_PER_STEP;
    }
    return parts;
  }

  /** gRPC would eject even a service's only endpoint, so it gets outlier ejection from two on. */
  #policyOf(type: ResourceType, name: string): CallPolicy {
    const policy = this.#resolver.policyOf(name, this.#view);
    if (type !== 'cds' || !this.#traits.isGrpc || policy.ejectionFailures === 0) return policy;
    this.#countsEndpoints = true;
    return this.#endpoints.countOf(name) > 1 ? policy : { ...policy, ejectionFailures: 0 };
  }

  #addWildcardClusters(names: Set<string>): void {
    const { cds } = this.#types;
    if (!isWildcard(cds)) {
      this.#allClusters?.close();
      this.#allClusters = undefined;
      return;
    }
    for (const name of this.#listedClusters) names.add(name);
    if (this.#listedClusters.length > 0) return;
    this.#allClusters ??= this.#services.clusters.subscribe(this.#view, () => {
      cds.isChanged = true;
      this.#wake();
    });
    for (const name of this.#allClusters.names()) names.add(name);
    if (names.size <= MAX_NAMES) return;
    throw new RegistryError(
      'resourceExhausted',
      `too many services for wildcard CDS, limit ${MAX_NAMES}: name the clusters, or use a token that reads fewer services`,
    );
  }

  /**
   * After a restore, wildcard CDS keeps the clusters that the client uses and that are not known
   * yet. Returns false while the client has not had time to name them.
   */
  #addUnknownClusters(names: Set<string>): boolean {
    const { node, clock } = this.#services.context;
    const { protection } = node.registry;
    if (this.#allClusters === undefined || !protection.isRestoring) return true;
    const used = this.#types.eds.names;
    const { size } = names;
    for (const name of used ?? []) {
      const target = names.has(name) ? undefined : this.#resolver.targetOf(name, this.#view);
      if (target && protection.isUnknown(target.namespace, target.service)) names.add(name);
    }
    const isReady = used !== undefined || this.#hasAwaitedNames;
    if (isReady && names.size === size) return true;
    this.#cancelPoll ??= clock.after(UNKNOWN_POLL_MS, () => {
      this.#cancelPoll = undefined;
      this.#hasAwaitedNames = true;
      this.#types.cds.isChanged = true;
      this.#wake();
    });
    return isReady;
  }

  #send(type: ResourceType, resources: Resource): void {
    const { context, counters } = this.#services;
    const nonce = String(++this.#lastNonce);
    const newest = context.node.registry.revision;
    const complete = type === 'eds' ? this.#endpoints.completeRevision : newest;
    const versionInfo = formatVersion({ newest, complete });
    const response = encodeResponse(type, { versionInfo, nonce }, resources);
    const limit = UNSPLIT_FACTOR * context.limits.messageOutBytes;
    if (sizeOf(response) > limit) {
      const problem = `the ${type.toUpperCase()} response has ${sizeOf(response)} bytes, limit ${limit}: subscribe to less, or raise message_out_bytes`;
      throw new RegistryError('resourceExhausted', problem);
    }
    this.#types[type].unacknowledged = { nonce, sentAtMs: context.clock.now() };
    counters.responses[type]++;
    this.#call.writeParts(response);
  }
}
