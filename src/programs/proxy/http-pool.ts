// Idle keep-alive connections to the instances of one service.
import type { Socket } from 'node:net';
import type { Instance, ServiceCaller } from '../../client/index.ts';
import type { Upstream } from './http-upstream.ts';
import { identityOf } from './identity.ts';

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

type InstanceList = Pick<ServiceCaller['picker'], 'instances' | 'subscribe'>;

export class Pool {
  readonly #list: () => InstanceList;
  readonly #now: () => number;
  readonly #reuse: Reuse;
  /** One entry for each current instance, by identity: a successor gets none of its connections. */
  #entries: ReadonlyMap<string, Entry> = new Map();
  /** The same by record, so that no request has to format and hash an identity. */
  #byRecord: ReadonlyMap<Instance, Entry> = new Map();
  #unsubscribe: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  /** `list` is first called for the first request, because it starts the service's watch. */
  constructor(list: () => InstanceList, now: () => number, reuse: Reuse) {
    this.#list = list;
    this.#now = now;
    this.#reuse = reuse;
  }

  take(instance: Instance, client: PoolClient, isRetryable: boolean): Upstream | undefined {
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
  release(instance: Instance, upstream: Upstream): void {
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
    this.#unsubscribe?.();
    this.#update([]);
  }

  #entryOf(instance: Instance): Entry | undefined {
    if (this.#unsubscribe === undefined && !this.#isClosed) {
      const list = this.#list();
      this.#unsubscribe = list.subscribe((instances) => this.#update(instances));
      this.#update(list.instances);
    }
    return this.#byRecord.get(instance) ?? this.#entries.get(identityOf(instance));
  }

  /** Closes the idle connections of instances that have left, before their drains continue. */
  #update(instances: readonly Instance[]): void {
    const before = this.#entries;
    const entries = new Map<string, Entry>();
    const byRecord = new Map<Instance, Entry>();
    for (const instance of instances) {
      const identity = identityOf(instance);
      const entry = before.get(identity) ?? { idle: [], safeIdleMs: SAFE_IDLE_MS, learnedAtMs: 0 };
      entries.set(identity, entry);
      byRecord.set(instance, entry);
    }
    this.#entries = entries;
    this.#byRecord = byRecord;
    for (const [identity, { idle }] of before) {
      if (!entries.has(identity)) for (const upstream of idle) upstream.destroy();
    }
  }

  #sweep(): void {
    const oldestMs = this.#now() - MAX_IDLE_MS;
    // Unless new clients take over the connections of closed ones, those would pile up.
    const isExpired = ({ idleSinceMs = 0, lastClient }: Upstream): boolean =>
      idleSinceMs <= oldestMs || (this.#reuse !== 'always' && lastClient?.destroyed === true);
    let remaining = 0;
    for (const entry of this.#entries.values()) {
      if (entry.idle.length === 0) continue;
      for (const upstream of entry.idle.filter(isExpired)) upstream.destroy();
      entry.idle = entry.idle.filter((upstream) => !isExpired(upstream));
      remaining += entry.idle.length;
    }
    if (remaining > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
