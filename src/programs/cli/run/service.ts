// Manages the registration of a running program: registers it once it accepts connections, and
// deregisters it before it stops.
import { instanceAddress } from '../../../shared/net/address/address.ts';
import {
  ClientError,
  Registrar,
  type RegistrarEvent,
  type RegistryClient,
  type InstanceSpec,
} from '../../../client/index.ts';
import { newRequestId } from '../options/client-options.ts';
import { untilReachable } from '../until-reachable.ts';
import type { CliContext } from '../context.ts';
import { pendingText } from '../options/drain-option.ts';
import { servedOnlyBy } from '../options/force-option.ts';
import { printable } from '../../../shared/text/printable.ts';
import { CLOSED_PORT_KEY } from './closed-port.ts';
import { warnOfElection } from './election-warning.ts';
import type { PortState } from './program-host.ts';
import {
  lastInstanceNotice,
  lastInstanceText,
} from '../../../shared/model/lifecycle/last-instance.ts';
import { withCrashCode } from '../../../shared/model/health/outage.ts';
import { blockersText } from '../../../shared/model/callers/blockers-text.ts';

export interface ServiceOptions {
  readonly client: RegistryClient;
  /** Rejects with a ClientError while the registry is unavailable. */
  readonly instances: () => Promise<readonly InstanceSpec[]>;
  readonly ifAbsent: boolean;
  /** The time after which a closed port no longer keeps an instance `starting`. Default: never. */
  readonly portWaitMs: number | undefined;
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
 * How long to wait for the program to accept connections. It is then registered anyway: as
 * `starting` if its port is closed, and otherwise as serving, since other hosts may reach the port.
 */
export const PORT_WAIT_MS = 30_000;
export const STAYS_STARTING =
  'it stays starting until it does: correct --port, or set --port-wait if the port is redirected';
/** Callers may be holding requests until the port is open. */
const POLL_MS = 25;
/** The pause between attempts to deregister while a service has no other instance. */
const SUCCESSOR_POLL_MS = 1000;
/** Leaves time for a second node, and for an election if the first was the leader. */
const DEREGISTER_TIMEOUT_MS = 5000;
/**
 * Sufficient for a healthy registry. Limits a repeated deregistration, and the time that one adds
 * to a drain, so that a shutdown fits into the 10 s that container engines allow.
 */
const SHORT_TIMEOUT_MS = 2000;

type LastInstanceHandler = (instance: InstanceSpec) => Promise<'stay' | 'leave'>;

export class ServiceLifecycle {
  readonly #options: ServiceOptions;
  readonly #registrar: Registrar;
  readonly #stop = new AbortController();
  #running: Promise<void> = Promise.resolve();
  #mayBeRegistered = false;
  /** The last attempt to deregister has kept an instance, because it has no successor. */
  #stays = false;
  #waitEndMs = Number.NEGATIVE_INFINITY;
  #drainMs = 0;
  #deregisterMs = DEREGISTER_TIMEOUT_MS;

  constructor(options: ServiceOptions) {
    this.#options = options;
    const { client, ifAbsent, context } = options;
    this.#registrar = new Registrar({
      client,
      ifAbsent,
      isOwn: () => true,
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

  /**
   * Deregisters, but keeps the last instance of a protected service registered for up to `waitMs`.
   * The registry decides, so of several instances that stop at once, one stays. Resolves with false
   * if a service may be left without an instance.
   */
  async handOver(
    options: DeregisterOptions & { readonly cancel: AbortSignal },
    waitMs: number | undefined,
  ): Promise<boolean> {
    const { client, context, log } = this.#options;
    const { runtime } = context;
    this.#waitEndMs = runtime.now() + (waitMs ?? 0);
    const waiting = new Set<InstanceSpec>();
    let hasSuccessor = true;
    const decide: LastInstanceHandler = async (instance) => {
      const mayWait = runtime.now() < this.#waitEndMs;
      if (mayWait) this.#stays = true;
      else hasSuccessor = false;
      if (mayWait && waiting.has(instance)) return 'stay';
      waiting.add(instance);
      const { namespace = '', instance_id } = instance;
      const id = idOf({ instance });
      const services = await servedOnlyBy(client, { namespace, instance_id });
      const fact = lastInstanceText(id, services);
      const { level, text } = lastInstanceNotice(id, services, instance);
      if (mayWait) log(`${fact}; waiting up to ${waitMs} ms for a successor`);
      else if (waitMs === undefined) log(level === 'warn' ? `warning: ${text}` : text);
      else
        log(
          `warning: ${fact}, and has no successor: start one first, or raise --wait-for-successor`,
        );
      return mayWait ? 'stay' : 'leave';
    };
    do {
      await this.deregister(options, decide);
      if (!this.#stays) break;
      this.#deregisterMs = DEREGISTER_TIMEOUT_MS;
      const pause = new AbortController();
      await Promise.all([
        this.#registrar.renew(pause.signal),
        runtime.sleep(SUCCESSOR_POLL_MS, options.cancel).then(() => pause.abort()),
      ]);
    } while (!options.cancel.aborted);
    return hasSuccessor && !this.#mayBeRegistered;
  }

  /** Deregisters any instances that may be registered, and logs the outcome. */
  async deregister(
    { drainMs = 0, minDrainMs = 0, cancel, reason = '' }: DeregisterOptions,
    onLastInstance?: LastInstanceHandler,
  ): Promise<void> {
    const { log, context } = this.#options;
    this.#stop.abort();
    await this.#running;
    this.#stays = false;
    if (!this.#mayBeRegistered) return;
    const done = new AbortController();
    const signal = cancel === undefined ? done.signal : AbortSignal.any([cancel, done.signal]);
    const timeoutMs = this.#deregisterMs;
    this.#deregisterMs = SHORT_TIMEOUT_MS;
    // Bound the wait, because the registry may become unavailable during the drain.
    const limitMs = Math.max(timeoutMs, SHORT_TIMEOUT_MS + drainMs);
    void context.runtime.sleep(limitMs, signal).then(() => done.abort());
    this.#drainMs = drainMs;
    let minDrain: Promise<void> | undefined;
    const onDeregistered = (): void => {
      if (minDrainMs > 0 && !this.#stays) minDrain = context.runtime.sleep(minDrainMs, cancel);
    };
    try {
      const wait = drainMs > 0 ? { drainMs } : {};
      const common = {
        reason: withCrashCode(reason),
        signal,
        timeoutMs,
        onDeregistered,
        onLastInstance,
      };
      await this.#registrar.deregister({ ...common, ...wait });
      this.#mayBeRegistered = this.#stays;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      // An outage of the registry does not end a wait for a successor.
      this.#stays ||= cancel !== undefined && context.runtime.now() < this.#waitEndMs;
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
    const given = await this.#instances();
    const {
      context: { runtime },
      portWaitMs = Infinity,
    } = this.#options;
    const startMs = runtime.now();
    const closed: InstanceSpec[] = [];
    const instances: InstanceSpec[] = [];
    for (const instance of given) {
      const state = await this.#waitForPort(instance, startMs + Math.min(PORT_WAIT_MS, portWaitMs));
      const isClosed = state === 'closed' && wouldServe(instance);
      const isStarting = isClosed && portWaitMs > PORT_WAIT_MS;
      const metadata = { ...instance.metadata, [CLOSED_PORT_KEY]: 'true' };
      instances.push(isClosed && !isStarting ? { ...instance, metadata } : instance);
      if (state === 'open') continue;
      if (isStarting) closed.push(instance);
      log(
        `${describe(instance)} is not accepting connections; ${isStarting ? STAYS_STARTING : `registering it anyway${state === 'closed' ? ': if it starts slowly, raise --port-wait' : ''}`}`,
      );
    }
    if (stop.aborted) return;
    this.#mayBeRegistered = true;
    const initial = instances.map(
      (one): InstanceSpec => (closed.includes(one) ? { ...one, lifecycle: 'STARTING' } : one),
    );
    const registered = await this.#registrar.register(initial, stop);
    if (registered === undefined) return;
    log(`registered ${instances.map(describe).join(', ')}`);
    await Promise.all([
      this.#registrar.renew(stop),
      warnOfElection(this.#options.client, instances, log, stop),
      ...closed.map((one) => this.#serveOnceOpen(one, startMs + portWaitMs)),
    ]);
  }

  async #serveOnceOpen(instance: InstanceSpec, untilMs: number): Promise<void> {
    const { context, log } = this.#options;
    const stop = this.#stop.signal;
    await waitWhileClosed(instance, untilMs, context, stop);
    if (stop.aborted) return;
    await this.#registrar.setLifecycle(instance, 'SERVING', stop);
    log(`${describe(instance)} is serving`);
  }

  /** Returns no instances if stopped before the local address could be determined. */
  async #instances(): Promise<readonly InstanceSpec[]> {
    const { instances, context } = this.#options;
    const onOutage = (error: ClientError): void =>
      this.#report({ kind: 'outage', error, registered: false });
    return (await untilReachable(instances, context.runtime, this.#stop.signal, onOutage)) ?? [];
  }

  #waitForPort(instance: InstanceSpec, untilMs: number): Promise<PortState> {
    return waitForPort(instance, untilMs, this.#options.context, this.#stop.signal);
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
            ? ` after ${this.#drainMs} ms, so stopping the program may abort requests: see rollcall callers, or raise --drain-ms`
            : '';
        return log(`${done}; ${pendingText(pending)}${advice}${blockersText(event.blockers)}`);
      }
    }
  }
}

/**
 * Waits until the instance accepts connections, and returns the port's last state. Returns `open`
 * when stopped, and if the instance has health checks, which are more accurate.
 */
export async function waitForPort(
  { host = '', port = 0, checks = [] }: InstanceSpec,
  untilMs: number,
  context: CliContext,
  stop: AbortSignal,
): Promise<PortState> {
  while (checks.length === 0 && !stop.aborted) {
    const state = await context.host.probePort(host, port);
    if (state === 'open' || context.runtime.now() >= untilMs) return state;
    await context.runtime.sleep(POLL_MS, stop);
  }
  return 'open';
}

/** Waits while the instance's port refuses connections on this host. */
export async function waitWhileClosed(
  instance: InstanceSpec,
  untilMs: number,
  context: CliContext,
  stop: AbortSignal,
): Promise<void> {
  const { runtime } = context;
  let state: PortState = 'closed';
  while (state === 'closed' && runtime.now() < untilMs) {
    const endMs = Math.min(untilMs, runtime.now() + PORT_WAIT_MS);
    state = await waitForPort(instance, endMs, context, stop);
  }
}

/** False for an instance without a port, or one that is registered out of rotation. */
export const wouldServe = ({ port, lifecycle, status }: InstanceSpec): boolean =>
  Boolean(port) && ![lifecycle, status].some((one) => one === 'STARTING' || one === 'DRAINING');

const idOf = ({ instance }: { readonly instance: InstanceSpec }): string =>
  printable(instance.instance_id);

function describe(instance: InstanceSpec): string {
  const { instance_id: id, host = '', port = 0 } = instance;
  return printable(`${id} at ${instanceAddress({ host, port })}`);
}
