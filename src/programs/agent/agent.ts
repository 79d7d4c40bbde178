// The host agent's loop. It applies each new configuration atomically, sends check results as they
// change, and renews the services three times per TTL (docs/design/integrations.md).
import { ClientError, type InstanceSpec, register } from '../../client/index.ts';
import { NODE_SERVICE } from '../../shared/model/consul/stored-node.ts';
import { CheckRunner, describeResult, type RunCheck } from './check-runner.ts';
import type { AgentConfig } from './config-dir.ts';
import { isOptional, nodesWithTtl, staleNodeAdvice } from './host-node.ts';
import { configDirOf, type HostService, type LocalCheck } from './host-service.ts';
import { hostMatcher, readMoved } from './moved-host.ts';
import { rejectionOf } from './registry-rules.ts';
import { deregister, ServiceSync, type SyncContext } from './service-sync.ts';
import { forEach, SyncLoop } from './sync-loop.ts';
import {
  eachFailedInstance,
  inheritedResult,
  nodeMaintenanceOf,
  type Predecessor,
  readCopy,
  readRecord,
} from './takeover.ts';

export interface AgentOptions extends SyncContext {
  readonly runCheck: RunCheck;
  readonly configDirs: readonly string[];
  readonly ttlMs: number;
}

export class Agent {
  readonly #options: AgentOptions;
  readonly #checks: CheckRunner;
  #config: AgentConfig | undefined;
  #pending: AgentConfig | undefined;
  #services = new Map<string, ServiceSync>();
  /** Services that are no longer configured, and not yet deregistered. */
  readonly #leaving = new Map<string, ServiceSync>();
  /** The namespaces whose node was logged as denied since the last reload. */
  readonly #deniedNodes = new Set<string | undefined>();
  readonly #loop: SyncLoop;
  #sweepAtMs = Number.POSITIVE_INFINITY;

  constructor(options: AgentOptions) {
    this.#options = options;
    this.#loop = new SyncLoop(options);
    this.#checks = new CheckRunner(options.client.runtime, options.runCheck, (check, result) => {
      options.log(
        result.status === 'healthy' ? 'info' : 'warn',
        'check',
        describeResult(check, result),
      );
      this.#loop.wake();
    });
  }

  /** The latest configuration that the registry has not rejected. */
  get config(): AgentConfig | undefined {
    return this.#pending ?? this.#config;
  }

  /** Takes effect once the registry has accepted all of its services. */
  configure(config: AgentConfig): void {
    this.#pending = config;
    this.#loop.wake();
  }

  /**
   * Runs until stopped, through outages of any length, and leaves the services registered. Rejects
   * with ClientError if the registry rejects the first configuration.
   */
  async run(stop: AbortSignal): Promise<void> {
    const steps = [
      () => this.#applyPending(),
      () => this.#sync(),
      () => this.#removeLeaving(),
      () => this.#sweep(),
    ];
    try {
      await this.#loop.run(steps, stop, () => this.#config === undefined);
    } finally {
      this.#checks.replace([]);
    }
  }

  deregisterAll(): Promise<void> {
    for (const [key, one] of this.#services) this.#leaving.set(key, one);
    return this.#removeLeaving();
  }

  async #applyPending(): Promise<void> {
    const config = this.#pending;
    if (config === undefined) return;
    try {
      await this.#apply(config);
    } catch (cause) {
      if (!(cause instanceof ClientError) || cause.fate !== 'final') throw cause;
      if (this.#config === undefined) throw cause;
      this.#options.log('warn', 'reload-failed', `nothing was reloaded: ${cause.message}`);
    }
    if (this.#pending === config) this.#pending = undefined;
  }

  async #apply(config: AgentConfig): Promise<void> {
    const { log } = this.#options;
    const { services, nodes, address } = config;
    try {
      await this.#replaceServices([...nodesWithTtl(config), ...services]);
    } catch (error) {
      if (!isOptional(nodes, error)) throw error;
      await this.#replaceServices(services);
      const problem = "the host's name and metadata are not stored until the next reload";
      const advice = nodes.map(({ instance }) => `; ${staleNodeAdvice(instance)}`).join('');
      log('warn', 'node-not-stored', `${problem}: ${error.message}${advice}`);
    }
    this.#deniedNodes.clear();
    if (this.#config === undefined) this.#scheduleSweep();
    this.#config = config;
    this.#loop.renewNow();
    const count = `${services.length} service${services.length === 1 ? '' : 's'}`;
    log('info', 'registered', `registered ${count} of ${address}`);
  }

  async #replaceServices(services: readonly HostService[]): Promise<void> {
    const { client, newRequestId, log } = this.#options;
    const records = new Map<string, Predecessor | undefined>();
    const onError = (cause: unknown): never => {
      if (!(cause instanceof ClientError) || cause.fate !== 'final') throw cause;
      const { fate, status } = cause;
      throw new ClientError(describeRejection(cause, services), { fate, status, cause });
    };
    await forEach(services, async (service) => {
      const before =
        (await readMoved(client, service, this.#config)) ??
        (await readRecord(client, service.instance)) ??
        (await readCopy(client, service.instance));
      records.set(service.key, before);
    }).catch(onError);
    const planned = services.map((service) => {
      const before = records.get(service.key);
      const resultOf = (check: LocalCheck) => inheritedResult(service, check, before);
      const sync = new ServiceSync(this.#options, this.#checks, service);
      const checks = service.checks.map((check) => [check, resultOf(check)] as const);
      return { sync, checks, instance: sync.prepare(before, resultOf) };
    });
    if (planned.length > 0) {
      const instances = planned.map(({ instance }) => instance);
      const { generations } = await register(client, instances, newRequestId()).catch(onError);
      for (const [at, { sync }] of planned.entries()) sync.generation = generations[at] ?? '0';
    }
    if (records.values().some((one) => one && nodeMaintenanceOf(one) !== undefined)) {
      const fix = 'to end it, run `consul maint -disable` on this host against Rollcall';
      log('warn', 'node-maintenance', `took over Consul's node maintenance: ${fix}`);
    }
    for (const [key, one] of this.#services) this.#leaving.set(key, one);
    this.#services = new Map(planned.map(({ sync }) => [sync.service.key, sync]));
    for (const key of this.#services.keys()) this.#leaving.delete(key);
    this.#checks.replace(planned.flatMap(({ checks }) => checks));
  }

  async #sync(): Promise<void> {
    const ttls = this.#config?.services.map((service) => service.ttlMs) ?? [];
    const scope = this.#loop.nextScope(Math.min(this.#options.ttlMs, ...ttls));
    if (this.#loop.hasFailed) this.#scheduleSweep();
    await forEach(this.#services.values(), async (one) => {
      if (await one.sync(scope).catch(this.#tolerateDeniedNode(one.service.instance)))
        this.#scheduleSweep();
    });
  }

  /** The services do not depend on the permission for the host's node. Rethrows other errors. */
  #tolerateDeniedNode(instance: InstanceSpec): (error: unknown) => false {
    return (error) => {
      const isDenied = error instanceof ClientError && error.status === 'PERMISSION_DENIED';
      if (!isDenied || instance.service_name !== NODE_SERVICE) throw error;
      if (this.#deniedNodes.has(instance.namespace)) return false;
      this.#deniedNodes.add(instance.namespace);
      const problem = `cannot update the host's node: ${error.message}`;
      this.#options.log('warn', 'node-not-stored', `${problem}; ${staleNodeAdvice(instance)}`);
      return false;
    };
  }

  #removeLeaving(): Promise<void> {
    return forEach(this.#leaving.values(), async ({ service, generation }) => {
      await deregister(this.#options, service.instance, generation).catch(
        this.#tolerateDeniedNode(service.instance),
      );
      this.#leaving.delete(service.key);
    });
  }

  #scheduleSweep(): void {
    const { client, ttlMs } = this.#options;
    this.#sweepAtMs = client.runtime.now() + (2 + client.runtime.random()) * ttlMs;
  }

  /**
   * Deregisters the services whose files were removed while the agent was stopped, or since the
   * backup, and those of an earlier address. They have expired by now, so only failed
   * instances have to be listed.
   */
  async #sweep(): Promise<void> {
    const { client, configDirs } = this.#options;
    if (client.runtime.now() < this.#sweepAtMs) return;
    this.#sweepAtMs = Number.POSITIVE_INFINITY;
    const markers = new Set(configDirs.map((one) => JSON.stringify(one)));
    const isOfHost = hostMatcher(client, this.#config);
    for await (const one of eachFailedInstance(client)) {
      const { namespace, instance_id: id } = one;
      const isOwn = markers.has(configDirOf(one) ?? '') && (await isOfHost(one));
      if (isOwn && !this.#services.has(`${namespace}/${id}`)) {
        await deregister(this.#options, one, one.generation).catch(this.#tolerateDeniedNode(one));
      }
      // The list may be long.
      if (this.#loop.isRenewalDue) await this.#sync();
    }
  }
}

/** Names the file of the service that the registry rejected. */
function describeRejection(error: ClientError, services: readonly HostService[]): string {
  const [path, position = 0] = /^instance(?:s\[(\d+)\]|\b)/.exec(error.field ?? '') ?? [];
  const service = path
    ? services[Number(position)]
    : services.find(
        ({ instance: one }) => error.resource === `${one.namespace}/${one.service_name}`,
      );
  return service === undefined ? error.message : rejectionOf(service, error);
}
