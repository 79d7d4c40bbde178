// Graceful shutdown of one registration: deregister, drain, close the server
// (docs/design/clients.md).
import cluster from 'node:cluster';
import type { Server } from 'node:net';
import { messageOf } from '../../shared/lib/errors.ts';
import type { ClientEvent, EmitEvent } from '../core/events.ts';
import { checkOptions } from '../core/options/option-names.ts';
import { finishesWithin, processRuntime } from '../core/process.ts';
import type { ClientRuntime } from '../core/runtime.ts';
import { untilAcceptQueueIsEmpty } from './accept-queue.ts';
import { isServer, type OtherServer } from './server-address.ts';
import type { SignalParticipant } from './signals.ts';
import { type ServerRegistration, TrackedServer } from './tracked-server.ts';

/** Timeouts of a graceful shutdown, in milliseconds, each from 0 to 3600000. */
export interface ShutdownOptions {
  /** The longest wait for watchers and in-flight requests. Default 15000; 0 skips the drain. */
  readonly drainMs?: number;
  /** How long to keep serving after the deregistration, for clients that poll. Default 0. */
  readonly minDrainMs?: number;
  /** The time after the drain for `close` or the application's signal handlers. Default 10000. */
  readonly graceMs?: number;
}

export interface LeaveOptions extends ShutdownOptions {
  /** Sent to watchers. */
  readonly reason?: string;
}

/** The result of `leave`. */
export interface Left {
  /**
   * The number of watchers that may still use the instance after `drainMs`. Undefined if unknown:
   * the registry is unavailable, another process has the id, or `drainMs` was 0.
   */
  readonly pending: number | undefined;
  /**
   * The number of requests and connections that were aborted; absent if none. A server given as
   * `{ port, close }` counts as 1 if `close` timed out.
   */
  readonly aborted?: number;
}

export interface ShutdownParts {
  readonly server: Server | OtherServer;
  /** Replaces the server's own `close`. */
  readonly close: (() => unknown) | undefined;
  readonly timeouts: ShutdownOptions;
  readonly runtime: ClientRuntime;
  readonly emit: EmitEvent;
  readonly id: () => string;
  /** Deregisters and waits for watchers. Resolves with the number of those still pending. */
  readonly deregister: (
    drainMs: number,
    reason: string,
    onDeregistered: () => void,
  ) => Promise<number | undefined>;
  /** Resolves with true if callers are holding their requests until a successor has started. */
  readonly isAwaited?: () => Promise<boolean>;
}

export const TIMEOUT_OPTIONS = { drainMs: true, minDrainMs: true, graceMs: true } as const;

export const DRAIN_MS = 15_000;
/** DRAIN_MS plus GRACE_MS stays within the 30 s that supervisors commonly allow. */
const GRACE_MS = 10_000;
const MAX_TIMEOUT_MS = 3_600_000;
/** The drain after the application has closed the server: the shortest that a node accepts. */
const CLOSED_DRAIN_MS = 1000;
/** Aborting the connections unblocks a pending `close`. It gets this long to finish its cleanup. */
const AFTER_ABORT_MS = 1000;
/**
 * How many times `settle` waits for the requests that are in flight at that moment. Under constant
 * traffic there is never a moment without requests, so it cannot wait for all of them.
 */
const MAX_SETTLE_PASSES = 3;
const POLL_MS = 10;

/** Returns the timeouts that are set. Throws a TypeError for an invalid one. */
export function parseTimeouts(options: ShutdownOptions): ShutdownOptions {
  const names = Object.keys(TIMEOUT_OPTIONS) as readonly (keyof ShutdownOptions)[];
  const entries = names.flatMap((name) => {
    const value = parseTimeout(name, options[name]);
    return value === undefined ? [] : [[name, value]];
  });
  return Object.fromEntries(entries) as ShutdownOptions;
}

/** Like `parseTimeouts`, for one option. */
export function parseTimeout(name: string, given: unknown): number | undefined {
  if (given === undefined) return undefined;
  const value = typeof given === 'string' && given.trim() !== '' ? Number(given) : given;
  if (typeof value === 'number' && value >= 0 && value <= MAX_TIMEOUT_MS) return value;
  const text = typeof given === 'number' ? given : JSON.stringify(given);
  throw new TypeError(`${name}: ${text} is not from 0 to ${MAX_TIMEOUT_MS} milliseconds`);
}

const now = (): number => processRuntime.now();

export class Shutdown implements SignalParticipant, ServerRegistration {
  readonly #parts: ShutdownParts;
  readonly #server: TrackedServer;
  readonly #deregistered = Promise.withResolvers<void>();
  readonly #handedOver = Promise.withResolvers<void>();
  readonly #finishListeners: (() => void)[] = [];
  #timeouts: ShutdownOptions;
  /** True until the registry's drain has ended. */
  #awaitsWatchers = true;
  #drainStartMs = 0;
  #drainResult: Promise<number | undefined> | undefined;
  #leaveResult: Promise<Left> | undefined;
  #stopDraining: (() => void) | undefined;
  #isFinished = false;
  /** Resolves on the server's 'close' event, once `server.close()` has been called. */
  #serverClosed: Promise<void> | undefined;

  constructor(parts: ShutdownParts) {
    this.#parts = parts;
    this.#timeouts = parts.timeouts;
    this.#server = TrackedServer.attach(parts.server, this);
  }

  get graceMs(): number {
    return this.#timeouts.graceMs ?? GRACE_MS;
  }

  /**
   * Resolves when the application takes over the shutdown. Never resolves if the SDK exits the
   * process itself.
   */
  get handedOver(): Promise<void> {
    return this.#handedOver.promise;
  }

  /** Deregisters, and waits for watchers and for `minDrainMs`. Runs once. */
  drain(reason = '', drainMs = this.#drainMs): Promise<number | undefined> {
    this.#drainResult ??= this.#drain(reason, drainMs);
    return this.#drainResult;
  }

  /** Drains, and closes the server unless it has other registrations. Runs once. */
  leave(options: LeaveOptions = {}): Promise<Left> {
    checkOptions(options, { ...TIMEOUT_OPTIONS, reason: true });
    const timeouts = parseTimeouts(options);
    if (this.#leaveResult === undefined) {
      this.#timeouts = { ...this.#timeouts, ...timeouts };
      this.#leaveResult = this.#leave(options.reason);
    }
    return this.#leaveResult;
  }

  /** Waits, within the drain timeout, until application code can close the server safely. */
  async settle(): Promise<void> {
    const { connections } = this.#server;
    if (connections === undefined) return;
    // A node:cluster worker keeps receiving new connections until it closes, so it waits only once.
    const rounds = cluster.isWorker ? 1 : MAX_SETTLE_PASSES;
    for (let round = 0; round < rounds; round++) {
      await this.#waitUntil(() => connections.isQuiet);
      const awaited = new Set(connections.requests);
      await this.#waitUntil(() => !connections.requests.some((one) => awaited.has(one)));
    }
    await this.#untilClosable();
  }

  /**
   * Leaves the server to the application's signal handlers, and unrefs it so that the process can
   * exit.
   */
  handOver(): void {
    const { server, id } = this.#parts;
    const requests = this.#server.connections?.requests.length ?? 0;
    if (requests > 0 && this.#drainMs > 0 && now() >= this.#drainDeadlineMs) {
      this.report({ kind: 'drain-timeout', id: id(), requests });
    }
    if (isServer(server)) server.unref();
    this.#handedOver.resolve();
  }

  /**
   * Called when the application's signal handlers have finished. Closes a server that is not a
   * `net.Server`, because the SDK can neither observe nor unref it.
   */
  async afterHandlers(): Promise<void> {
    if (!isServer(this.#parts.server)) await this.close();
  }

  /** Runs `leave`, and reports a failure instead of rejecting. */
  async close(): Promise<void> {
    await this.leave().catch((error: unknown) => this.#reportFailure(error));
  }

  /** Closes the server, unless the application has closed it and so has run its own cleanup. */
  async closeIfOpen(): Promise<void> {
    if (this.#serverClosed === undefined || this.#leaveResult !== undefined) await this.close();
  }

  /** Aborts open connections, once their requests have ended or the drain has timed out. */
  async abort(): Promise<void> {
    await this.#waitUntil(() => !this.#hasRequests);
    if (isServer(this.#parts.server) && (await this.#abortConnections()) > 0) {
      await processRuntime.sleep(this.#serverClosed === undefined ? 0 : AFTER_ABORT_MS);
    }
  }

  report(event: ClientEvent): void {
    this.#parts.emit(event);
  }

  onServerClosing(): Promise<void> {
    const { server } = this.#parts;
    if (this.#leaveResult === undefined) this.#handedOver.resolve();
    if (this.#serverClosed === undefined && isServer(server)) {
      this.#serverClosed = new Promise((resolve) => server.once('close', resolve));
      const drained = this.drain('its server closed', Math.min(this.#drainMs, CLOSED_DRAIN_MS));
      void Promise.allSettled([drained, this.#serverClosed]).then(() => {
        // Stay attached if there is a `close` option: a later signal or `leave` must still call it.
        if (this.#leaveResult === undefined && this.#parts.close === undefined) this.finish();
      });
    }
    return this.#deregistered.promise;
  }

  /** Asks clients to close their connections, until `keepConnections`. */
  drainConnections(awaitsWatchers: () => boolean): void {
    this.#drainConnections(awaitsWatchers).catch((error: unknown) => this.#reportFailure(error));
  }

  keepConnections(): void {
    this.#stopDraining?.();
    this.#stopDraining = undefined;
  }

  onFinished(listener: () => void): void {
    this.#finishListeners.push(listener);
  }

  /** Removes everything that was installed on the server and the process. */
  finish(): void {
    this.#isFinished = true;
    this.keepConnections();
    this.#server.detach(this);
    for (const listener of this.#finishListeners.splice(0)) listener();
  }

  get #drainMs(): number {
    return this.#timeouts.drainMs ?? DRAIN_MS;
  }

  get #drainDeadlineMs(): number {
    return this.#drainStartMs + this.#drainMs;
  }

  /**
   * The requests of a non-HTTP server cannot be observed. It is assumed to have some only if the
   * application has set `drainMs`.
   */
  get #hasRequests(): boolean {
    const { connections } = this.#server;
    if (connections?.isHttp === true) return connections.requests.length > 0;
    return this.#timeouts.drainMs !== undefined;
  }

  async #drain(reason: string, drainMs: number): Promise<number | undefined> {
    const { runtime, deregister } = this.#parts;
    const release = runtime.keepAlive?.();
    this.#drainStartMs = now();
    let minDrain: Promise<void> | undefined;
    // Connections are drained before the wait for watchers, because a TCP proxy keeps the drain
    // pending as long as it has a connection open.
    const onDeregistered = (): void => {
      if (minDrain !== undefined) return;
      const minDrainMs = this.#serverClosed === undefined ? (this.#timeouts.minDrainMs ?? 0) : 0;
      minDrain = minDrainMs > 0 ? runtime.sleep(minDrainMs) : Promise.resolve();
      this.#deregistered.resolve();
      this.drainConnections(() => this.#awaitsWatchers);
    };
    try {
      const pending = await deregister(drainMs, reason, onDeregistered);
      this.#awaitsWatchers = false;
      onDeregistered();
      if (pending === 0) void this.#skipIdleConnections();
      await minDrain;
      return pending;
    } finally {
      release?.();
    }
  }

  /** The clients of a last instance have nowhere to go, so a wait only lengthens the outage. */
  async #skipIdleConnections(): Promise<void> {
    const { connections } = this.#server;
    if (connections?.isQuiet === false && (await this.#parts.isAwaited?.()))
      connections.endQuietPeriod();
  }

  async #drainConnections(awaitsWatchers: () => boolean): Promise<void> {
    const { server } = this.#parts;
    if (!isServer(server)) await server.drain?.();
    else if (!this.#isFinished)
      this.#stopDraining ??= this.#server.connections?.drain(awaitsWatchers);
  }

  async #leave(reason: string | undefined): Promise<Left> {
    const release = this.#parts.runtime.keepAlive?.();
    try {
      const pending = await this.drain(reason);
      const aborted = this.#server.release(this) ? await this.#closeServer() : 0;
      return aborted === 0 ? { pending } : { pending, aborted };
    } finally {
      this.finish();
      release?.();
    }
  }

  /** Returns the number of aborted requests. */
  async #closeServer(): Promise<number> {
    const { connections } = this.#server;
    const { server, close } = this.#parts;
    if (close !== undefined) await this.settle();
    else if (connections !== undefined) {
      while (!connections.isQuiet && this.#drainMs === 0) await processRuntime.sleep(POLL_MS);
      await this.#untilClosable();
    }
    let isWaiting = true;
    const closeAndWait = async (): Promise<void> => {
      if (close !== undefined) await close();
      else if (!isServer(server)) await server.close?.();
      else if (server.listening) server.close();
      await this.#serverClosed;
      // oxlint-disable-next-line no-unmodified-loop-condition -- changed when the wait ends
      while (isWaiting && (connections?.requests.length ?? 0) > 0) {
        await processRuntime.sleep(POLL_MS);
      }
    };
    const closed = closeAndWait();
    try {
      let isClosed = await finishesWithin(closed, this.graceMs);
      while (!isClosed && this.#hasRequests && now() < this.#drainDeadlineMs) {
        isClosed = await finishesWithin(closed, POLL_MS);
      }
      if (isClosed || (await finishesWithin(closed, POLL_MS))) return 0;
      const aborted = await this.#abortConnections();
      if (connections !== undefined && !(await finishesWithin(closed, AFTER_ABORT_MS))) {
        this.#reportFailure(`close did not finish within ${this.graceMs} ms: raise graceMs`);
      }
      return aborted;
    } finally {
      isWaiting = false;
    }
  }

  async #abortConnections(): Promise<number> {
    const requests = await this.#server.connections?.abort();
    if (requests !== 0) this.report({ kind: 'aborted', id: this.#parts.id(), requests });
    return requests ?? 1;
  }

  /**
   * Waits until no request is queued and no response is being written. A connection that arrives
   * between then and the close is still reset.
   */
  async #untilClosable(): Promise<void> {
    const { connections } = this.#server;
    const { server } = this.#parts;
    if (connections === undefined || !isServer(server)) return;
    const isIdle = (): boolean => connections.isQuiet && !connections.onlySeemsIdle;
    do {
      await this.#waitUntil(isIdle);
      await untilAcceptQueueIsEmpty(server, this.#drainDeadlineMs);
    } while (!isIdle() && now() < this.#drainDeadlineMs);
  }

  async #waitUntil(isDone: () => boolean): Promise<void> {
    while (!isDone() && now() < this.#drainDeadlineMs) await processRuntime.sleep(POLL_MS);
  }

  #reportFailure(error: unknown): void {
    const reason = messageOf(error);
    this.report({ kind: 'shutdown-failed', id: this.#parts.id(), reason });
  }
}
