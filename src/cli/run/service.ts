// Manages the registration of a running program: registers it once it accepts connections, and
// deregisters it before it stops.
import { instanceAddress } from '../../lib/address.ts';
import {
  ClientError,
  Registrar,
  type RegistrarEvent,
  type RegistryClient,
  type InstanceSpec,
} from '../../client/index.ts';
import { newRequestId } from '../options/client-options.ts';
import type { CliContext } from '../context.ts';
import { pendingText } from '../options/drain-option.ts';
import { printable } from '../../lib/printable.ts';

export interface ServiceOptions {
  readonly client: RegistryClient;
  /** Rejects with a ClientError while the registry is unavailable. */
  readonly instances: () => Promise<readonly InstanceSpec[]>;
  readonly ifAbsent: boolean;
  readonly context: CliContext;
  /** Logs a message from this command, as opposed to the program. */
  readonly log: (line: string) => void;
}

export interface DeregisterOptions {
  /** Maximum time to wait for watchers to stop using the instance, in milliseconds. Default 0. */
  readonly drainMs?: number;
  /**
   * Minimum time to wait after deregistering, for clients that poll, in milliseconds. Default 0.
   */
  readonly minDrainMs?: number;
  /**
   * Cancels the wait for the drain. If absent, the call is the final attempt to deregister, so a
   * failure is logged.
   */
  readonly cancel?: AbortSignal;
  /** Reported to watchers. */
  readonly reason?: string;
}

/**
 * How long to wait for the program to accept connections. It is then registered anyway: its port
 * may be reachable only from other hosts.
 */
const PORT_WAIT_MS = 30_000;
const POLL_MS = 100;
const RETRY_MS = 1000;
/** Deregistration timeout, sufficient for a healthy registry. */
const DEREGISTER_TIMEOUT_MS = 2000;

export class ServiceLifecycle {
  readonly #options: ServiceOptions;
  readonly #registrar: Registrar;
  readonly #stop = new AbortController();
  #running: Promise<void> = Promise.resolve();
  #mayBeRegistered = false;
  #drainMs = 0;

  constructor(options: ServiceOptions) {
    this.#options = options;
    const { client, ifAbsent, context } = options;
    this.#registrar = new Registrar({
      client,
      ifAbsent,
      newRequestId: () => newRequestId(context),
      report: (event) => this.#report(event),
    });
  }

  /**
   * Registers and sends heartbeats until `deregister`. Calls `onRejected` if the registry
   * permanently rejects the registration.
   */
  start(onRejected: (error: ClientError) => void): void {
    this.#running = this.#keepRegistered().catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error;
      onRejected(error);
    });
  }

  /** Deregisters any instances that may be registered, and logs the outcome. */
  async deregister({
    drainMs = 0,
    minDrainMs = 0,
    cancel,
    reason = '',
  }: DeregisterOptions): Promise<void> {
    const { log, context } = this.#options;
    this.#stop.abort();
    await this.#running;
    if (!this.#mayBeRegistered) return;
    const done = new AbortController();
    const signal = cancel === undefined ? done.signal : AbortSignal.any([cancel, done.signal]);
    // Bound the wait, because the registry may become unavailable during the drain.
    void context.runtime.sleep(DEREGISTER_TIMEOUT_MS + drainMs, signal).then(() => done.abort());
    this.#drainMs = drainMs;
    let minDrain: Promise<void> | undefined;
    const onDeregistered = (): void => {
      if (minDrainMs > 0) minDrain = context.runtime.sleep(minDrainMs, cancel);
    };
    try {
      const wait = drainMs > 0 ? { drainMs } : {};
      const common = { reason, signal, timeoutMs: DEREGISTER_TIMEOUT_MS, onDeregistered };
      await this.#registrar.deregister({ ...common, ...wait });
      this.#mayBeRegistered = false;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      // Log only the final attempt. Any other is repeated when the program has exited.
      if (cancel === undefined) log(`not deregistered, it will expire by TTL: ${error.message}`);
    } finally {
      done.abort();
    }
    await minDrain;
  }

  async #keepRegistered(): Promise<void> {
    const { log } = this.#options;
    const stop = this.#stop.signal;
    const instances = await this.#instances();
    for (const instance of instances) await this.#waitForPort(instance);
    if (stop.aborted) return;
    this.#mayBeRegistered = true;
    const registered = await this.#registrar.register(instances, stop);
    if (registered === undefined) return;
    log(`registered ${instances.map(describe).join(', ')}`);
    await this.#registrar.renew(stop);
  }

  /** Returns no instances if stopped before the local address could be determined. */
  async #instances(): Promise<readonly InstanceSpec[]> {
    const { instances, context } = this.#options;
    const stop = this.#stop.signal;
    for (let attempt = 0; !stop.aborted; attempt++) {
      try {
        return await instances();
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (attempt === 0) this.#report({ kind: 'outage', error, registered: false });
        await context.runtime.sleep(RETRY_MS, stop);
      }
    }
    return [];
  }

  /**
   * Waits until the instance accepts connections. Skipped if it has health checks, which are more
   * accurate.
   */
  async #waitForPort(instance: InstanceSpec): Promise<void> {
    const { host = '', port = 0, checks = [] } = instance;
    const { context, log } = this.#options;
    const stop = this.#stop.signal;
    const untilMs = context.runtime.now() + PORT_WAIT_MS;
    while (checks.length === 0 && !stop.aborted) {
      if (await context.host.canConnect(host, port)) return;
      if (context.runtime.now() >= untilMs) {
        return log(`${describe(instance)} is not accepting connections; registering it anyway`);
      }
      await context.runtime.sleep(POLL_MS, stop);
    }
  }

  #report(event: RegistrarEvent): void {
    const { log } = this.#options;
    switch (event.kind) {
      case 'outage':
        return log(
          `${event.registered ? 'heartbeat failed, retrying' : 'not registered yet, retrying'}: ${event.error.message}`,
        );
      case 'outageOver':
        return log('heartbeats resumed');
      case 'registeredAgain':
        return log(`registered ${describe(event.instance)} again`);
      case 'takenOver':
        return log(`${idOf(event)} was taken over by another client`);
      case 'deregistered': {
        const done = event.existed
          ? `deregistered ${idOf(event)}`
          : `${idOf(event)} was already removed`;
        if (this.#drainMs === 0) return log(done);
        const { watchersPending: pending } = event;
        const advice =
          (pending ?? 0) > 0
            ? ` after ${this.#drainMs} ms, so stopping the program may abort requests: raise --drain-ms`
            : '';
        return log(`${done}; ${pendingText(pending)}${advice}`);
      }
    }
  }
}

const idOf = ({ instance }: { readonly instance: InstanceSpec }): string =>
  printable(instance.instance_id);

function describe(instance: InstanceSpec): string {
  const { instance_id: id, host = '', port = 0 } = instance;
  return printable(`${id} at ${instanceAddress({ host, port })}`);
}
