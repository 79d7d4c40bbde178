// Idle keep-alive connections to the instances of one service. Each belongs to one client connection:
// HTTP/1.1 matches responses by their order, so a surplus response would reach the next client.
import type { Instance, ServiceCaller } from '../../../client/index.ts';
import type { Upstream } from './upstream.ts';
import { isListed, isSameProcess } from '../identity.ts';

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
/** A close that crosses a request arrives within a round trip. A later one is a failure. */
const CROSSING_MS = 500;
/** How long the pool remembers a shorter idle timeout observed on an instance. */
const LEARNED_TTL_MS = 60_000;
/** A service's instances share this equally, but each may have MIN_IDLE_PER_INSTANCE. */
const MAX_IDLE = 10_000;
const MIN_IDLE_PER_INSTANCE = 256;
const SWEEP_MS = 100;

/** The idle connections of one client connection, at most one for each instance. */
export type OwnConnections = Map<Entry, Idle>;

interface Idle {
  readonly upstream: Upstream;
  readonly entry: Entry;
  readonly owner: OwnConnections;
  readonly sinceMs: number;
}

function remove(idle: Idle): Upstream {
  idle.entry.idle.delete(idle);
  idle.owner.delete(idle.entry);
  return idle.upstream;
}

const discard = (idle: Idle): void => remove(idle).destroy();

export const closeConnections = (owner: OwnConnections): void => owner.forEach(discard);

interface Entry {
  readonly instance: Instance;
  /** Most recently used last. */
  readonly idle: Set<Idle>;
  /**
   * This instance's SAFE_IDLE_MS. If the instance has closed an idle connection early, it is half
   * of that connection's idle time.
   */
  safeIdleMs: number;
  /** When `safeIdleMs` was last measured. */
  learnedAtMs: number;
}

type InstanceList = ServiceCaller['picker'];

export class Pool {
  readonly #list: () => InstanceList;
  readonly #now: () => number;
  /** The listed instances that have had a request, by id. A successor gets a new entry. */
  readonly #entries = new Map<string, Entry>();
  #unsubscribe: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  /** `list` is first called for the first request, because it starts the service's watch. */
  constructor(list: () => InstanceList, now: () => number) {
    this.#list = list;
    this.#now = now;
  }

  take(instance: Instance, owner: OwnConnections, isRetryable: boolean): Upstream | undefined {
    const entry = this.#entryOf(instance);
    const idle = entry && owner.get(entry);
    if (entry === undefined || idle === undefined) return undefined;
    const nowMs = this.#now();
    idle.upstream.reusedAtMs = nowMs;
    if (isRetryable) return remove(idle);
    const limitMs = nowMs - entry.learnedAtMs < LEARNED_TTL_MS ? entry.safeIdleMs : SAFE_IDLE_MS;
    if (nowMs - idle.sinceMs < limitMs && !idle.upstream.mayClose) return remove(idle);
    discard(idle);
    return undefined;
  }

  /** Whether the instance may have ended the connection as idle, before it saw the request. */
  wasJustReused({ reusedAtMs }: Upstream): boolean {
    return this.#now() - reusedAtMs < CROSSING_MS;
  }

  /** Keeps the connection for another request of the same client connection, or closes it. */
  release(instance: Instance, owner: OwnConnections, upstream: Upstream): void {
    const entry = this.#entryOf(instance);
    if (entry === undefined || owner.has(entry)) return upstream.destroy();
    if (entry.idle.size >= Math.max(MIN_IDLE_PER_INSTANCE, MAX_IDLE / this.#list().size)) {
      const [oldest] = entry.idle;
      if (oldest !== undefined) discard(oldest);
    }
    const sinceMs = this.#now();
    const idle = { upstream, entry, owner, sinceMs };
    upstream.onActivity = () => {
      if (!upstream.isClosed && upstream.parser.isIdle) return;
      // The instance closed the connection, or sent data that no request asked for.
      discard(idle);
      const nowMs = this.#now();
      const halfMs = (nowMs - sinceMs) / 2;
      if (halfMs >= SAFE_IDLE_MS) return;
      entry.safeIdleMs = halfMs;
      entry.learnedAtMs = nowMs;
    };
    entry.idle.add(idle);
    owner.set(entry, idle);
    this.#timer ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  /** Closes all idle connections, and those that are released later. */
  close(): void {
    this.#isClosed = true;
    this.#unsubscribe?.();
    for (const { idle } of this.#entries.values()) idle.forEach(discard);
    this.#entries.clear();
  }

  #entryOf(instance: Instance): Entry | undefined {
    const known = this.#entries.get(instance.id);
    if (known !== undefined) return isSameProcess(instance, known.instance) ? known : undefined;
    if (this.#isClosed || !isListed(instance, this.#list())) return undefined;
    this.#unsubscribe ??= this.#list().subscribe((changedIds) => this.#update(changedIds));
    const entry = { instance, idle: new Set<Idle>(), safeIdleMs: SAFE_IDLE_MS, learnedAtMs: 0 };
    this.#entries.set(instance.id, entry);
    return entry;
  }

  /** Closes the idle connections of instances that have left, before their drains continue. */
  #update(changedIds: readonly string[]): void {
    for (const id of changedIds) {
      const entry = this.#entries.get(id);
      if (entry === undefined || isListed(entry.instance, this.#list())) continue;
      this.#entries.delete(id);
      entry.idle.forEach(discard);
    }
  }

  #sweep(): void {
    const oldestMs = this.#now() - MAX_IDLE_MS;
    let remaining = 0;
    for (const entry of this.#entries.values()) {
      for (const idle of entry.idle) {
        if (idle.sinceMs > oldestMs) break;
        discard(idle);
      }
      remaining += entry.idle.size;
    }
    if (remaining > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
