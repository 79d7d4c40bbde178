// Idle keep-alive connections to the instances of one service.
import type { Socket } from 'node:net';
import type { ListenAddress } from './events.ts';
import type { Upstream } from './http-upstream.ts';

/**
 * How long a connection stays in the pool: less than the 5 s after which Node and Apache close an
 * idle connection.
 */
const MAX_IDLE_MS = 4000;
/**
 * A request that cannot be retried fails if the instance closes the connection just as the request
 * is sent, and most servers do not announce their timeout. Such a request only reuses a connection
 * that has been idle for less than this.
 */
const SAFE_IDLE_MS = 500;
/** How long the pool remembers a shorter idle timeout observed on an instance. */
const LEARNED_TTL_MS = 60_000;
const MAX_IDLE_PER_INSTANCE = 256;
const SWEEP_MS = 100;

/**
 * When a request may use a connection that has served another client, as with HAProxy's
 * `http-reuse`. `safe` excludes the first request of each client connection.
 */
export const REUSE_MODES = ['always', 'safe', 'never'] as const;
export type Reuse = (typeof REUSE_MODES)[number];

export interface PoolClient {
  readonly socket: Socket;
  readonly isFirstRequest: boolean;
}

interface Entry {
  /** Most recently used last. */
  idle: Upstream[];
  /**
   * This instance's SAFE_IDLE_MS. If the instance has closed an idle connection early, it is half
   * of that connection's idle time.
   */
  safeIdleMs: number;
  /** When `safeIdleMs` was last measured. */
  learnedAtMs: number;
}

const addressOf = ({ host, port }: ListenAddress): string => `${host}:${port}`;

export class Pool {
  readonly #instances: () => readonly ListenAddress[];
  readonly #now: () => number;
  readonly #reuse: Reuse;
  /** One entry for each current instance that has been used. */
  readonly #entries = new Map<string, Entry>();
  #lastInstances: readonly ListenAddress[] = [];
  /** The address of each current instance, so that no request has to format and hash one. */
  #addresses: ReadonlyMap<ListenAddress, string> = new Map();
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  /**
   * `instances` returns the instances in rotation. It must return the same array until they change.
   */
  constructor(instances: () => readonly ListenAddress[], now: () => number, reuse: Reuse) {
    this.#instances = instances;
    this.#now = now;
    this.#reuse = reuse;
  }

  take(instance: ListenAddress, client: PoolClient, isRetryable: boolean): Upstream | undefined {
    const entry = this.#entryOf(instance);
    if (entry === undefined || (client.isFirstRequest && this.#reuse !== 'always'))
      return undefined;
    const { idle } = entry;
    const isShared = this.#reuse !== 'never';
    const at = isShared
      ? idle.length - 1
      : idle.findLastIndex(({ lastClient }) => lastClient === client.socket);
    const upstream = idle.at(at);
    if (at < 0 || upstream === undefined) return undefined;
    if (!isRetryable) {
      const nowMs = this.#now();
      const limitMs = nowMs - entry.learnedAtMs < LEARNED_TTL_MS ? entry.safeIdleMs : SAFE_IDLE_MS;
      if (nowMs - (upstream.idleSinceMs ?? 0) >= limitMs) return undefined;
    }
    return isShared ? idle.pop() : idle.splice(at, 1)[0];
  }

  /** Keeps the connection for another request, or closes it. */
  release(instance: ListenAddress, upstream: Upstream): void {
    const entry = this.#entryOf(instance);
    if (entry === undefined) return upstream.destroy();
    if (entry.idle.length >= MAX_IDLE_PER_INSTANCE) entry.idle.shift()?.destroy();
    const sinceMs = this.#now();
    upstream.idleSinceMs = sinceMs;
    upstream.onActivity = () => {
      if (!upstream.isClosed && upstream.parser.isIdle) return;
      // The instance closed the connection, or sent data that no request asked for.
      entry.idle.splice(entry.idle.indexOf(upstream), 1);
      upstream.destroy();
      const nowMs = this.#now();
      const halfMs = (nowMs - sinceMs) / 2;
      if (halfMs >= SAFE_IDLE_MS) return;
      entry.safeIdleMs = halfMs;
      entry.learnedAtMs = nowMs;
    };
    entry.idle.push(upstream);
    this.#timer ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  /** Closes all idle connections, and those that are released later. */
  close(): void {
    this.#isClosed = true;
    for (const address of this.#entries.keys()) this.#remove(address);
  }

  #entryOf(instance: ListenAddress): Entry | undefined {
    if (this.#isClosed) return undefined;
    this.#removeStale();
    const address = this.#addresses.get(instance);
    if (address === undefined) return undefined;
    let entry = this.#entries.get(address);
    if (entry === undefined) {
      entry = { idle: [], safeIdleMs: SAFE_IDLE_MS, learnedAtMs: 0 };
      this.#entries.set(address, entry);
    }
    return entry;
  }

  #removeStale(): void {
    const instances = this.#instances();
    if (instances === this.#lastInstances) return;
    this.#lastInstances = instances;
    this.#addresses = new Map(instances.map((one) => [one, addressOf(one)]));
    const current = new Set(this.#addresses.values());
    for (const address of this.#entries.keys()) {
      if (!current.has(address)) this.#remove(address);
    }
  }

  #remove(address: string): void {
    for (const upstream of this.#entries.get(address)?.idle ?? []) upstream.destroy();
    this.#entries.delete(address);
  }

  #sweep(): void {
    if (!this.#isClosed) this.#removeStale();
    const oldestMs = this.#now() - MAX_IDLE_MS;
    // Unless new clients take over the connections of closed ones, those would pile up.
    const isExpired = ({ idleSinceMs = 0, lastClient }: Upstream): boolean =>
      idleSinceMs <= oldestMs || (this.#reuse !== 'always' && lastClient?.destroyed === true);
    let remaining = 0;
    for (const entry of this.#entries.values()) {
      for (const upstream of entry.idle.filter(isExpired)) upstream.destroy();
      entry.idle = entry.idle.filter((upstream) => !isExpired(upstream));
      remaining += entry.idle.length;
    }
    if (remaining > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
