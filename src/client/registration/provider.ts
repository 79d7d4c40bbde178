// The registration half of a client: registers the application's servers and keeps them registered.
import type { Server } from 'node:net';
import { restartTimeoutOf } from '../../shared/model/lifecycle/restart-timeout.ts';
import { TEXT_FIELDS } from '../../shared/model/instance/instance-fields.ts';
import { ClientError } from '../core/errors/client-error.ts';
import type { EmitEvent } from '../core/events.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import { validNamespace, validService } from '../core/options/names.ts';
import { checkOptions } from '../core/options/option-names.ts';
import type { Outage } from '../core/outage.ts';
import { finishesWithin, randomHex } from '../core/process.ts';
import type { ActiveOptions, ActiveWork, RegisterOptions } from './options.ts';
import { runActive } from '../election/run-active.ts';
import { advertisedHost } from './advertised-host.ts';
import { CheckReports } from './check-reports.ts';
import type { InstanceSpec } from './registration.ts';
import { buildInstance, withoutWildcardHost } from './definition.ts';
import { OwnInstance } from './own-instance.ts';
import { type ActiveInstance, ActiveInstances } from './active-instances.ts';
import { isOwnServer, untilListening, type OtherServer } from './server-address.ts';
import { Shutdown, TIMEOUT_OPTIONS, parseTimeouts } from './shutdown.ts';
import { shutDownOnSignal } from './signals.ts';
import { workerGroup } from './worker-group.ts';

export interface ProviderParts {
  readonly api: RegistryApi;
  /** The default namespace of registrations. */
  readonly namespace: string;
  readonly outage: Outage;
  readonly emit: EmitEvent;
  /** Aborted when the client is closed. */
  readonly closed: AbortSignal;
}

const RETRY_MS = 1000;
/** How long `close` waits for the work of `runActive`, which may itself be waiting for `close`. */
const CLOSE_WAIT_MS = 25_000;
const TEXT_OPTIONS = Object.fromEntries(TEXT_FIELDS.map(({ key }) => [key, true])) as Record<
  (typeof TEXT_FIELDS)[number]['key'],
  true
>;
const INSTANCE_OPTIONS = {
  id: true,
  host: true,
  port: true,
  check: true,
  metadata: true,
  tags: true,
  ...TEXT_OPTIONS,
  weight: true,
  ports: true,
  ttlMs: true,
  restartTimeoutMs: true,
  namespace: true,
  signals: true,
  close: true,
  signal: true,
  ...TIMEOUT_OPTIONS,
} as const;
const ACTIVE_OPTIONS = { ...INSTANCE_OPTIONS, stopTimeoutMs: true } as const;
const REGISTER_OPTIONS = { ...INSTANCE_OPTIONS, status: true, permanent: true } as const;

function closeOption({ close }: RegisterOptions): RegisterOptions['close'] {
  if (close === undefined || typeof close === 'function') return close;
  throw new TypeError('close: must be a function, as in () => app.close()');
}

export class Provider {
  readonly #api: RegistryApi;
  readonly #namespace: string;
  readonly #outage: Outage;
  readonly #emit: EmitEvent;
  readonly #closed: AbortSignal;
  readonly #instances: ActiveInstances;
  readonly #candidates = new Set<Promise<void>>();

  constructor({ api, namespace, outage, emit, closed }: ProviderParts) {
    this.#api = api;
    this.#namespace = namespace;
    this.#outage = outage;
    this.#emit = emit;
    this.#closed = closed;
    this.#instances = new ActiveInstances(api, outage, emit, () => randomHex(16));
  }

  /** Registers `server` once it listens. See `Rollcall.register`. */
  async register(
    service: string,
    server: Server | OtherServer,
    options: RegisterOptions,
  ): Promise<OwnInstance> {
    validService(service);
    checkOptions(options, REGISTER_OPTIONS);
    const { namespace = this.#namespace, signals = true, signal, ...definition } = options;
    validNamespace(namespace);
    const close = closeOption(options);
    const timeouts = parseTimeouts(options);
    const cancelled = AbortSignal.any([this.#closed, ...(signal === undefined ? [] : [signal])]);
    const [api, instances, emit] = [this.#api, this.#instances, this.#emit];
    const release = api.runtime.keepAlive?.();
    let shutdown: Shutdown | undefined;
    try {
      const bound = await untilListening(server);
      const random = randomHex(4);
      const input = { namespace, service, definition: withoutWildcardHost(definition), server };
      const instanceAt = (host: string): InstanceSpec =>
        buildInstance({ ...input, bound: { host, port: bound.port } }, random);
      const activate = (instance: InstanceSpec): ActiveInstance => {
        const group = definition.id === undefined ? undefined : workerGroup(instance, emit);
        const reports = new CheckReports(this.#api, instance);
        const isOwn = isOwnServer(server, instance.host ?? '');
        return { instance, isOwn, takenOver: new AbortController(), group, reports };
      };
      let active = activate(instanceAt(bound.host));
      // A shutdown may begin while the registration is still waiting for the registry.
      const stopping = new AbortController();
      const stop = AbortSignal.any([cancelled, stopping.signal]);
      const register = async (): Promise<boolean> => {
        const host = input.definition.host ?? (await this.#resolveHost(bound.host, stop));
        if (host === undefined) return false;
        active = activate(instanceAt(host));
        return instances.register(active, stop);
      };
      const registering = register();
      shutdown = new Shutdown({
        server,
        close,
        timeouts,
        runtime: api.runtime,
        emit,
        id: () => active.instance.instance_id,
        isAwaited: () => this.#isAwaited(active.instance),
        async deregister(...args) {
          stopping.abort();
          return (await registering.catch(() => false))
            ? instances.leave(active, ...args)
            : undefined;
        },
      });
      if (signals) shutdown.onFinished(shutDownOnSignal(shutdown));
      if (!(await registering)) {
        if (!stopping.signal.aborted) throw stop.reason;
        // A shutdown interrupted the registration. Rejecting would crash the application in the
        // middle of that shutdown, so wait until the application takes over.
        await shutdown.handedOver;
      }
      return new OwnInstance({ instances, active, api, closed: this.#closed, shutdown });
    } catch (error) {
      shutdown?.finish();
      throw error;
    } finally {
      release?.();
    }
  }

  /** Whether the instance, which has left, was its service's last, and callers hold requests. */
  async #isAwaited({
    namespace = '',
    service_name = '',
    metadata = {},
  }: InstanceSpec): Promise<boolean> {
    if (restartTimeoutOf(metadata) === 0) return false;
    const selector = { namespace, services: [service_name], healthy_only: true };
    try {
      const context = { timeoutMs: RETRY_MS, signal: this.#closed };
      const { instances } = await this.#api.listInstances({ selector, page_size: 1 }, context);
      return instances.length === 0;
    } catch (error) {
      if (error instanceof ClientError) return false;
      throw error;
    }
  }

  /** See `Rollcall.runActive`. */
  async runActive(
    service: string,
    server: Server | OtherServer | undefined,
    work: ActiveWork,
    options: ActiveOptions,
  ): Promise<void> {
    validService(service);
    checkOptions(options, ACTIVE_OPTIONS);
    const running = runActive(
      {
        api: this.#api,
        namespace: this.#namespace,
        emit: this.#emit,
        closed: this.#closed,
        service,
        server,
        work,
        resolveHost: (bound, stop) => this.#resolveHost(bound, stop),
      },
      options,
    );
    this.#candidates.add(running);
    await running.finally(() => this.#candidates.delete(running));
  }

  /** Deregisters all remaining instances. Their servers stay open. */
  async close(): Promise<void> {
    const resigned = finishesWithin(Promise.allSettled(this.#candidates), CLOSE_WAIT_MS);
    await Promise.all([this.#instances.close(), resigned]);
  }

  /** Returns the host to advertise; undefined if stopped first. */
  async #resolveHost(bound: string, stop: AbortSignal): Promise<string | undefined> {
    while (!stop.aborted) {
      try {
        const host = await advertisedHost(bound, this.#api);
        this.#outage.markUp(this);
        return host;
      } catch (error) {
        if (!(error instanceof ClientError) || error.fate === 'final') throw error;
        this.#outage.markDown(this, error);
        await this.#api.runtime.sleep(RETRY_MS, stop);
      }
    }
    return undefined;
  }
}
