// Tracks pending requests to peers. A request that times out resolves with undefined.
import type { NodeId } from '../../../shared/lib/ids.ts';

interface Pending<Result> {
  readonly to: NodeId;
  readonly timeoutAtMs: number;
  readonly done: (result: Result | undefined) => void;
}

const MAX_PENDING = 10_000;

export class PeerRequests<Result> {
  readonly #pending = new Map<number, Pending<Result>>();
  #nextId: number;

  constructor(firstId: number) {
    this.#nextId = firstId;
  }

  /** `timeoutAtMs` is a deadline in monotonic time. */
  request(
    to: NodeId,
    timeoutAtMs: number,
    send: (id: number) => void,
  ): Promise<Result | undefined> {
    if (this.#pending.size >= MAX_PENDING) return Promise.resolve(undefined);
    const id = this.#nextId++;
    return new Promise((done) => {
      this.#pending.set(id, { to, timeoutAtMs, done });
      send(id);
    });
  }

  /** `result` is undefined if the peer has no result or the request was never sent. */
  resolve(id: number, result: Result | undefined): void {
    const request = this.#pending.get(id);
    this.#pending.delete(id);
    request?.done(result);
  }

  /** Resolves all pending requests to this peer with undefined. */
  failAllTo(peer: NodeId): void {
    for (const [id, { to }] of this.#pending) if (to === peer) this.resolve(id, undefined);
  }

  get busy(): boolean {
    return this.#pending.size > 0;
  }

  /** Expires overdue requests. Pass Infinity to expire all of them. */
  tick(nowMs: number): void {
    for (const [id, { timeoutAtMs }] of this.#pending) {
      if (nowMs >= timeoutAtMs) this.resolve(id, undefined);
    }
  }
}
