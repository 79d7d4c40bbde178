// The gRPC method of Envoy's Aggregated Discovery Service. A stream waits for its first request and
// for the node to catch up, is authorized like a watch, and is then served by an XdsSession.
import { formatAddress } from '../../shared/net/address/address.ts';
import { FairLimit } from '../../shared/scheduling/fair-limit.ts';
import { revision } from '../../shared/lib/ids.ts';
import { type ErrorCode, RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { maskTokens } from '../../shared/model/access/token-text.ts';
import type { Call } from '../../shared/net/grpc/call.ts';
import { createThrottledLog, type ThrottledLog } from '../../shared/telemetry/throttled-log.ts';
import { AccessError } from '../../api/auth/access-error.ts';
import { Credentials } from '../../api/auth/credentials.ts';
import { authorizeRead, ownerOf } from '../../api/auth/principal.ts';
import { StreamUser } from '../../api/auth/watch-user.ts';
import { reauthorizeStream } from '../../api/auth/stream-reauthorization.ts';
import { isAuthenticated } from '../../api/grpc/authenticate.ts';
import { checkMessageSize, failCall, streamCaller } from '../../api/grpc/call.ts';
import type { Redirects } from '../../api/grpc/redirects.ts';
import { firstMessageTimeout } from '../../api/grpc/status.ts';
import type { WatchServices } from '../../api/grpc/watch-service.ts';
import type { Caller } from '../../api/auth/caller.ts';
import { notCurrent } from '../../api/handlers/health.ts';
import { staleRead } from '../../api/validation/request.ts';
import { ClusterFeeds } from './cluster-feed.ts';
import type { XdsCounters } from './counters.ts';
import { loadSchema } from './encode.ts';
import { EndpointFeeds } from './endpoint-feed.ts';
import { Evictions } from './evictions.ts';
import { decodeRequest, type DiscoveryRequest } from './request.ts';
import { MAX_NAMES_PER_NODE, type ResourceType } from './resource-types.ts';
import { type XdsServices, XdsSession } from './session.ts';
import { parseVersion } from './version.ts';
import { type Declaration, declaredText } from '../../api/auth/client-identity.ts';
import { UNNAMED_XDS_CLUSTER } from '../../shared/model/callers/client-header.ts';

/** The largest first request that is searched for a token. Envoy's `node` alone has about 60 KB. */
const MAX_ANONYMOUS_BYTES = 256 * 1024;
const MAX_LOGGED_LENGTH = 512;
const CATCH_UP_RETRY_MS = 1000;
const LINEARIZABLE = {
  consistency: 'linearizable',
  minRevision: revision(0),
  maxStalenessMs: 0,
} as const;

interface Services extends WatchServices, Omit<XdsServices, 'context'> {
  readonly warn: ThrottledLog;
  readonly evictions: Evictions;
  readonly redirects: Redirects;
}

export function adsHandler(
  watchServices: WatchServices,
  counters: XdsCounters,
  redirects: Redirects,
): (call: Call) => void {
  const { context } = watchServices;
  const queue = context.node.slicer.createQueue('xds');
  const services = {
    ...watchServices,
    queue,
    counters,
    redirects,
    evictions: new Evictions(context.node, context.clock),
    names: new FairLimit(MAX_NAMES_PER_NODE),
    endpoints: new EndpointFeeds(context, queue),
    clusters: new ClusterFeeds(context, queue),
    warn: createThrottledLog(context.log, context.clock),
  };
  return (call) => new AdsStream(services, call).start();
}

const forLog = (text: string): string => maskTokens(text.slice(0, MAX_LOGGED_LENGTH));

const declarationOf = ({ nodeCluster, nodeId, userAgent }: DiscoveryRequest): Declaration => ({
  name: declaredText((nodeCluster !== UNNAMED_XDS_CLUSTER && nodeCluster) || nodeId),
  software: declaredText(userAgent),
});

class AdsStream {
  readonly #services: Services;
  readonly #call: Call;
  readonly #controller = new AbortController();
  /** Run when the stream ends. */
  readonly #cleanups: (() => void)[] = [];
  #session: XdsSession | undefined;
  #nodeId = '';
  #cancelTimer: () => void = () => {};
  /** The highest revision that the client reported from an earlier stream. */
  #seenRevision = 0;
  #isCatchingUp = false;

  constructor(services: Services, call: Call) {
    this.#services = services;
    this.#call = call;
  }

  start(): void {
    const { context, connections, streams } = this.#services;
    const call = this.#call;
    call.onMessage = (bytes) => this.#onMessage(bytes);
    call.onCancel = () => this.#close();
    call.onHalfClosed = () => {
      this.#close();
      call.finish();
    };
    try {
      this.#cleanups.push(connections.admit(call.connection.peer));
    } catch (error) {
      return this.#fail(error);
    }
    const { watchOpenMs } = context.limits;
    this.#cancelTimer = context.clock.after(watchOpenMs, () => {
      this.#close();
      call.fail(firstMessageTimeout(watchOpenMs));
    });
    streams.add(this.#fail);
  }

  get #isClosed(): boolean {
    return this.#controller.signal.aborted;
  }

  #onMessage(bytes: Buffer): void {
    if (this.#isClosed) return;
    const { context } = this.#services;
    try {
      checkMessageSize(context, bytes);
      if (this.#session !== undefined) return this.#receive(this.#session, decodeRequest(bytes));
      if (bytes.length > MAX_ANONYMOUS_BYTES && !isAuthenticated(context, this.#call)) {
        const problem = `a first request over ${MAX_ANONYMOUS_BYTES} bytes needs a valid token in the authorization header`;
        throw new AccessError('unauthenticated', problem);
      }
      this.#cancelTimer();
      this.#call.pause();
      this.#open(decodeRequest(bytes)).catch(this.#fail);
    } catch (error) {
      this.#fail(error);
    }
  }

  async #open(first: DiscoveryRequest): Promise<void> {
    const { context, counters, evictions } = this.#services;
    this.#nodeId = forLog(first.nodeId);
    const clientKey = `${this.#call.connection.socket.remoteAddress} ${this.#nodeId}`;
    this.#cleanups.push(evictions.add({ clientKey, evict: () => this.#fail(notCurrent()) }));
    const caller = this.#callerWith(first.token);
    await this.#untilCaughtUp();
    const { principal } = await authorizeRead(
      context,
      { ...staleRead(), ...caller.cancellable() },
      caller,
    ).catch((error: unknown) => Promise.reject(withTokenHint(error, caller)));
    if (this.#isClosed) return;
    // A failure here ends only this stream; in a feed's step it would end the process.
    loadSchema();
    const owner = ownerOf(context, caller);
    const user = new StreamUser(context, caller, {
      api: 'xds',
      owner,
      scopes: () => this.#session?.services() ?? [],
      declared: declarationOf(first),
    });
    this.#cleanups.push(context.node.watches.reserve(owner, this.#fail, user));
    const events = {
      onNack: this.#onNack,
      onInvalidName: this.#onInvalidName,
      onDenied: (denial: Error) => this.#logRejection(denial, this.#call.connection.peer),
      onError: this.#fail,
      onUnsubscribed: (namespace: string, service: string) =>
        context.node.lookups.record(user.client(), namespace, service),
    };
    const { userAgent, zone, clusters } = first;
    const client = { owner, grant: principal.grant, userAgent, zone, clusters };
    const session = new XdsSession(this.#services, this.#call, events, client);
    this.#session = session;
    if (this.#isPinned(userAgent)) this.#cleanups.push(context.node.drains.addPinnedWatcher());
    counters.streams++;
    this.#cleanups.push(() => counters.streams--);
    this.#cleanups.push(
      reauthorizeStream(context, caller, {
        onChanged: (current) => session.setGrant(current.grant),
        onLost: this.#fail,
      }),
    );
    this.#receive(session, first);
    this.#call.resume();
  }

  /**
   * A gRPC client that dials this node's own address will use no other. grpc-js is excluded, because
   * it also reports the first address of a list.
   */
  #isPinned(userAgent: string): boolean {
    if (!userAgent.startsWith('gRPC') || userAgent.startsWith('gRPC Node')) return false;
    const { nodeId, members } = this.#services.context.node.status();
    const { localAddress = '', localPort: port = 0 } = this.#call.connection.socket;
    const local = formatAddress({ host: localAddress.replace(/^::ffff:/, ''), port });
    const advertised = members.find((one) => one.nodeId === nodeId)?.clientAddress;
    return [local, advertised].includes(this.#call.header(':authority') ?? '');
  }

  /** gRPC's bootstrap file cannot set a header, so the token may be in the node's metadata. */
  #callerWith(token: string): Caller {
    const caller = streamCaller(this.#call, this.#services.context.clock, this.#controller.signal);
    if (caller.credentials.token.kind !== 'none') return caller;
    return { ...caller, credentials: new Credentials(() => token) };
  }

  /** Never resolves if the stream ends first. */
  #untilCaughtUp(): Promise<void> {
    const { node } = this.#services.context;
    if (node.status().caughtUp) return Promise.resolve();
    return new Promise((resolve) => {
      const unsubscribe = node.onHealthChange(() => {
        if (!node.status().caughtUp) return;
        unsubscribe();
        resolve();
      });
      this.#cleanups.push(unsubscribe);
    });
  }

  #receive(session: XdsSession, request: DiscoveryRequest): void {
    if (request.type === undefined) return;
    const version = request.nonce === '' ? parseVersion(request.versionInfo) : undefined;
    if (version !== undefined) {
      this.#seenRevision = Math.max(this.#seenRevision, version.newest);
      if (!this.#isCatchingUp) this.#catchUp(session);
    }
    session.receive(request.type, request);
  }

  /**
   * A client that comes from another node must not be sent older endpoints. Its version may also be
   * from another cluster, so a quorum's confirmation ends the wait too.
   */
  #catchUp(session: XdsSession): void {
    const { node, clock } = this.#services.context;
    this.#isCatchingUp = node.registry.revision < this.#seenRevision;
    session.setPaused(this.#isCatchingUp);
    if (!this.#isCatchingUp) return;
    const onConfirmed = (): void => {
      this.#seenRevision = 0;
      this.#catchUp(session);
    };
    const retry = (): void => {
      if (this.#isClosed) return;
      this.#cancelTimer = clock.after(CATCH_UP_RETRY_MS, () => this.#catchUp(session));
    };
    node.read({ ...LINEARIZABLE, signal: this.#controller.signal }).then(onConfirmed, retry);
  }

  readonly #onNack = (type: ResourceType, message: string): void => {
    const fields = { reason: type, xdsNode: this.#nodeId, detail: forLog(message) };
    this.#services.warn('xds_nack', this.#call.connection.peer, fields);
  };

  readonly #onInvalidName = (name: string): void => {
    const detail = `${forLog(name)} cannot name a service: use SERVICE.NAMESPACE or its DNS name`;
    this.#services.warn('xds_invalid_name', this.#call.connection.peer, {
      xdsNode: this.#nodeId,
      detail,
    });
  };

  /** Clients retry forever, and most do not show why. */
  #logRejection({ message }: Error, peer: string): void {
    const fields = { xdsNode: this.#nodeId, detail: forLog(message) };
    this.#services.warn('xds_rejected', peer, fields);
  }

  /** Ends the stream with an error. A property because it is passed as a callback. */
  readonly #fail = (error: unknown): void => {
    if (this.#isClosed) return;
    this.#close();
    if (error instanceof AccessError || (error instanceof RegistryError && isClientFault(error)))
      this.#logRejection(error, this.#call.connection.socket.remoteAddress ?? '');
    failCall(this.#services.context, this.#call, error);
    if (!(error instanceof RegistryError && NODE_FAULTS.has(error.code))) return;
    const { connection } = this.#call;
    this.#services.redirects.add(connection.socket.remoteAddress ?? '');
    connection.shutdown();
  };

  #close(): void {
    if (this.#isClosed) return;
    this.#controller.abort();
    this.#cancelTimer();
    this.#services.streams.remove(this.#fail);
    this.#session?.close();
    for (const cleanup of this.#cleanups) cleanup();
  }
}

const NODE_FAULTS: ReadonlySet<ErrorCode> = new Set(['behind', 'shuttingDown']);

const isClientFault = ({ code }: RegistryError): boolean =>
  code === 'invalidArgument' || code === 'resourceExhausted';

function withTokenHint(error: unknown, caller: Caller): unknown {
  const isAnonymous = caller.credentials.token.kind === 'none' && caller.origin().actor === '';
  if (!(error instanceof AccessError) || !isAnonymous) return error;
  const problem =
    'no token was sent: run rollcall xds bootstrap with --token-file, or set the authorization header or rollcall.token in node.metadata';
  return new AccessError('unauthenticated', problem);
}
