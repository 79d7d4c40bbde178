// Propagates drains. An instance that left rotation in the source counts as in use there until its
// local drain has ended, so the source's drain waits for the local clients
// (docs/design/integrations.md).
import {
  awaitDrain,
  type CallContext,
  ClientError,
  type InstancesInUse,
  type RegistryClient,
} from '../../client/index.ts';
import { ALL_IN_USE, MAX_IN_USE } from '../../shared/model/protocol/instances-in-use.ts';
import type { Drain } from '../../shared/schema/gen/rollcall/v1/Drain.ts';
import type { Entry } from './record-table.ts';

/** Repeats a withdrawal, with its request id and a drain. */
export type DrainCall = (
  drain: Drain,
  context: CallContext,
) => Promise<{ readonly watchers_pending: number }>;

/** Each drain keeps a stream open, and the other calls need some of the connection's 1000. */
const MAX_CONCURRENT = 256;
/** The longest drain that every node accepts. */
const MAX_CALL_MS = 15_000;
const RETRY_MS = 100;

export class Drains implements InstancesInUse {
  readonly #client: RegistryClient;
  readonly #timeoutMs: number;
  /** The instances that the source must wait for, oldest first. */
  readonly #held = new Map<Entry, { readonly sourceId: string; readonly untilMs: number }>();
  /** The latest drain of each entry, which covers its earlier ones. */
  readonly #latest = new Map<Entry, DrainCall>();
  readonly #queued = new Set<Entry>();
  readonly #running = new Set<AbortController>();
  readonly #listeners = new Set<() => void>();
  readonly #onEnd: (entry: Entry) => void;

  /** No instance is waited for longer than `timeoutMs`. */
  constructor(client: RegistryClient, timeoutMs: number, onEnd: (entry: Entry) => void) {
    this.#client = client;
    this.#timeoutMs = timeoutMs;
    this.#onEnd = onEnd;
  }

  ids(): readonly string[] {
    if (this.#held.size > MAX_IN_USE) return [ALL_IN_USE];
    return Array.from(this.#held.values(), ({ sourceId }) => sourceId);
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Call it before the source's change is acknowledged. */
  hold(entry: Entry, sourceId: string): void {
    this.#held.delete(entry);
    this.#held.set(entry, { sourceId, untilMs: this.#client.runtime.now() + this.#timeoutMs });
  }

  /** True if the source waits for the entry, and no local drain is in progress. */
  needsStart(entry: Entry): boolean {
    return this.#held.has(entry) && !this.#latest.has(entry);
  }

  /** The entry needs no further withdrawal. Releases it unless its drain is in progress. */
  settle(entry: Entry): void {
    if (!this.#latest.has(entry)) this.#release(entry);
  }

  /** Waits for the local watchers of a withdrawal that may be applied, if the source waits. */
  start(entry: Entry, call: DrainCall): void {
    if (!this.#held.has(entry)) return;
    this.#latest.set(entry, call);
    this.#queued.add(entry);
    this.#startQueued();
  }

  /** Releases the instances whose timeout has passed. */
  expire(): void {
    const nowMs = this.#client.runtime.now();
    for (const [entry, { untilMs }] of this.#held) {
      if (untilMs > nowMs) return;
      this.#release(entry);
    }
  }

  close(): void {
    this.#queued.clear();
    for (const controller of this.#running) controller.abort();
  }

  #release(entry: Entry): void {
    if (this.#held.delete(entry)) for (const listener of this.#listeners) listener();
  }

  #startQueued(): void {
    for (const entry of this.#queued) {
      if (this.#running.size >= MAX_CONCURRENT) return;
      this.#queued.delete(entry);
      const call = this.#latest.get(entry);
      if (call !== undefined) void this.#run(entry, call);
    }
  }

  async #run(entry: Entry, call: DrainCall): Promise<void> {
    const controller = new AbortController();
    this.#running.add(controller);
    await this.#wait(entry, call, controller.signal);
    this.#running.delete(controller);
    if (this.#latest.get(entry) === call) {
      this.#latest.delete(entry);
      this.#onEnd(entry);
    }
    this.#startQueued();
  }

  async #wait(entry: Entry, call: DrainCall, signal: AbortSignal): Promise<void> {
    const { runtime } = this.#client;
    while (!signal.aborted && this.#latest.get(entry) === call) {
      const leftMs = (this.#held.get(entry)?.untilMs ?? 0) - runtime.now();
      if (leftMs <= 0) return;
      try {
        const drainMs = Math.ceil(Math.min(leftMs, MAX_CALL_MS));
        if ((await awaitDrain(this.#client, drainMs, call, signal)).watchers_pending === 0) return;
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (error.fate === 'final') return;
      }
      await runtime.sleep(RETRY_MS, signal);
    }
  }
}
