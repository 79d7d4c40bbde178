// The optional file from which a client starts while the registry is down (docs/design/clients.md).
// It is written in the background, merged with what other processes have written, and never throws.
import { resolve } from 'node:path';
import { errorCode, messageOf } from '../../shared/lib/errors.ts';
import type { ClientError } from '../core/errors/client-error.ts';
import type { ClientRuntime } from '../core/runtime.ts';
import {
  type CacheEntries,
  type CacheEntry,
  MAX_CACHE_BYTES,
  readEntries,
  removeAbandoned,
  writeEntries,
} from './cache-store.ts';

interface Confirmed<Value> {
  /** When the registry last confirmed the value, on the monotonic clock. */
  readonly confirmedMs: number;
  readonly value: Value;
}

/** Returns what to save; `delete` to remove the entry, or undefined to leave it as it is. */
export type CacheSource = () => Confirmed<unknown> | 'delete' | undefined;

/** Coalesces bursts of changes. */
const MIN_INTERVAL_MS = 2000;
/** Keeps the saved ages accurate, and restores entries that a concurrent write has lost. */
const REFRESH_MS = 30_000;
/** By then, addresses may belong to other services. */
const MAX_AGE_MS = 7 * 24 * 3_600_000;
/** An entry from further in the future has an unknown age, and would never be replaced. */
const MAX_CLOCK_STEP_MS = 60_000;
/** Two conversions of the same monotonic time to Unix time can differ by this much. */
const ROUNDING_MS = 2;

/** Whether the registry has denied access, so that nothing may be kept for a later start. */
export const isDenied = (error: ClientError | undefined): boolean =>
  error?.status === 'PERMISSION_DENIED' || error?.status === 'UNAUTHENTICATED';

export class CacheFile {
  readonly #path: string;
  readonly #runtime: ClientRuntime;
  readonly #onProblem: (message: string) => void;
  readonly #sources = new Map<string, CacheSource>();
  /** The last problem of each kind, which is not reported again until it has ended. */
  readonly #problems = new Map<string, string>();
  readonly #closed = new AbortController();
  #changed = new AbortController();
  #loading: Promise<CacheEntries> | undefined;
  #writing: Promise<void> | undefined;

  constructor(path: string, runtime: ClientRuntime, onProblem: (message: string) => void) {
    this.#path = resolve(path);
    this.#runtime = runtime;
    this.#onProblem = onProblem;
  }

  /** `Value` is the type that the source of this key saves. */
  async read<Value>(key: string): Promise<Confirmed<Value> | undefined> {
    const entry = (await this.#load()).get(key) as CacheEntry<Value> | undefined;
    if (entry === undefined) return undefined;
    const ageMs = Math.max(0, this.#runtime.unixNow() - entry.confirmedAtMs);
    return { confirmedMs: this.#runtime.now() - ageMs, value: entry.value };
  }

  /** Saves `source` under `key` from now on. Call the returned function after each change. */
  track(key: string, source: CacheSource): () => void {
    this.#sources.set(key, source);
    return () => {
      this.#changed.abort();
      this.#writing ??= this.#writeLoop();
    };
  }

  /** Leaves the saved entry as it is. */
  untrack(key: string): void {
    this.#sources.delete(key);
  }

  /** Resolves once the latest state is saved. */
  async close(): Promise<void> {
    this.#closed.abort();
    this.#changed.abort();
    await this.#writing;
  }

  async #writeLoop(): Promise<void> {
    // Best effort: a directory that cannot be used is reported by the write.
    await removeAbandoned(this.#path, this.#runtime.unixNow()).catch(() => undefined);
    const closed = this.#closed.signal;
    while (!closed.aborted) {
      this.#changed = new AbortController();
      await this.#write();
      await this.#runtime.sleep(MIN_INTERVAL_MS, closed);
      await this.#runtime.sleep(REFRESH_MS - MIN_INTERVAL_MS, this.#changed.signal);
    }
    await this.#write();
  }

  async #write(): Promise<void> {
    const entries = new Map(await this.#load());
    const toUnixMs = this.#runtime.unixNow() - this.#runtime.now();
    for (const [key, source] of this.#sources) {
      const own = source();
      if (own === 'delete') entries.delete(key);
      if (typeof own !== 'object') continue;
      const confirmedAtMs = Math.floor(own.confirmedMs + toUnixMs);
      if (confirmedAtMs >= (entries.get(key)?.confirmedAtMs ?? 0) - ROUNDING_MS)
        entries.set(key, { confirmedAtMs, value: own.value });
    }
    await this.#attempt('is not up to date', async () => {
      const omitted = await writeEntries(this.#path, entries);
      if (omitted.some((key) => this.#sources.has(key)))
        throw new Error(`some services do not fit into its limit of ${MAX_CACHE_BYTES} bytes`);
    });
  }

  /** Concurrent calls share one read. */
  #load(): Promise<CacheEntries> {
    this.#loading ??= this.#attempt('is ignored', () => readEntries(this.#path)).then((entries) => {
      this.#loading = undefined;
      const nowMs = this.#runtime.unixNow();
      const isUsable = ({ confirmedAtMs }: CacheEntry): boolean =>
        confirmedAtMs >= nowMs - MAX_AGE_MS && confirmedAtMs <= nowMs + MAX_CLOCK_STEP_MS;
      return new Map([...(entries ?? [])].filter(([, entry]) => isUsable(entry)));
    });
    return this.#loading;
  }

  async #attempt<T>(effect: string, work: () => Promise<T>): Promise<T | undefined> {
    try {
      const result = await work();
      this.#problems.delete(effect);
      return result;
    } catch (error) {
      // The message of a file error may name a temporary file, which differs each time.
      const reason = errorCode(error) || messageOf(error);
      if (this.#problems.get(effect) !== reason)
        this.#onProblem(`the cache file ${this.#path} ${effect}: ${reason}`);
      this.#problems.set(effect, reason);
      return undefined;
    }
  }
}
