// Tracks the client connections of all listeners, for the connection limit and graceful shutdown.
import type { Socket } from 'node:net';
import { largestGroup } from '../../shared/scheduling/owner-counts.ts';
import type { EmitEvent } from './events.ts';
import type { Shares } from './shares.ts';
import { reset } from './splice.ts';

export class Connections {
  readonly #shares: Shares;
  readonly #emit: EmitEvent;
  /** The service of each connection; '' before its first request. */
  readonly #open = new Map<Socket, string>();
  /**
   * By service, oldest first: the connections whose client has sent a FIN, and has probably left.
   * Under '', also those whose first request was rejected.
   */
  readonly #abandoned = new Map<string, Set<Socket>>();
  #isFull = false;
  #onEmpty: (() => void) | undefined;

  constructor(shares: Shares, emit: EmitEvent) {
    this.#shares = shares;
    this.#emit = emit;
  }

  get size(): number {
    return this.#open.size;
  }

  /** Resets the connection and returns false if the limit is reached. */
  admit(socket: Socket): boolean {
    const limit = this.#shares.max;
    if (this.#open.size >= limit && !this.#evict()) {
      if (!this.#isFull) this.#emit({ kind: 'full', limit });
      this.#isFull = true;
      socket.on('error', () => undefined).resetAndDestroy();
      return false;
    }
    this.#open.set(socket, '');
    socket.once('end', () => this.#abandon(socket)).once('close', () => this.#forget(socket));
    socket.once('finish', () => {
      if (this.#open.get(socket) === '') this.#abandon(socket);
    });
    return true;
  }

  /** Counts an admitted connection for the service. Returns false if its share is used up. */
  assign(socket: Socket, service: string): boolean {
    if (this.#open.get(socket) === service) return true;
    if (!this.#shares.fits(service, 1)) return false;
    this.#unassign(socket);
    this.#open.set(socket, service);
    this.#shares.adjust(service, 1);
    if (socket.readableEnded) this.#abandon(socket);
    return true;
  }

  /**
   * Waits for all connections to close. Resets those still open when `deadline` resolves, and
   * returns how many it reset.
   */
  async end(deadline: Promise<unknown>): Promise<number> {
    const empty = new Promise<void>((resolve) => {
      this.#onEmpty = resolve;
    });
    if (this.#open.size > 0) await Promise.race([empty, deadline]);
    const remaining = this.#open.size;
    for (const socket of this.#open.keys()) reset(socket);
    return remaining;
  }

  /** Makes room at the cost of a rejected client, or of the service that most clients have left. */
  #evict(): boolean {
    const [oldest] = this.#abandoned.get('') ?? largestGroup(this.#abandoned, '') ?? [];
    if (oldest === undefined) return false;
    this.#forget(oldest);
    reset(oldest);
    return true;
  }

  /** It now gives way to any other connection, so it no longer counts towards a share. */
  #abandon(socket: Socket): void {
    const service = this.#open.get(socket);
    if (service === undefined) return;
    this.#unassign(socket);
    this.#abandoned.getOrInsertComputed(service, () => new Set()).add(socket);
  }

  #unassign(socket: Socket): void {
    const service = this.#open.get(socket) ?? '';
    const abandoned = this.#abandoned.get(service);
    if (abandoned?.delete(socket) === true) {
      if (abandoned.size === 0) this.#abandoned.delete(service);
    } else if (service !== '') this.#shares.adjust(service, -1);
  }

  #forget(socket: Socket): void {
    this.#unassign(socket);
    this.#open.delete(socket);
    // Hysteresis, so that `full` is not reported for every connection near the limit.
    if (this.#open.size < this.#shares.max / 2) this.#isFull = false;
    if (this.#open.size === 0) this.#onEmpty?.();
  }
}
