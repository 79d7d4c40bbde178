// The SDK client: service registration and service discovery over one connection.
import type { AgentOptions } from 'node:http';
import type { Server } from 'node:net';
import type { ChannelCredentials } from '@grpc/grpc-js';
import { ServiceCaller } from './adapters/caller.ts';
import { AGENT_OPTIONS, ServiceAgent } from './adapters/http-agent.ts';
import { ServiceChannel } from './adapters/service-channel.ts';
import { parseAffinity } from './balancer/affinity.ts';
import { parsePolicyName } from './balancer/policies.ts';
import type { CacheFile } from './cache/cache-file.ts';
import { ServiceCache } from './cache/service-cache.ts';
import { READ_OPTIONS, type AskOptions } from './discovery/read-once.ts';
import { type Explanation, fetchExplanation } from './discovery/explanation.ts';
import { FilteredView } from './discovery/filtered-view.ts';
import { fetchHistory, type HistoryOptions, type PastChange } from './discovery/history.ts';
import type { Instance } from './discovery/instance.ts';
import {
  type QueryContext,
  type InstanceOptions,
  fetchInstance,
  fetchInstances,
  type InstancesOptions,
  fetchServices,
  type ServicesOptions,
  type ServiceSummary,
} from './discovery/queries.ts';
import { Service, type ServiceOptions } from './discovery/service.ts';
import { UsedServices } from './discovery/used-services.ts';
import { WatchStreams } from './discovery/watch-streams.ts';
import { type Logger, createEventEmitter } from './core/events.ts';
import type { RegistryApi } from './core/registry-api.ts';
import { isServiceName, validNamespace, validService } from './core/options/names.ts';
import { checkOptions } from './core/options/option-names.ts';
import { Outage } from './core/outage.ts';
import type { OwnInstance } from './registration/own-instance.ts';
import type { ActiveOptions, ActiveWork, RegisterOptions } from './registration/options.ts';
import { Provider } from './registration/provider.ts';
import type { OtherServer } from './registration/server-address.ts';
import { ClientError } from './core/errors/client-error.ts';
import { POLICY_LIMITS } from '../shared/model/routing/call-policy.ts';
import { noteRegistration } from './core/options/client-name.ts';

export interface ExplainOptions extends AskOptions {
  /** Default: the client's namespace. */
  readonly namespace?: string;
}

/**
 * Client options for grpc-js. The types of two copies of grpc-js are incompatible, so the channel
 * is typed as `never`, which every copy accepts.
 */
export interface GrpcOptions {
  readonly channelFactoryOverride: (target: string, credentials: object, options: object) => never;
}

/** @internal */
export interface ClientParts {
  readonly api: RegistryApi;
  readonly namespace: string;
  readonly logger: Logger | undefined;
  /** Closed with the client. */
  readonly cacheFile?: CacheFile | undefined;
}

interface ServiceEntry {
  readonly service: Service;
  readonly caller: ServiceCaller;
}

const SERVICE_OPTIONS = {
  namespace: true,
  tags: true,
  port: true,
  zone: true,
  protocol: true,
  timeoutMs: true,
  maxAttempts: true,
  policy: true,
  affinity: true,
} as const;
const EXPLAIN_OPTIONS = { ...READ_OPTIONS, namespace: true } as const;

/** A registry client, for service registration and discovery. Create one with `rollcall()`. */
export class Rollcall {
  readonly #api: RegistryApi;
  readonly #namespace: string;
  readonly #streams: WatchStreams;
  readonly #cache: ServiceCache | undefined;
  readonly #provider: Provider;
  /** For each watched service, by options. */
  readonly #services = new WeakMap<object, Map<string, ServiceEntry>>();
  readonly #used = new UsedServices();
  readonly #closed = new AbortController();

  /** @internal */
  constructor({ api, namespace, logger, cacheFile }: ClientParts) {
    this.#api = api;
    this.#namespace = namespace;
    const emit = createEventEmitter(logger);
    this.#cache = cacheFile && new ServiceCache(cacheFile, api.runtime);
    const outage = new Outage({
      onStart: (reason) => {
        this.#cache?.setOutage(true);
        emit({ kind: 'outage', reason });
      },
      onEnd: () => {
        this.#cache?.setOutage(false);
        emit({ kind: 'outage-over' });
      },
    });
    this.#streams = new WatchStreams(api, outage, emit);
    this.#provider = new Provider({ api, namespace, outage, emit, closed: this.#closed.signal });
  }

  /**
   * Starts watching a service and returns a handle for discovery and load balancing. The same
   * arguments return the same object. Throws a TypeError for an invalid name or option.
   */
  service(name: string, options: ServiceOptions = {}): Service {
    checkOptions(options, SERVICE_OPTIONS);
    return this.#entryFor(name, options).service;
  }

  /**
   * Explains why an instance does or does not receive traffic, what determined that, and since
   * when. For a removed instance, reports what removed it. Rejects with a ClientError if no node
   * responds.
   */
  async explain(id: string, options: ExplainOptions = {}): Promise<Explanation> {
    checkOptions(options, EXPLAIN_OPTIONS);
    const { namespace = this.#namespace, ...rest } = options;
    const subject = { namespace: validNamespace(namespace), instance_id: id };
    return fetchExplanation(this.#api, this.#closed.signal, subject, rest);
  }

  /**
   * Reads the audit log of instance changes, newest first. Rejects with a ClientError if no node
   * responds.
   */
  history(options: HistoryOptions = {}): Promise<readonly PastChange[]> {
    return fetchHistory(this.#api, this.#closed.signal, this.#namespace, options);
  }

  /**
   * Lists the services that have instances, sorted by name. Rejects with a ClientError if no node
   * responds, or if `atRevision` is in the future or no longer retained.
   */
  services(options: ServicesOptions = {}): Promise<readonly ServiceSummary[]> {
    return fetchServices(this.#queryContext, options);
  }

  /**
   * Fetches all instances of a service, in any status, from a node. Rejects like `services`. For
   * the cached list of instances that receive traffic, use `service(name).instances`.
   */
  instances(service: string, options: InstancesOptions = {}): Promise<readonly Instance[]> {
    return fetchInstances(this.#queryContext, service, options);
  }

  /**
   * Fetches an instance by id. Resolves with undefined if it is not registered (at `atRevision`, if
   * set). Rejects like `services`.
   */
  instance(id: string, options: InstanceOptions = {}): Promise<Instance | undefined> {
    return fetchInstance(this.#queryContext, id, options);
  }

  /**
   * Creates a load-balancing agent for node:http and libraries built on it: `http://payment/…` goes
   * to an instance of `payment`. Host names with a dot, IP addresses and localhost bypass service
   * discovery.
   */
  httpAgent(options: AgentOptions & ServiceOptions = {}): ServiceAgent {
    checkOptions<object>(options, { ...SERVICE_OPTIONS, ...AGENT_OPTIONS });
    parseAffinity(options.affinity);
    const callerFor = (host: string): ServiceCaller | undefined =>
      isServiceName(host) && host !== 'localhost'
        ? this.#entryFor(host, options, 'request').caller
        : undefined;
    return new ServiceAgent({ ...options, callerFor });
  }

  /**
   * Returns grpc-js client options that load-balance each call: `new
   * PaymentClient('rollcall:///payment', credentials, rollcall.grpc())`.
   */
  grpc(options: ServiceOptions = {}): GrpcOptions {
    checkOptions(options, SERVICE_OPTIONS);
    return {
      channelFactoryOverride: (target: string, credentials: object, given: object) => {
        const service = validService(target.replace(/^rollcall:(\/\/)?\/*/, ''));
        const { caller } = this.#entryFor(service, options);
        return new ServiceChannel({
          target,
          service,
          credentials: credentials as ChannelCredentials,
          options: given,
          caller,
          keepAlive: () => this.#api.runtime.keepAlive?.(),
        }) as never;
      },
    };
  }

  /** Low-level access to a service's load balancer, for intermediaries such as a proxy. */
  caller(name: string, options: ServiceOptions = {}): ServiceCaller {
    return this.#entryFor(name, options).caller;
  }

  get #queryContext(): QueryContext {
    return { api: this.#api, closed: this.#closed.signal, defaultNamespace: this.#namespace };
  }

  #entryFor(
    name: string,
    options: ServiceOptions,
    by: 'handle' | 'request' = 'handle',
  ): ServiceEntry {
    this.#closed.signal.throwIfAborted();
    const { namespace = this.#namespace, tags = [], port, zone, protocol = 'http' } = options;
    const policy = parsePolicyName(options.policy ?? 'balanced');
    const affinity = parseAffinity(options.affinity);
    const limits = {
      timeoutMs: limitOption('timeoutMs', options.timeoutMs, POLICY_LIMITS.timeout_ms),
      maxAttempts: limitOption('maxAttempts', options.maxAttempts, POLICY_LIMITS.max_attempts),
    };
    const key = JSON.stringify([limits, tags, port, zone, protocol, policy, affinity]);
    const watched = this.#streams.service(validNamespace(namespace), validService(name));
    const unused = this.#used.use(watched, by);
    if (unused !== undefined) {
      this.#streams.release(unused);
      this.#cache?.delete(unused);
    }
    const entries = this.#services.get(watched) ?? new Map<string, ServiceEntry>();
    const known = entries.get(key);
    if (known !== undefined) return known;
    this.#cache?.add(watched);
    const { runtime } = this.#api;
    const view = new FilteredView(watched, { tags, port }, runtime);
    const caller = new ServiceCaller({
      view,
      runtime,
      policy,
      affinity,
      zone,
      protocol,
      ...limits,
    });
    const parts = { view, caller, api: this.#api, tags, closed: this.#closed.signal };
    const entry = { service: new Service(parts), caller };
    this.#services.set(watched, entries.set(key, entry));
    return entry;
  }

  /**
   * Registers the server once it is listening, and keeps it registered with heartbeats. Retries
   * while the registry is unavailable, until `options.signal` is aborted. Rejects with a TypeError
   * for invalid options or a listen address that clients could not reach, and with a ClientError if
   * the registry rejects the registration.
   */
  register(
    service: string,
    server: Server | OtherServer,
    options: RegisterOptions = {},
  ): Promise<OwnInstance> {
    noteRegistration(service);
    return this.#provider.register(service, server, options);
  }

  /**
   * Runs `work` whenever this process is the one active instance of the service, whose name then
   * leads to `server`. Resolves after a shutdown. Rejects like `register`, or if the work fails or
   * outlasts its lease.
   */
  runActive(
    service: string,
    server: Server | OtherServer | undefined,
    work: ActiveWork,
    options: ActiveOptions = {},
  ): Promise<void> {
    noteRegistration(service);
    return this.#provider.runActive(service, server, work, options);
  }

  /**
   * Stops all watches, deregisters the remaining instances and closes the connection. Does not
   * close registered servers.
   */
  async close(): Promise<void> {
    if (this.#closed.signal.aborted) return;
    const parts = { fate: 'final', status: 'CANCELLED' } as const;
    this.#closed.abort(new ClientError('this client is closed', parts));
    this.#streams.close();
    const release = this.#api.runtime.keepAlive?.();
    try {
      await Promise.all([this.#provider.close(), this.#cache?.close()]);
    } finally {
      this.#api.close();
      release?.();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function limitOption(name: string, value: number | undefined, max: number): number | undefined {
  if (value === undefined || (Number.isInteger(value) && value >= 0 && value <= max)) return value;
  throw new TypeError(`${name}: must be an integer from 0 to ${max}`);
}
