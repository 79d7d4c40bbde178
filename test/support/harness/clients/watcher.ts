// A recording watcher of all services or of one. It moves to the next node when its stream ends or
// goes idle, and occasionally at random. A stuck watcher stops reading for seconds at a time.
import type { Random } from '../../../../src/shared/lib/random.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import type { WatchMessageRecord } from '../../checkers/history.ts';
import { recordMessage } from '../../grpc-records.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { ClientContext } from './client-context.ts';
import { FailoverWatch, type WatchOptions } from './failover-watch.ts';
import type { OpenWatch } from './watch-call.ts';

export interface WatcherOptions {
  readonly name: string;
  readonly random: Random;
  /** undefined for all services. */
  readonly service: string | undefined;
  readonly sticks: boolean;
  /** Whether drains wait for this watcher. */
  readonly acknowledges: boolean;
  readonly open: OpenWatch;
  readonly endpoints: readonly string[];
  /** The index of the first endpoint. */
  readonly first: number;
}

/** A watcher's state after a complete message. */
export interface WatchState {
  readonly token: string;
  readonly revision: number;
  /** instance id -> content. */
  readonly instances: ReadonlyMap<string, string>;
}

const POLL_MS = 200;
/** The idle timeout. A paused node neither sends anything nor closes the connection. */
const IDLE_TIMEOUT_MS = 3000;
const MIN_STAY_MS = 2000;
const MAX_STAY_MS = 12_000;
const MAX_STUCK_MS = 4000;
/** An acknowledging watcher is slow on some messages and at failover; a drain counts it for 5 s. */
const SLOW_RATIO = 0.02;
const MAX_APPLY_MS = 300;
const MAX_FAILOVER_MS = 1500;

export class Watcher {
  readonly name: string;
  readonly service: string | undefined;
  readonly #ctx: ClientContext;
  readonly #random: Random;
  readonly #sticks: boolean;
  readonly #pollTimer: NodeJS.Timeout;
  readonly #instances = new Map<string, string>();
  readonly #watch: FailoverWatch;
  #revision = -1;
  #complete = false;
  #lastAtMs = 0;
  #moveAtMs = 0;
  #stuckUntilMs = 0;

  constructor(ctx: ClientContext, options: WatcherOptions) {
    this.#ctx = ctx;
    this.name = options.name;
    this.service = options.service;
    this.#random = options.random;
    this.#sticks = options.sticks;
    const { open, endpoints, first, service, acknowledges } = options;
    const named = service === undefined ? {} : { service };
    const how = acknowledges ? { acknowledges } : {};
    ctx.record({ kind: 'watch', watcher: this.name, ...named, ...how, atMs: monotonicMs() });
    this.#watch = new FailoverWatch({
      open,
      endpoints,
      first,
      service,
      onMessage: (message, resumedAt) => this.#onMessage(message, resumedAt),
      opening: () => this.#onOpen(),
      ...(acknowledges ? { acting: this.#ackHooks() } : {}),
    });
    this.#pollTimer = setInterval(() => this.#poll(), POLL_MS);
  }

  /** The last fully received revision; -1 before the initial state. */
  get revision(): number {
    return this.#revision;
  }

  /** Returns undefined in the middle of a multi-part state. */
  snapshot(): WatchState | undefined {
    if (!this.#complete) return undefined;
    return {
      token: this.#watch.token,
      revision: this.#revision,
      instances: new Map(this.#instances),
    };
  }

  close(): void {
    clearInterval(this.#pollTimer);
    this.#watch.close();
  }

  #ackHooks(): NonNullable<WatchOptions['acting']> {
    const random = this.#random;
    return {
      apply: async () => {
        if (random.next() >= SLOW_RATIO) return;
        await this.#ctx.work.pause(random.next() * MAX_APPLY_MS);
      },
      failoverMs: () => random.next() * MAX_FAILOVER_MS,
      onEnd: (broken) => {
        this.#ctx.record({ kind: 'left', watcher: this.name, atMs: monotonicMs(), broken });
      },
    };
  }

  #onOpen(): void {
    this.#lastAtMs = monotonicMs();
    this.#moveAtMs = this.#lastAtMs + this.#random.integer(MIN_STAY_MS, MAX_STAY_MS);
    this.#stuckUntilMs = 0;
  }

  #onMessage(message: WatchResponse__Output, endpoint: string | undefined): void {
    const nowMs = monotonicMs();
    if (endpoint !== undefined) {
      this.#ctx.counters.resumes++;
      this.#ctx.record({ kind: 'resumed', watcher: this.name, atMs: nowMs, endpoint });
    }
    const record = recordMessage(message, nowMs);
    this.#ctx.record({ kind: 'message', watcher: this.name, message: record });
    this.#ctx.counters.messages++;
    this.#lastAtMs = nowMs;
    this.#complete = !record.more;
    applyMessage(this.#instances, record);
    if (!record.more) this.#revision = record.revision;
  }

  #poll(): void {
    const nowMs = monotonicMs();
    const { stopping } = this.#ctx.work;
    if (this.#stuckUntilMs > 0) {
      if (nowMs < this.#stuckUntilMs && !stopping) return;
      this.#stuckUntilMs = 0;
      this.#lastAtMs = nowMs;
      this.#watch.resume();
    }
    if (!this.#watch.isOpen) return;
    const idle = nowMs - this.#lastAtMs > IDLE_TIMEOUT_MS;
    if (idle || (nowMs > this.#moveAtMs && !stopping)) {
      this.#watch.failOver();
      return;
    }
    if (this.#sticks && !stopping && this.#complete && this.#random.next() < 0.15) {
      this.#stuckUntilMs = nowMs + this.#random.next() * MAX_STUCK_MS;
      this.#watch.pause();
    }
  }
}

/** Applies a message to a watcher's state. */
export function applyMessage(
  instances: Map<string, string>,
  { reset, changes }: WatchMessageRecord,
): void {
  if (reset) instances.clear();
  for (const { kind, instanceId, content } of changes) {
    if (kind === 'put') instances.set(instanceId, content);
    else instances.delete(instanceId);
  }
}
