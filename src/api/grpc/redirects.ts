// Makes a gRPC client try its next address. Such a client returns to the first address that
// completes the HTTP/2 handshake, whatever happens to its streams afterwards
// (docs/design/watches-and-drains.md).
import type { Clock } from '../../core/ports/ports.ts';
import type { RegistryNode } from '../../core/ports/registry-node.ts';

export type NodeHealth = Pick<RegistryNode, 'isCurrent' | 'isOutdated' | 'onHealthChange'>;

/** A client that has not reconnected by then went elsewhere. */
const EXPIRY_MS = 10_000;
/** Covers the backoff of a client that has lost a few streams. */
const CLOSE_ALL_MS = 5000;
const MAX_HOSTS = 10_000;

interface Host {
  /** The number of connections to close before `expiresMs`. */
  count: number;
  expiresMs: number;
  closesAllUntilMs?: number;
}

export class Redirects {
  readonly #node: NodeHealth;
  readonly #clock: Clock;
  /** By client address, since this node was last current. */
  readonly #hosts = new Map<string, Host>();

  constructor(node: NodeHealth, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
    node.onHealthChange(() => {
      if (node.isCurrent) this.#hosts.clear();
    });
  }

  /**
   * Closes one later connection from this address. If that has not kept a client away, another
   * program made the connection, such as a load balancer's health check, so all are closed. A node
   * that is not outdated may be the last one, and does that only once.
   */
  add(address: string): void {
    const nowMs = this.#clock.now();
    const host = this.#hosts.get(address) ?? { count: 0, expiresMs: nowMs };
    const mayCloseAll = this.#node.isOutdated || host.closesAllUntilMs === undefined;
    if (nowMs >= host.expiresMs) host.count = 0;
    else if (host.count === 0 && mayCloseAll) host.closesAllUntilMs = nowMs + CLOSE_ALL_MS;
    host.count++;
    host.expiresMs = nowMs + EXPIRY_MS;
    if (this.#hosts.size >= MAX_HOSTS) this.#hosts.clear();
    this.#hosts.set(address, host);
  }

  /** Whether to close a new connection. */
  take(address: string): boolean {
    const host = this.#hosts.get(address);
    const nowMs = this.#clock.now();
    if (host === undefined || nowMs >= host.expiresMs || this.#node.isCurrent) return false;
    if (host.count === 0) return nowMs < (host.closesAllUntilMs ?? nowMs);
    host.count--;
    return true;
  }
}
