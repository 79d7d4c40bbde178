// A typed gRPC client of the cluster, with failover between endpoints.
import { type CallOptions, type Client, Metadata, type ServiceError } from '@grpc/grpc-js';
import { clientConstructors } from '../../shared/schema/clients.ts';
import type { AccessDefinition } from '../../shared/schema/gen/rollcall/v1/Access.ts';
import type {
  ClusterClient,
  ClusterDefinition,
} from '../../shared/schema/gen/rollcall/v1/Cluster.ts';
import type { DefinitionsDefinition } from '../../shared/schema/gen/rollcall/v1/Definitions.ts';
import type { DiagnosticsResponse__Output } from '../../shared/schema/gen/rollcall/v1/DiagnosticsResponse.ts';
import type { Member } from '../../shared/schema/gen/rollcall/v1/Member.ts';
import type { MembersResponse__Output } from '../../shared/schema/gen/rollcall/v1/MembersResponse.ts';
import type {
  RegistryDefinition,
  RegistryClient as RegistryStub,
} from '../../shared/schema/gen/rollcall/v1/Registry.ts';
import type { StatusResponse__Output } from '../../shared/schema/gen/rollcall/v1/StatusResponse.ts';
import type { TlsFiles } from '../../shared/net/tls/tls-files.ts';
import { ANONYMOUS, type ChannelSettings, Channels } from './connection/channels.ts';
import { ClientError, clientErrorFrom } from './errors/client-error.ts';
import type { HoldConnection } from './connection/connection-holds.ts';
import type { TokenSource } from './connection/token-source.ts';
import { type Attempt, changeCluster } from './calls/cluster-change.ts';
import { NodeSelector, PROBE_TIMEOUT_MS } from './connection/node-selector.ts';
import { ATTEMPT_TIMEOUT_MS, withFailover } from './calls/retry.ts';
import type { ClientRuntime } from './runtime.ts';

export interface RegistryClientOptions extends ChannelSettings {
  /** At least one `host:port`. A name with several addresses stands for all of them. */
  readonly endpoints: readonly string[];
  /**
   * Spreads clients over the endpoints: consecutive numbers prefer different ones. Default: the
   * listed order.
   */
  readonly spread?: number | undefined;
  /** The timeout of a call including retries, in milliseconds. Default: 10000. */
  readonly timeoutMs?: number;
  /** See RetryOptions. */
  readonly unreachableMs?: number | undefined;
}

export interface CallContext {
  /** Cancels the call at once, leaving its outcome unknown. */
  readonly signal?: AbortSignal;
  /** Stops retries but lets the current attempt finish, so that its outcome is known. */
  readonly stopRetries?: AbortSignal;
  /** Precedes each attempt. If it resolves with false, the call fails. */
  readonly precondition?: () => Promise<boolean>;
  /** The timeout including retries, in milliseconds. Default: the client's. */
  readonly timeoutMs?: number;
  /** The timeout of one attempt, in milliseconds. Default: 3000. */
  readonly attemptMs?: number;
  /** Called with the connection that carried the response. */
  readonly onResponse?: (hold: HoldConnection) => void;
}

/** An RPC method definition from proto-loader. */
interface Method<Request, Response> {
  readonly path: string;
  readonly requestSerialize: (request: Request) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Response;
}
type Call<Request, Response> = (request: Request, context?: CallContext) => Promise<Response>;

const DEFAULT_TIMEOUT_MS = 10_000;
/** A node that runs responds to Status within this time. */
const LIVENESS_MS = 500;

/**
 * Open until close(). Calls reject with ClientError. Writes must carry a request_id, or a retry may
 * apply them twice.
 */
export class RegistryClient {
  readonly register = this.#withFailover((service) => service.Register);
  readonly registerBatch = this.#withFailover((service) => service.RegisterBatch);
  /** RegisterBatch with a request that is already encoded. */
  readonly registerEncoded = this.#withFailover((service) => ({
    ...service.RegisterBatch,
    requestSerialize: (request: Buffer) => request,
  }));
  readonly deregister = this.#withFailover((service) => service.Deregister);
  readonly heartbeat = this.#withFailover(
    (service) => service.Heartbeat,
    (endpoint, response) => this.nodes.onMembership(endpoint, response.membership_index),
  );
  readonly setStatus = this.#withFailover((service) => service.SetStatus);
  readonly reportCheck = this.#withFailover((service) => service.ReportCheck);
  readonly getInstance = this.#withFailover((service) => service.GetInstance);
  readonly explain = this.#withFailover((service) => service.Explain);
  readonly history = this.#withFailover((service) => service.History);
  readonly listInstances = this.#withFailover((service) => service.ListInstances);
  readonly listServices = this.#withFailover((service) => service.ListServices);
  readonly listEmptyServices = this.#withFailover((service) => service.ListEmptyServices);
  readonly retireService = this.#withFailover((service) => service.RetireService);
  readonly listCallers = this.#withFailover((service) => service.ListCallers);
  readonly listHostNames = this.#withFailover((service) => service.ListHostNames);
  readonly listAgentMaintenance = this.#withFailover((service) => service.ListAgentMaintenance);
  readonly endAgentMaintenance = this.#withFailover((service) => service.EndAgentMaintenance);

  readonly timeoutMs: number;
  readonly runtime: ClientRuntime;
  readonly nodes: NodeSelector;
  /** Set while the latest probe shows a problem with a certificate. */
  certificateProblem: string | undefined;
  readonly #unreachableMs: number | undefined;
  readonly #tls: TlsFiles | undefined;
  readonly #token: TokenSource | undefined;
  readonly #channels: Channels;
  readonly #closed = new AbortController();

  constructor(options: RegistryClientOptions) {
    const { endpoints: configured, spread, runtime } = options;
    const closed = this.#closed.signal;
    this.timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS;
    this.runtime = runtime;
    this.#unreachableMs = options.unreachableMs;
    this.#tls = options.tls;
    this.#token = options.token;
    this.#channels = new Channels(options, closed, (endpoint) => this.nodes.nameOf(endpoint));
    this.nodes = new NodeSelector({
      configured,
      spread,
      usesProxy: options.useProxy === true,
      runtime,
      closed,
      channels: this.#channels,
      status: (endpoint, as) => this.#probe(endpoint, as === 'anonymous').catch(() => undefined),
    });
  }

  /** The configured endpoints, and a member's address while they are of no use. */
  get endpoints(): readonly string[] {
    return this.nodes.endpoints;
  }

  /** Fetches the status of one node, without failover. */
  status(endpoint: string, timeoutMs: number): Promise<StatusResponse__Output> {
    const { Status } = clusterMethods();
    const stub = this.clusterStub(endpoint);
    return this.#callOnce(stub, endpoint, Status, { with_uuid: true }, timeoutMs, undefined);
  }

  /** Fetches the settings and metrics of one node, without failover. */
  diagnostics(endpoint: string): Promise<DiagnosticsResponse__Output> {
    const stub = this.clusterStub(endpoint);
    const { Diagnostics } = clusterMethods();
    return this.#callOnce(stub, endpoint, Diagnostics, {}, this.timeoutMs, undefined);
  }

  /** Installs a certificate on one node. Resolves with the expiry that its peer port serves. */
  async renewCertificate(endpoint: string, certificate: string): Promise<number> {
    const [stub, method] = [this.clusterStub(endpoint), clusterMethods().RenewCertificate];
    const call = this.#callOnce(stub, endpoint, method, { certificate }, this.timeoutMs, undefined);
    return Number((await call).peer_expires_at_ms);
  }

  /**
   * Adds a node to the membership. Without an incarnation, `member` announces a node that will join
   * later. With one, this is the join request of that node.
   */
  addMember(member: Member, context?: CallContext): Promise<MembersResponse__Output> {
    return this.#adminCall(clusterMethods().AddMember, { member }, context);
  }

  promoteMember(nodeId: string, context?: CallContext): Promise<MembersResponse__Output> {
    return this.#adminCall(clusterMethods().PromoteMember, { node_id: nodeId }, context);
  }

  removeMember(nodeId: string, context?: CallContext): Promise<MembersResponse__Output> {
    return this.#adminCall(clusterMethods().RemoveMember, { node_id: nodeId }, context);
  }

  /**
   * Transfers leadership to `nodeId`, or to the most up-to-date follower if it is ''. Returns the
   * status of the contacted node after the transfer.
   */
  transferLeadership(nodeId: string, context?: CallContext): Promise<StatusResponse__Output> {
    return this.#adminCall(clusterMethods().TransferLeadership, { node_id: nodeId }, context);
  }

  /** Access control calls. Writes carry a request_id, so retries are safe. */
  readonly access = {
    bootstrap: this.#grantCall((service) => service.Bootstrap),
    create: this.#grantCall((service) => service.CreateGrant),
    change: this.#grantCall((service) => service.ChangeGrant),
    rotate: this.#grantCall((service) => service.RotateGrant),
    list: this.#withFailover(() => clientConstructors().Access.service.ListGrants),
    history: this.#withFailover(() => clientConstructors().Access.service.GrantHistory),
    revoke: this.#grantCall((service) => service.RevokeGrant),
  };

  /** Service definition calls. */
  readonly definitions = {
    put: this.#withFailover(() => definitionMethods().PutDefinition),
    delete: this.#withFailover(() => definitionMethods().DeleteDefinition),
    get: this.#withFailover(() => definitionMethods().GetDefinition),
    list: this.#withFailover(() => definitionMethods().ListDefinitions),
    getProtection: this.#withFailover(() => definitionMethods().GetProtection),
    setProtection: this.#withFailover(() => definitionMethods().SetProtection),
    endLastResort: this.#withFailover(() => definitionMethods().EndLastResort),
    previewRemoval: this.#withFailover(() => definitionMethods().PreviewRemoval),
  };

  /** The Registry stub of an endpoint, for streaming calls. */
  stub(endpoint: string): RegistryStub {
    return this.#channels.to(endpoint).registry;
  }

  /** The Cluster stub of an endpoint. */
  clusterStub(endpoint: string): ClusterClient {
    return this.#channels.to(endpoint).cluster;
  }

  /**
   * Converts a gRPC error. An authentication failure is retryable if the token has been rotated
   * since `sentToken` was sent; otherwise the message explains how to replace it.
   */
  toClientError(error: ServiceError, endpoint: string, sentToken: string | undefined): ClientError {
    const failure = clientErrorFrom(error, endpoint, this.#tls);
    if (failure.status !== 'UNAUTHENTICATED' || this.#token === undefined) return failure;
    const isRotated = this.#token.reread() !== sentToken;
    const { message, status } = failure;
    return new ClientError(isRotated ? message : `${message}: ${this.#token.remedy}`, {
      fate: isRotated ? 'retry' : 'final',
      status,
      details: failure,
      cause: error,
    });
  }

  /** True if rejected credentials can be replaced without a restart. */
  get canRotateCredentials(): boolean {
    return this.#token?.isFile ?? true;
  }

  /** Aborted by close(). */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** True if the client has credentials: a token or a client certificate. */
  get hasCredentials(): boolean {
    return this.#token !== undefined || this.#tls?.content.keyPair !== undefined;
  }

  /** The token that a call would send now. Read it before a call, for `toClientError`. */
  get currentToken(): string | undefined {
    return this.#token?.current;
  }

  /** Reads the token and TLS files now, instead of at the next periodic check. */
  async reloadCredentials(): Promise<void> {
    this.#token?.reread();
    await this.#tls?.reload();
  }

  close(): void {
    this.#closed.abort();
    this.#channels.close();
  }

  async #probe(endpoint: string, isAnonymous: boolean): Promise<StatusResponse__Output> {
    this.closed.throwIfAborted();
    const stub = this.clusterStub(endpoint);
    const { Status } = clusterMethods();
    try {
      const status = await this.#callOnce(
        stub,
        endpoint,
        Status,
        {},
        PROBE_TIMEOUT_MS,
        this.closed,
        isAnonymous,
      );
      // An open connection outlives the certificate.
      const isExpired =
        (Number(status.certificate_expires_at_ms) || Infinity) < this.runtime.unixNow();
      this.certificateProblem = isExpired
        ? `the certificate of ${endpoint} has expired`
        : undefined;
      return status;
    } catch (error) {
      if (error instanceof ClientError && error.isCertificateError)
        this.certificateProblem = error.message;
      throw error;
    }
  }

  #grantCall<Request, Response>(
    pick: (service: AccessDefinition) => Method<Request, Response>,
  ): Call<Request, Response> {
    return (request, context) =>
      this.#adminCall(pick(clientConstructors().Access.service), request, context, true);
  }

  #adminCall<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    context: CallContext | undefined,
    isIdempotent = false,
  ): Promise<Response> {
    const { endpoints, timeoutMs, runtime } = this;
    const signal = context?.signal;
    const attempt: Attempt<Response> = (endpoint, limitMs) =>
      this.#callOnce(this.clusterStub(endpoint), endpoint, method, request, limitMs, signal);
    const status = (endpoint: string, limitMs: number): Promise<StatusResponse__Output> =>
      this.status(endpoint, limitMs);
    const options = { endpoints, timeoutMs, runtime, signal, status, isIdempotent };
    return changeCluster({ ...options, unreachableMs: this.#unreachableMs }, attempt);
  }

  /** Wraps an RPC method with failover. The schema is loaded on the first call. */
  #withFailover<Request, Response>(
    pick: (service: RegistryDefinition) => Method<Request, Response>,
    onResponse?: (endpoint: string, response: Response) => void,
  ): Call<Request, Response> {
    return async (request, context = {}) => {
      const { timeoutMs = this.timeoutMs, attemptMs, signal, stopRetries, precondition } = context;
      const method = pick(clientConstructors().Registry.service);
      const { nodes, runtime } = this;
      if (nodes.ready !== undefined) await nodes.ready;
      const options = {
        route: () => nodes.route,
        timeoutMs,
        runtime,
        signal: stopRetries ?? signal,
        precondition,
        unreachableMs: this.#unreachableMs,
        mayFindMore: (sinceMs: number) => nodes.mayFindMore(sinceMs),
        ...(attemptMs === undefined ? {} : { attemptMs }),
      };
      // In a drain, or with a short timeout, one attempt would leave no time for a second node.
      const longestMs = attemptMs ?? ATTEMPT_TIMEOUT_MS;
      const checksLiveness = longestMs > Math.min(ATTEMPT_TIMEOUT_MS, timeoutMs / 2);
      return withFailover(options, async (endpoint, limitMs) => {
        const [{ registry: stub, holds }, [preferred]] = [this.#channels.to(endpoint), nodes.route];
        const call = (cancel: AbortSignal | undefined): Promise<Response> =>
          this.#callOnce(stub, endpoint, method, request, limitMs, cancel);
        try {
          const response = await (checksLiveness
            ? this.#whileResponsive(endpoint, Math.min(LIVENESS_MS, timeoutMs / 5), signal, call)
            : call(signal));
          // A call that began before a move must not undo it.
          if (endpoint !== preferred) nodes.prefer(endpoint);
          onResponse?.(endpoint, response);
          context.onResponse?.(holds.hold);
          return response;
        } catch (error) {
          if (error instanceof ClientError && signal?.aborted !== true)
            nodes.onFailure(endpoint, error);
          throw error;
        }
      });
    };
  }

  /** Cancels the call if its node stops responding while another responds. */
  async #whileResponsive<Response>(
    endpoint: string,
    livenessMs: number,
    signal: AbortSignal | undefined,
    call: (cancel: AbortSignal) => Promise<Response>,
  ): Promise<Response> {
    const done = new AbortController();
    const cancel = (): void => done.abort();
    if (signal?.aborted === true) cancel();
    signal?.addEventListener('abort', cancel, { once: true });
    void this.nodes.untilUnresponsive(endpoint, livenessMs, done.signal).then(cancel);
    try {
      return await call(done.signal);
    } catch (cause) {
      if (!done.signal.aborted || signal?.aborted === true) throw cause;
      const parts = { fate: 'unknown', status: 'DEADLINE_EXCEEDED', cause } as const;
      throw new ClientError(`${endpoint} did not respond in time`, parts);
    } finally {
      signal?.removeEventListener('abort', cancel);
      cancel();
    }
  }

  #callOnce<Request, Response>(
    stub: Client,
    endpoint: string,
    { path, requestSerialize, responseDeserialize }: Method<Request, Response>,
    request: Request,
    timeoutMs: number,
    signal: AbortSignal | undefined,
    isAnonymous = false,
  ): Promise<Response> {
    const sentToken = this.currentToken;
    return new Promise((resolve, reject) => {
      const options: CallOptions = { deadline: this.runtime.unixNow() + timeoutMs };
      const cancel = (): void => call.cancel();
      const call = stub.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        isAnonymous ? ANONYMOUS : new Metadata(),
        options,
        (error, value) => {
          signal?.removeEventListener('abort', cancel);
          if (error !== null) reject(this.toClientError(error, endpoint, sentToken));
          else if (value !== undefined) resolve(value);
          else reject(new ClientError('empty response', { fate: 'unknown', status: 'OK' }));
        },
      );
      if (signal?.aborted === true) cancel();
      else signal?.addEventListener('abort', cancel, { once: true });
    });
  }
}

const clusterMethods = (): ClusterDefinition => clientConstructors().Cluster.service;
const definitionMethods = (): DefinitionsDefinition => clientConstructors().Definitions.service;
